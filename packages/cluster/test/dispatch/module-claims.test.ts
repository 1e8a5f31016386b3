import { expect, test } from 'vitest'
import type { ModuleClaims } from '../../src/base/members/module-claims.ts'
import { SHORT_CLAIM_MS } from '../../src/dispatch/module-precedence.ts'
import { assignments, Driver, job } from '../support/dispatch-driver.ts'

const HANDLER = { hasHandlers: true, tasks: ['work'], queues: ['q'], helpsWith: [] }

function start() {
  const stored: ModuleClaims[] = []
  return { stored, driver: new Driver({ storeClaims: (read: () => ModuleClaims) => stored.push(read()) }) }
}

test('module claims - a handler gets the name of a removed module when the claim ends', () => {
  const { driver } = start()
  driver.link('module')
  driver.step({ type: 'workerGone', workerId: 'module' })
  driver.link('app/q', HANDLER)
  expect(driver.machine.wakeAtMs).toBe(SHORT_CLAIM_MS)
  expect(assignments([...driver.load(job('j', 1)), ...driver.tick(SHORT_CLAIM_MS - 1)])).toEqual([])
  expect(assignments(driver.tick(1))).toMatchObject([{ workerId: 'app/q' }])
})

test('module claims - are stored only when they change, up to 1,000 names', () => {
  const { driver, stored } = start()
  driver.load(job('j', 1))
  driver.link('a')
  driver.link('b')
  expect(stored).toMatchObject([{ names: [{ task: 'tasks#work' }], jobs: [['work\n', '1']] }])
  driver.link('c', { tasks: Array.from({ length: 1_000 }, (_, at) => `tasks#f${at}`) })
  expect(stored[1]!.names).toHaveLength(1_000)
})

test('module claims - a large cluster reviews them later, and no handler takes the name meanwhile', () => {
  const { driver, stored } = start()
  driver.isChecking = false
  for (let at = 0; at < 73; at++) driver.link(`app${at}/q`, HANDLER)
  driver.link('module')
  driver.step({ type: 'workerGone', workerId: 'module' })
  expect(assignments([...driver.load(job('j', 1)), ...driver.tick(9)])).toEqual([])
  expect(stored).toHaveLength(1)
  driver.tick(1)
  expect(stored[1]!.names).toMatchObject([{ leftAtMs: 10 }])
})
