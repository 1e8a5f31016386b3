import { expect, test } from 'vitest'
import type { Entry } from '../../src/dispatch/agenda.ts'
import { ownWorkerFor } from '../../src/dispatch/assignment/foresight.ts'
import { stallOf } from '../../src/dispatch/assignment/suitability.ts'
import type { BacklogSpec } from '../../src/dispatch/backlog.ts'
import { holdsQueued, lossesOf } from '../../src/dispatch/ownership/held-tasks.ts'
import { WorkerLoad } from '../../src/dispatch/worker-load.ts'

const SPEC: BacklogSpec = {
  id: 'k',
  logFields: {},
  queue: 'q',
  task: 'work',
  needs: [],
  hasOneAttempt: false,
  order: undefined,
}

function workerWith(indexes: number[], more = {}): WorkerLoad {
  const worker = new WorkerLoad({
    workerId: 'w',
    incarnation: '1',
    slots: 1,
    tasks: ['tasks#work'],
    labels: [],
    isSelf: false,
    ...more,
  })
  for (const index of indexes) worker.put(SPEC, [index, 1], 0, worker.hasIdleSlot)
  return worker
}

test('a worker - is not free during a recall, an isolation or a silence', () => {
  const [recalled, isolated, silent] = [workerWith([]), workerWith([]), workerWith([])]
  recalled.openRecalls = 1
  isolated.node.isolatedUntilMs = 10
  silent.node.enter('silent')
  expect([recalled, isolated, silent].filter(worker => worker.isFreeAt(9))).toEqual([])
  expect(isolated.isFreeAt(10)).toBe(true)
})

test('a worker - seems idle while a few brief tasks wait for its lazy report', () => {
  const worker = workerWith([1], { slots: 4 })
  expect(worker.seemsIdle(0.1, 0)).toBe(false)
  worker.isLazy = true
  expect([worker.seemsIdle(0.9, 0), worker.seemsIdle(1, 0), worker.seemsIdle(0.1, 9_000)]).toEqual([
    true,
    false,
    false,
  ])
})

test('a dead worker - has begun the tasks in its slots, and the others in the order of their assignment', () => {
  const worker = workerWith([9, 8, 3, 1, 2], { slots: 2 })
  worker.remove('k', 8)
  expect(lossesOf(worker, false, () => false).map(([{ item }, loss]) => `${item[0]} ${loss}`)).toEqual([
    '9 lostAmongOthers',
    '3 lostInDoubt',
    '1 lostWaiting',
    '2 lostWaiting',
  ])
  expect(worker.begunOf('k').slots).toBe(2)
})

test('a worker - holds queued tasks until all that remain have begun', () => {
  const worker = workerWith([1, 2, 3, 4, 5])
  worker.begin('k', 1)
  expect(holdsQueued(worker)).toBe(true)
  for (const index of [2, 3, 4, 5]) worker.remove('k', index)
  expect(holdsQueued(worker)).toBe(false)
})

test("the leader's own worker - is refilled by at least an eighth of its waiting tasks", () => {
  const roomWith = (count: number) =>
    workerWith([...Array(count).keys()], { isSelf: true }).roomFor(SPEC, 2.8, 0)
  expect([roomWith(17), roomWith(18)]).toEqual([2, 0])
})

test.for([
  [4, 100, 0, true],
  [5, 100, 0, false],
  [2, 0.9, 1, true],
  [2, 1, 1, false],
  [3, 0.1, 1, false],
] as const)(
  "the leader's own worker - is foreseen for %i tasks of %f ms beside %i others: %s",
  ([count, averageRunMs, others, isForeseen]) => {
    const workers = [workerWith([], { isSelf: true, slots: 4 }), workerWith([])].slice(0, 1 + others)
    const entry = { backlog: { spec: SPEC, averageRunMs } } as Entry
    expect(ownWorkerFor(entry, count, workers, 0)).toBe(isForeseen ? workers[0] : undefined)
  },
)

test.for([
  [{ isPaused: true }, 'are paused or blocked'],
  [{ tasks: [], withheldTasks: ['tasks#work'] }, 'fail their health checks'],
  [{ labels: ['gpu'] }, 'has the labels gpu, ssd'],
  [{ queues: [] }, "serves the queue 'q'"],
  [{ tasks: ['b', 'a'] }, 'the nodes have a, b'],
] as const)('a stall - names its cause for a worker with %j', ([more, reason]) => {
  const needs = ['gpu', 'ssd']
  expect(stallOf({ ...SPEC, needs }, [workerWith([], { labels: needs, ...more })])).toContain(reason)
})
