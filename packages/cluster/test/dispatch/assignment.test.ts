import { expect, test } from 'vitest'
import { assignments, Driver, job } from '../support/dispatch-driver.ts'
import { LeaderRig } from '../support/leader-rig.ts'

test('a stall - is reported within half a second, but not without any worker', () => {
  const driver = new Driver()
  driver.load(job('j', 1))
  expect(driver.tick(2_000)).toEqual([])
  driver.link('w', { tasks: [] })
  expect([driver.tick(499), driver.tick(1)]).toMatchObject([[], [{ type: 'stalled' }]])
})

test('a renamed task - keeps its new name if another parent reports the old name', () => {
  const driver = new Driver()
  driver.load(job('j', 1, { task: 'old#work' }))
  for (const task of ['tasks#work', 'old#work']) driver.step({ type: 'backlogRenamed', backlogId: 'j', task })
  driver.link('w')
  expect(assignments(driver.tick(500))).toMatchObject([{ spec: { task: 'tasks#work' } }])
})

test('a restriction - ignores a backlog that has ended', () => {
  expect(new Driver().step({ type: 'backlogsRestricted', backlogIds: ['ended'] })).toEqual([])
})

test('lazy reports - need tasks that are known to be short, and end when somebody waits', () => {
  const rig = new LeaderRig()
  rig.link('w', { slots: 100 })
  rig.add(Array(40).fill({}))
  while (rig.running.length > 1) rig.end('succeeded', 0)
  rig.add([{}])
  expect(rig.running.map(({ assignment }) => assignment.isLazy)).toEqual([undefined, true])
  const hurry = () => rig.driver.step({ type: 'resultsAwaited' })
  expect([hurry(), hurry()]).toMatchObject([[{ type: 'hurry' }], []])
})

test('a leader that only leads - runs a name that others lack, behind a task that waits for them', () => {
  const rig = new LeaderRig()
  rig.link('self', { isSelf: true })
  rig.link('w', { tasks: ['a'] })
  rig.add([{ task: 'a' }, { task: 'a' }, { task: 'b' }])
  rig.tick(1_000)
  expect(rig.started.map(({ number, assignment }) => `${number} ${assignment.workerId}`)).toEqual([
    '0 w',
    '2 self',
  ])
})

test('a suspect - waits 10 s for a worker of its own, and then shares one', () => {
  const rig = new LeaderRig()
  rig.tick(60_000)
  rig.link('n/a', { tasks: ['a'] })
  rig.link('w')
  rig.add([{ task: 'a', queue: 'other' }, { attempts: 2 }])
  rig.link('n/b')
  rig.kill('w')
  rig.tick(9_999)
  expect(rig.started).toHaveLength(2)
  rig.tick(1)
  expect(rig.started[2]).toMatchObject({ number: 1, attempt: 2 })
  expect(rig.driver.machine.holdings.workers.map(({ suspects }) => suspects.size)).toEqual([0, 1])
})
