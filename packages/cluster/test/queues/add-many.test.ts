import { deferred, UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { addInParts, READ_AHEAD_BYTES, type AddManyPorts } from '../../src/queues/client/add-many.ts'
import type { QueuedTask } from '../../src/queues/client/queued-task.ts'
import { DAY_MS, KIB, MIB, smallWorld } from '../support/queues/capacity.ts'

const LINE = 'x'.repeat(MIB)
const PER_PART = READ_AHEAD_BYTES / MIB

/** A queue that takes each part at once. A task is its number, and a negative number is invalid. */
function eagerPorts(): AddManyPorts<number, unknown> & { readonly sent: number[] } {
  const sent: number[] = []
  return {
    sent,
    onLastSent: () => {},
    prepare(task) {
      if (task < 0) throw new UsageError('it is negative')
      return { kind: { queue: 'q', task: String(task), attempts: 1 }, placing: undefined, line: LINE }
    },
    async send(tasks, onAdded) {
      sent.push(tasks.length)
      await Promise.resolve()
      for (const { kind } of tasks) onAdded({ id: kind.task } as QueuedTask)
    },
  }
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

test.for([
  [0, []],
  [PER_PART - 1, [PER_PART - 1]],
  [PER_PART, [PER_PART]],
  [2 * PER_PART + 1, [PER_PART, PER_PART, 1]],
] as const)('addMany - of an iterator with %i tasks adds them in order, in parts', async ([count, parts]) => {
  const ports = eagerPorts()
  const added = await addInParts(numbers(count).values(), ports)
  expect(added.map(({ id }) => Number(id))).toEqual(numbers(count))
  expect(ports.sent).toEqual(parts)
})

test('addMany - adds nothing if an array, or the first part of an iterator, has an invalid task', async () => {
  const ports = eagerPorts()
  await expect(addInParts([...numbers(40), -1], ports)).rejects.toThrow('task 40 of addMany: it is negative')
  await expect(addInParts([0, 1, -1].values(), ports)).rejects.toThrow('task 2 of addMany: it is negative')
  expect(ports.sent).toEqual([])
})

test('addMany - tells all added tasks if a later part of an iterator is invalid', async () => {
  await expect(addInParts([...numbers(20), -1].values(), eagerPorts())).rejects.toMatchObject({
    message: `only the first ${PER_PART} tasks were added: task 20 of addMany: it is negative`,
    added: { length: PER_PART },
  })
})

test('addMany - of an endless generator stops reading at a full queue, and closes the generator', async () => {
  await using world = await smallWorld({})
  const queue = world.producers[0]!.queue('q', 500)
  await world.passing(queue.configure({ maxBytes: 256 * KIB }))
  const input = 'x'.repeat(100 * KIB)
  const closed = deferred<number>()
  function* endless(): Generator<{ task: string; input: string; delayMs: number }> {
    let count = 0
    try {
      for (; ; count++) yield { task: 'work', input, delayMs: DAY_MS }
    } finally {
      closed.resolve(count)
    }
  }
  await expect(world.passing(queue.addMany(endless()))).rejects.toMatchObject({
    added: { length: 3 },
    cause: { code: 'QUEUE_FULL' },
  })
  expect((await closed.promise) * input.length).toBeLessThanOrEqual(2 * READ_AHEAD_BYTES)
})
