import { expect, test } from 'vitest'
import { assignments, Driver, job, results as resultsOf } from '../support/dispatch-driver.ts'

/** Runs every assigned task, and returns how many tasks each worker got. */
function runAll(
  driver: Driver,
  assigned: ReturnType<typeof assignments>,
  isBroken: boolean,
): Map<string, number> {
  const counts = new Map<string, number>()
  for (const queue = [...assigned]; queue.length > 0;) {
    const { workerId, spec, items } = queue.shift()!
    counts.set(workerId, (counts.get(workerId) ?? 0) + items.length)
    const end = isBroken && workerId === 'bad' ? ('failed' as const) : ('succeeded' as const)
    // Long tasks, so that each worker gets few at a time.
    const results = items.map(([index, attempt]) => ({ index, attempt, end, runMs: 1_000, json: '{}' }))
    queue.push(
      ...assignments(driver.commit(driver.step({ type: 'results', workerId, backlogId: spec.id, results }))),
    )
  }
  return counts
}

test('a worker on which tasks fail that succeed elsewhere - gets only probes, until one succeeds', () => {
  const driver = new Driver()
  driver.link('good')
  driver.link('bad')
  const load = (jobId: string): ReturnType<typeof assignments> => assignments(driver.load(job(jobId, 200)))
  expect(runAll(driver, load('first'), true).get('bad')).toBeLessThan(50)
  expect(driver.machine.inspect().sickWorkers).toEqual(['bad'])
  // The probe after the first rest fails, and the one after the second rest succeeds.
  driver.tick(1_000)
  expect(runAll(driver, load('second'), true).get('bad')).toBe(1)
  driver.tick(2_000)
  expect(runAll(driver, load('third'), false).get('bad')).toBeGreaterThan(50)
  expect(driver.machine.inspect().sickWorkers).toEqual([])
})

test('tasks that fail everywhere - make no worker sick', () => {
  const driver = new Driver()
  driver.link('bad')
  const load = (): ReturnType<typeof assignments> => assignments(driver.load(job('j', 20)))
  expect(runAll(driver, load(), true).get('bad')).toBe(60)
})

test('a short task that fails at once - reaches each idle worker in turn', () => {
  const driver = new Driver()
  for (const workerId of ['a', 'b', 'c']) driver.link(workerId)
  driver.tick(1)
  let effects = driver.commit(driver.load(job('j', 1, { options: { attempts: 100 } })))
  const chosen = Array.from({ length: 60 }, () => {
    const [assigned] = assignments(effects)
    driver.nowMs++
    effects = driver.commit(driver.step(resultsOf(assigned!, '{}', 'failed')))
    return assigned!.workerId
  })
  expect(chosen.join('')).toBe('abc'.repeat(20))
})
