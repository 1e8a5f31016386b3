import { expect, test } from 'vitest'
import {
  LOAD_WINDOW,
  LoadQueueMachine,
  OVERDUE_MS,
  STALL_MS,
  type LoadQueueEvent,
} from '../../src/shards/load-queue-machine.ts'

function queueOf(count: number, limit?: number) {
  const machine = new LoadQueueMachine<number>(limit)
  const step = (nowMs: number, event: LoadQueueEvent<number> = { type: 'wake' }): number[] => {
    const ids = machine.step({ ...event, nowMs }).map(({ id }) => id)
    machine.validate()
    return ids
  }
  const first = Array.from({ length: count }, (_, id) =>
    step(0, { type: 'add', id, isRetry: false, isWanted: false }),
  ).flat()
  const finish = (nowMs: number, ids: readonly number[]) =>
    ids.flatMap(id => step(nowMs, { type: 'end', id, outcome: 'loaded' }))
  return { machine, step, first, finish }
}

test('load queue - the window grows while loads stay fast, and shrinks when they slow down', () => {
  const { first, finish } = queueOf(200)
  const second = finish(100, first)
  const third = finish(200, second)
  const fourth = finish(900, third)
  expect([first, second, third].map(ids => ids.length)).toEqual([LOAD_WINDOW, 12, 18])
  expect(fourth.length).toBeLessThan(12)
})

/** Requests wait for 128 loads, whose usual duration is known to be 4 s. The first start at 4 s. */
function wantedQueue() {
  const queue = queueOf(LOAD_WINDOW)
  queue.finish(4_000, queue.first)
  const ids = Array.from({ length: 128 }, (_, id) => id)
  const first = ids.flatMap(id => queue.step(4_000, { type: 'add', id, isRetry: false, isWanted: true }))
  return { ...queue, first }
}

test('load queue - long loads that requests wait for almost double in each round', () => {
  const { first, finish } = wantedQueue()
  const second = finish(8_000, first)
  expect([first, second, finish(12_000, second)].map(ids => ids.length)).toEqual([19, 37, 72])
})

test('load queue - once wanted loads wait in a line, no more start until the line is short', () => {
  const { machine, first, finish } = wantedQueue()
  const second = finish(8_000, first.slice(0, 10))
  expect([second.length, finish(12_000, first.slice(10)).length]).toEqual([10, 0])
  expect(machine.wakeAtMs).toBe(12_000 + OVERDUE_MS.max)
})

test('load queue - overdue loads make room for ever more others', () => {
  const { machine, step } = queueOf(200)
  expect([step(OVERDUE_MS.min - 1), machine.wakeAtMs]).toEqual([[], OVERDUE_MS.min])
  expect([1, 2, 3, 4, 5].map(() => step(machine.wakeAtMs!).length)).toEqual([8, 16, 32, 64, 72])
  expect(machine.wakeAtMs).toBeUndefined()
})

test('load queue - a limit holds for overdue loads too, and wanted loads start first', () => {
  const { machine, step, first, finish } = queueOf(6, 1)
  for (const id of [4, 2, 4, 0]) step(0, { type: 'want', id })
  step(0, { type: 'end', id: 1, outcome: 'dropped' })
  step(0, { type: 'add', id: 9, isRetry: false, isWanted: true })
  expect([first, step(60_000), machine.wakeAtMs]).toEqual([[0], [], undefined])
  expect(finish(60_000, [0, 0, 4, 2, 9, 3, 5])).toEqual([4, 2, 9, 3, 5])
})

test('load queue - hung loads and retries do not keep a replica busy', () => {
  const { machine, step, finish } = queueOf(2)
  finish(500, [0])
  expect(machine.busyUntilMs).toBe(500 + STALL_MS)
  step(20_000, { type: 'end', id: 1, outcome: 'dropped' })
  step(21_000, { type: 'add', id: 1, isRetry: true, isWanted: false })
  expect(machine.busyUntilMs).toBe(500)
  step(22_000, { type: 'end', id: 1, outcome: 'dropped' })
  expect(machine.busyUntilMs).toBe(500)
})

test('load queue - a line of loads that all hang or throw does not keep a replica busy', () => {
  const { machine, step } = queueOf(3, 1)
  expect(step(15_000, { type: 'end', id: 0, outcome: 'dropped' })).toEqual([1])
  expect(machine.busyUntilMs).toBe(STALL_MS)
})
