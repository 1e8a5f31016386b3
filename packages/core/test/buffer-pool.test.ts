import { expect, test } from 'vitest'
import { BufferPool } from '../src/buffer-pool.ts'

test.each([
  [16 * 1024 - 1, false],
  [16 * 1024, true],
  [512 * 1024, true],
  [512 * 1024 + 1, false],
])('buffer pool - reuses %i bytes: %s', (bytes, isReused) => {
  const pool = new BufferPool()
  const first = pool.take(bytes).fill(1)
  pool.free(first)
  expect([pool.take(bytes).fill(2).length, first[0] === 2]).toEqual([bytes, isReused])
})

test('buffer pool - lends no memory twice, and no memory of others', () => {
  const pool = new BufferPool()
  const [freed, held, foreign] = [pool.take(20_000), pool.take(20_000), Buffer.alloc(32_768)]
  for (const buffer of [freed, freed, held.subarray(), foreign]) pool.free(buffer)
  const buffers = [held, foreign, pool.take(20_000), pool.take(20_000)]
  expect(new Set(buffers.map(({ buffer }) => buffer)).size).toBe(4)
})
