import { expect, test } from 'vitest'
import type { BacklogSpec } from '../../../src/dispatch/backlog.ts'
import { WorkerLoad } from '../../../src/dispatch/worker-load.ts'
import { neededNodes } from '../../../src/fleet/control/needed-nodes.ts'

const FLEET = new Map(Object.entries({ a: 'a', a2: 'a', b: 'b' }))

const worker = (workerId: string, slots: number, more = {}): WorkerLoad =>
  new WorkerLoad({ workerId, incarnation: '1', slots, tasks: ['work'], labels: [], isSelf: false, ...more })
const pool = (nodeId: string, queue: string, slots: number, more = {}): WorkerLoad =>
  worker(`${nodeId}/${queue}`, slots, { queues: [queue], hasHandlers: true, ...more })

test.for<[string, WorkerLoad[], Record<string, number>, number]>([
  ['no work', [worker('a', 4)], { q: 0 }, 0],
  ['full slots', [worker('a', 4), worker('b', 4)], { q: 12 }, 3],
  ['one more task', [worker('a', 4), worker('b', 4)], { q: 13 }, 4],
  ['queues and a job that share the slots', [worker('a', 3)], { q: 4, r: 4, job: 4 }, 4],
  ['queues with slots of their own', [pool('a', 'q', 10), pool('a', 'r', 1)], { q: 20, r: 3 }, 3],
  ['a copy with two nodes', [pool('a', 'q', 1), pool('a2', 'r', 10)], { r: 25 }, 3],
  ['a blocked worker', [pool('a', 'q', 2, { isPaused: true })], { q: 6 }, 3],
  ['no node yet', [], { q: 99 }, 1],
  ["another program's queue", [pool('a', 'q', 1), pool('other', 'r', 1)], { r: 99 }, 1],
  ['enough workers without an agent', [worker('a', 1), worker('other', 8)], { q: 4, r: 4 }, 0],
  ['too few of them', [worker('a', 1), worker('other', 8)], { q: 5, r: 5 }, 2],
  ['a leader that works alone', [worker('a', 4, { isReserve: true })], { q: 4 }, 1],
  ['a leader that would stop working', [worker('a', 4, { isReserve: true })], { q: 5 }, 3],
  ['a leader without an agent', [worker('a', 4), worker('other', 4, { isReserve: true })], { q: 5 }, 2],
])('needed nodes - %s', ([, workers, slots, nodes]) => {
  const backlogs = Object.keys(slots).map(
    id => ({ id, queue: id === 'job' ? undefined : id, task: 'work', needs: [] }) as unknown as BacklogSpec,
  )
  expect(neededNodes({ workers, backlogs, demand: ([spec]) => slots[spec!.id]! }, FLEET)).toBe(nodes)
})
