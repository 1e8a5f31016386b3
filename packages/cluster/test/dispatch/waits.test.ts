import { expect, test } from 'vitest'
import type { WaitTarget } from '../../src/base/tasks/task-wait.ts'
import { DEADLOCK_MS } from '../../src/dispatch/waits/deadlocks.ts'
import { assignments, Driver, job, type Effect } from '../support/dispatch-driver.ts'

const lent = (effects: readonly Effect[]) =>
  assignments(effects).flatMap(({ isLent, spec, items }) => (isLent ? items.map(() => spec.id) : []))
const ofType = (type: string, effects: readonly Effect[]) => effects.filter(each => each.type === type)

/** A worker with one slot runs the first task of `parent`. With one attempt, no task is prefetched. */
function start(sizes: Record<string, number>, { attempts = 1, slots = 1 } = {}) {
  const driver = new Driver()
  driver.link('w', { slots })
  for (const [at, [id, size]] of Object.entries(sizes).entries())
    driver.load(job(id, size, { order: BigInt(at), options: { attempts } }))
  const wait = (id: string, target: WaitTarget) =>
    driver.step({ type: 'waits', workerId: 'w', waits: [[id, 0, [target]]] })
  return { driver, wait }
}

test('waits - a slot is lent only to the awaited job, once for each level', () => {
  const { wait } = start({ parent: 1, other: 5, child: 5, grandchild: 5 })
  expect(lent(wait('parent', { jobId: 'child' }))).toEqual(['child'])
  expect(lent(wait('child', { jobId: 'grandchild' }))).toEqual(['grandchild'])
})

test('waits - after a second, an unknown target lends the slot to a job whose tasks do not wait', () => {
  const { driver, wait } = start({ parent: 5, other: 5 })
  expect(lent([...wait('parent', {}), ...driver.tick(999)])).toEqual([])
  expect(lent(driver.tick(1))).toEqual(['other'])
})

test.for([
  [1, 1, 0],
  [2, 1, 1],
  [2, 2, 0],
] as const)('waits - a worker with %i tasks and %i slots gets %i recalls', ([parent, slots, recalls]) => {
  const { driver, wait } = start({ parent }, { attempts: 3, slots })
  expect(ofType('recall', wait('parent', {}))).toHaveLength(recalls)
  driver.step({ type: 'workerUnlinked', workerId: 'w' })
  expect(driver.tick(250)).toEqual([])
})

test.for([
  [{ jobId: 'parent' }, 2],
  [{ jobId: 'parent', isLimited: true }, 0],
  [{ jobId: 'unknown' }, 0],
  [{ queue: 'q' }, 0],
  [{}, 0],
] as const)('waits - a child that waits for %j causes %i deadlocks', ([target, count]) => {
  const { driver, wait } = start({ parent: 1, child: 1 })
  wait('parent', { jobId: 'child' })
  wait('child', target)
  expect(ofType('deadlock', driver.tick(DEADLOCK_MS - 250))).toEqual([])
  expect(ofType('deadlock', driver.tick(250))).toHaveLength(count)
})
