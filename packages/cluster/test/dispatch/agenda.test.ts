import { expect, test } from 'vitest'
import { Agenda } from '../../src/dispatch/agenda.ts'
import { backlogOf } from '../../src/jobs/static-backlog.ts'
import { assignments, Driver, job, results } from '../support/dispatch-driver.ts'

test('agenda - the events of one job never visit the jobs that are delayed or paused', () => {
  const driver = new Driver()
  driver.isChecking = false
  driver.link('w')
  let visits = 0
  for (let i = 0; i < 100; i++) {
    const real = backlogOf(job(`waiting-${i}`, 1, { options: { delayMs: i % 2 === 0 ? 60_000 : 0 } }), 0, {
      float: () => 1,
      bytes: () => new Uint8Array(),
    })
    if (i % 2 === 1) real.change('paused')
    const backlog = new Proxy(real, {
      get: (target, key) => {
        visits++
        const value = Reflect.get(target, key)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    driver.step({ type: 'backlogAdded', backlog, writer: backlog, begun: [] })
  }
  visits = 0
  driver.commit(driver.step(results(assignments(driver.load(job('j', 1)))[0]!, '1')))
  driver.tick(59_999)
  driver.link('other', { slots: 100 })
  expect(visits).toBe(0)
  expect(assignments(driver.tick(1))).toHaveLength(50)
})

test('agenda - keeps the time of a waiting job while thousands of jobs with deadlines come and go', () => {
  const driver = new Driver()
  driver.link('w')
  driver.load(job('waiting', 1, { options: { delayMs: 400 } }))
  for (let i = 0; i < 1_000; i++)
    driver.commit(driver.load(job(`short-${i}`, 0, { options: { deadlineMs: 1e9 } })))
  expect(driver.machine.inspect().backlogs).toHaveLength(1)
  expect(assignments(driver.tick(400))).toMatchObject([{ spec: { id: 'waiting' } }])
})

test('agenda - a queue without backlogs has no entries, although a cancelled task may still keep its key', () => {
  expect([...new Agenda().ofQueue('q')]).toEqual([])
})
