import { expect, test } from 'vitest'
import type { JobOptions } from '../../src/jobs/job-options.ts'
import { assignments, Driver, job, results, writes, type Assign } from '../support/dispatch-driver.ts'

/** A driver with a worker of four slots, and the first assignments of a job. */
function started(taskCount: number, options: Partial<JobOptions>): { driver: Driver; first: Assign[] } {
  const driver = new Driver()
  driver.link('w', { slots: 4 })
  driver.tick(0)
  const first = driver.load(job('j', taskCount, { options }))
  return { driver, first: assignments(first) }
}

const countOf = (effects: readonly Assign[]): number => effects.flatMap(({ items }) => items).length

test('backoff - doubles after each failed attempt, up to its maximum', () => {
  const { driver, first } = started(1, { attempts: 5, backoff: { delayMs: 100, maxDelayMs: 250 } })
  let [next] = first
  const waits: number[] = []
  while (next!.items[0]![1] < 5) {
    expect(assignments(driver.commit(driver.step(results(next!, '{}', 'failed'))))).toEqual([])
    const failedAtMs = driver.nowMs
    next = undefined
    while (next === undefined) [next] = assignments(driver.tick(driver.machine.wakeAtMs - driver.nowMs))
    waits.push(driver.nowMs - failedAtMs)
  }
  expect(waits).toEqual([100, 200, 250, 250])
})

test('unrecoverable error - the task fails in its first attempt', () => {
  const { driver, first } = started(1, { attempts: 5 })
  const [write] = writes(driver.step(results(first[0]!, '{"name":"UnrecoverableError"}', 'unrecoverable')))
  expect(write!.writes[0]).toMatchObject({ end: { succeeded: 0, failed: 1 } })
})

test('delay - the first task waits for it', () => {
  const { driver, first } = started(1, { delayMs: 400 })
  expect(first).toEqual([])
  expect(driver.machine.wakeAtMs).toBe(400)
  expect(assignments(driver.tick(399))).toEqual([])
  expect(countOf(assignments(driver.tick(1)))).toBe(1)
})

test('deadline - all tasks without a result fail, and running ones are ended', () => {
  const { driver, first } = started(10_000, { deadlineMs: 400 })
  const done = { ...first[0]!, items: first[0]!.items.slice(0, 1) }
  driver.step(results(done, '1'))
  driver.step({ type: 'recorded' })
  let effects = driver.tick(400)
  expect(writes(effects)[0]!.writes[0]!.segment!.lines[0]).toContain('JobDeadlineError')
  for (let isOver = false; !isOver;) {
    isOver = writes(effects)[0]!.writes[0]!.end !== undefined
    if (isOver) expect(writes(effects)[0]!.writes[0]!.end).toMatchObject({ succeeded: 1, failed: 9_999 })
    effects = driver.step({ type: 'recorded' })
    expect(assignments(effects)).toEqual([])
  }
  expect(driver.machine.inspect().workers).toEqual([{ workerId: 'w', inFlight: 0 }])
})

test('concurrency - no more tasks run at a time in the whole cluster', () => {
  const { driver, first } = started(10, { concurrency: 3 })
  expect(countOf(first)).toBe(3)
  expect(assignments(driver.link('other'))).toEqual([])
  const one = { ...first[0]!, items: first[0]!.items.slice(0, 1) }
  expect(countOf(assignments(driver.step(results(one, '1'))))).toBe(1)
})

test('rate limit - as many tasks start in each period as it allows', () => {
  const { driver, first } = started(5, { rateLimit: { max: 2, durationMs: 300 } })
  expect(countOf(first)).toBe(2)
  expect(assignments(driver.step(results(first[0]!, '1')))).toEqual([])
  expect(driver.machine.wakeAtMs).toBe(300)
  expect(assignments(driver.tick(299))).toEqual([])
  expect(countOf(assignments(driver.tick(1)))).toBe(2)
})

test.each([
  ['an inherited job', { isInherited: true }],
  ['a retried job, even if all of its tasks had failed', { nextSegment: 1 }],
])('rate limit - the leader assumes that the last period was full for %s', (_what, loaded) => {
  const driver = new Driver()
  driver.link('w', { slots: 4 })
  const options = { rateLimit: { max: 2, durationMs: 300 } }
  expect(assignments(driver.load(job('j', 5, { options, ...loaded })))).toEqual([])
  expect(assignments(driver.tick(299))).toEqual([])
  expect(countOf(assignments(driver.tick(1)))).toBe(2)
})

test(
  'priority - an important job with long tasks runs although many short tasks wait',
  { tags: ['ci'] },
  () => {
    const { driver, first } = started(100_000, {})
    let effects = driver.step(results(first[0]!, '1'))
    for (let i = 0; i < 10; i++) effects = driver.step(results(assignments(effects)[0]!, '1'))
    const important = job('important', 4, { order: 2n, options: { priority: 1 } })
    const [next] = assignments(driver.load(important))
    expect(next).toMatchObject({
      spec: { id: 'important' },
      priority: 1,
      items: [
        [0, 1],
        [1, 1],
        [2, 1],
        [3, 1],
      ],
    })
  },
)

test('labels - only a worker with all of them gets the tasks', () => {
  const { driver, first } = started(1, { needs: ['gpu', 'ssd'] })
  expect(first).toEqual([])
  expect(assignments(driver.link('half', { labels: ['gpu'] }))).toEqual([])
  expect(assignments(driver.link('whole', { labels: ['ssd', 'gpu'] }))).toMatchObject([{ workerId: 'whole' }])
})

test('pause - no task starts until the job is resumed, but results are recorded', () => {
  const { driver, first } = started(1_000, {})
  driver.change('j', 'paused')
  const effects = driver.step(results(first[0]!, '1'))
  expect([assignments(effects).length, writes(effects).length]).toEqual([0, 1])
  driver.step({ type: 'recalled', workerId: first[0]!.workerId })
  const resumed = driver.change('j', 'open')
  expect(assignments(resumed).length).toBe(1)
})
