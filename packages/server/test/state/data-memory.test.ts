import fc from 'fast-check'
import { expect, test } from 'vitest'
import { DataMemory, FREED, MAX_BLOCK_BYTES, type StoredData } from '../../src/state/data-memory.ts'

/** Lengths around the limits: of a block, and of data with a buffer of their own. */
const length = fc.oneof(
  fc.integer({ min: 0, max: 40 }),
  fc.integer({ min: MAX_BLOCK_BYTES - 20, max: MAX_BLOCK_BYTES + 20 }),
)

test('data memory - data stay intact until they are freed', { tags: ['ci'] }, () => {
  const step = fc.record({ length, fill: fc.integer({ min: 1, max: 255 }), givesBack: fc.nat(10_000) })
  fc.assert(
    fc.property(fc.array(step, { minLength: 100, maxLength: 600 }), fc.nat(3), (steps, stored) => {
      const memory = new DataMemory()
      const all: { at: StoredData; data: Buffer }[] = []
      for (const { length, fill, givesBack } of steps) {
        const data = Buffer.alloc(length, fill)
        all.push({ at: memory.store(data), data })
        // The memory grows in some runs and stays small in others.
        if (givesBack % 4 < stored) memory.free(all.splice(givesBack % all.length, 1)[0]!.at)
      }
      for (const { at, data } of all) expect(memory.view(at, data.length)?.equals(data)).toBe(true)
    }),
  )
})

test('data memory - null and empty data stay distinct', () => {
  const memory = new DataMemory()
  expect(memory.view(memory.store(null), 0)).toBeNull()
  expect(memory.view(memory.store(Buffer.alloc(0)), 0)).toEqual(Buffer.alloc(0))
})

test('data memory - a large value holds only its own memory', () => {
  const stored = new DataMemory().store(Buffer.alloc(MAX_BLOCK_BYTES + 1))
  expect((stored as Buffer).buffer.byteLength).toBe(MAX_BLOCK_BYTES + 1)
})

test('data memory - freed memory is reused for data of another length', { tags: ['ci'] }, () => {
  const memory = new DataMemory()
  for (let round = 0; round < 200; round++) {
    const data = Buffer.alloc(1 + ((round * 37) % MAX_BLOCK_BYTES), round)
    const stored = Array.from({ length: 3_000 }, () => memory.store(data))
    // Free the data in another order.
    for (const at of [...stored.filter((_, i) => i % 2 === 0), ...stored.filter((_, i) => i % 2 === 1)])
      memory.free(at)
  }
  // Three thousand of the largest blocks have 3 MB. At most one slab per length remains.
  expect(memory.slabBytes).toBeLessThanOrEqual((MAX_BLOCK_BYTES / 16) * (64 << 10))
})

test('data memory - the data of a deleted znode cannot be read', () => {
  expect(() => new DataMemory().view(FREED, 1)).toThrow(TypeError)
})
