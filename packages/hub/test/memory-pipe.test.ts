import { onNextTurn } from '@conclave/core'
import { expect, test } from 'vitest'
import { MemoryPipe } from '../src/server/memory-pipe.ts'

const nextTurn = () => new Promise<void>(onNextTurn)

test.each([
  [4_096, 16],
  [4_097, 1],
])('pipe - an endless chain of replies of %i bytes gets %i in a turn', async (bytes, perTurn) => {
  const client = new MemoryPipe()
  let replies = 0
  const ask = () => client.write(Buffer.alloc(1))
  client.other.start({ onData: () => client.other.write(Buffer.alloc(bytes)), onClose() {} })
  client.start({ onConnect: ask, onData: () => ++replies < 1_000 && ask(), onClose() {} })
  await nextTurn()
  const before = replies
  await nextTurn()
  client.destroy()
  expect(replies - before).toBe(perTurn)
})
