import { expect, test } from 'vitest'
import { SlotAdvice } from '../../src/commands/run/slot-advice.ts'

const FULL = {
  role: 'worker',
  modules: ['tasks'],
  slots: 1,
  busySlots: 1,
  queuedTasks: 0,
  cpu: 0.1,
  hostCpu: 0.1,
}

/** Returns the advice after each second, in which both workers and then the leader report. */
function advise(seconds, { pending = 1, jobId = 'job', lost = [] } = {}) {
  const advice = new SlotAdvice('job')
  return seconds.map(change => {
    advice.add({ ...FULL, nodeId: 'a', jobs: [] })
    advice.add({ ...FULL, nodeId: 'b', jobs: [], ...change })
    for (const nodeId of lost) advice.forget(nodeId)
    return advice.add({ ...FULL, nodeId: 'leader', role: 'leader', busySlots: 0, jobs: [{ jobId, pending }] })
  })
}

const times = (count, change = {}) => Array(count).fill(change)

test('slot advice - comes once, after five seconds in a row', () => {
  expect(advise([...times(4), { busySlots: 0 }, ...times(12)])).toEqual([
    ...times(9, null).fill(undefined),
    '--slots 100 --threads 1',
    ...times(7, null).fill(undefined),
  ])
})

test.each([
  [{ busySlots: 0, queuedTasks: 1 }, '--slots 100 --threads 1'],
  [{ slots: 100, busySlots: 100 }, '--slots 400 --threads 1'],
  [{ slots: 2 }, undefined],
  [{ hostCpu: 0.49 }, '--slots 100 --threads 1'],
  [{ hostCpu: 0.5 }, undefined],
  [{ cpu: 0.49 }, '--slots 100 --threads 1'],
  [{ cpu: 0.5 }, undefined],
  [{ slots: 100, busySlots: 100, threads: 1, cpu: 0.9 }, undefined],
  [{ modules: [], busySlots: 0 }, '--slots 100 --threads 1'],
])('slot advice - a worker with %j gives %s', (change, flags) => {
  expect(advise(times(5, change)).at(-1)).toBe(flags)
})

test('slot advice - needs unassigned tasks of this job, and a live worker', () => {
  for (const options of [{ pending: 0 }, { jobId: 'other' }, { lost: ['a', 'b'] }])
    expect(advise(times(5), options).at(-1)).toBeUndefined()
})
