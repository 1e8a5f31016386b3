import { expect, test } from 'vitest'
import { TaskHolders } from '../../src/dispatch/ownership/task-holders.ts'
import { Driver, job, type Effect } from '../support/dispatch-driver.ts'

const workersOf = (type: string, effects: readonly Effect[]): string[] =>
  effects.flatMap(effect => (effect.type === type && 'workerId' in effect ? effect.workerId : []))

/** Each worker has one slot and a window of short tasks. The job has no further task. */
function crowd(size: number) {
  const driver = new Driver()
  driver.isChecking = false
  for (let i = 0; i < size; i++) driver.link(`w${i}`)
  const effects = [...driver.load(job('j', 3 * size)), ...driver.tick(1)]
  const finish = (workerId: string): readonly Effect[] => {
    const worker = driver.machine.holdings.workers.find(each => each.workerId === workerId)!
    const results = worker
      .begunOf('j')
      .items.map(([index, attempt]) => ({ index, attempt, end: 'succeeded' as const, runMs: 100, json: '1' }))
    return driver.step({ type: 'results', workerId, backlogId: 'j', results })
  }
  expect(workersOf('assign', effects)).toHaveLength(size)
  return { driver, finish }
}

test.for([
  [64, ['w0', 'w1'], []],
  [65, ['w0'], ['w1']],
] as const)(
  'large fleet - with %i workers, a second result in one moment waits for the next round only above 64',
  ([size, atOnce, later]) => {
    const { driver, finish } = crowd(size)
    driver.load(job('next', 10_000, { order: 2n }))
    driver.tick(1)
    driver.nowMs += 1
    expect(workersOf('assign', [...finish('w0'), ...finish('w1')])).toEqual(atOnce)
    expect(driver.machine.wakeAtMs <= driver.nowMs + 1).toBe(later.length > 0)
    expect(workersOf('assign', driver.tick(1))).toEqual(later)
    driver.machine.validate()
  },
)

test('large fleet - one idle slot recalls the tasks of one worker', () => {
  const { driver, finish } = crowd(40)
  finish('w0')
  expect(workersOf('recall', driver.tick(50))).toHaveLength(1)
})

test('large fleet - stalled workers return their tasks eight at a time, until all have', () => {
  const { driver } = crowd(20)
  const checks = Array.from({ length: 24 }, () => workersOf('recall', driver.tick(50)))
  expect(checks.map(({ length }) => length).filter(Boolean)).toEqual([8, 8, 4])
  expect(new Set(checks.flat()).size).toBe(20)
})

test('task holders - list each worker of a task until it has given the task up', () => {
  const holders = new TaskHolders()
  const [a, b] = [{ name: 'a' }, { name: 'b' }]
  holders.add('j', 1, a)
  holders.add('j', 1, b)
  holders.add('k', 1, b)
  expect([holders.of('j', 1), holders.of('k', 1), holders.of('j', 2)]).toEqual([[a, b], [b], []])
  holders.delete('j', 1, a)
  expect(holders.of('j', 1)).toEqual([b])
  holders.delete('j', 1, b)
  expect([holders.of('j', 1), holders.size]).toEqual([[], 1])
})
