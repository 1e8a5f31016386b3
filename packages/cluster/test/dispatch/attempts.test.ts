import { expect, test } from 'vitest'
import { TaskState } from '../../src/jobs/task-states.ts'
import { assignments, Driver, job, results, writes } from '../support/dispatch-driver.ts'

const HOUR_MS = 3_600_000
const options = { attempts: 2, backoff: { delayMs: HOUR_MS } }

test('failed attempt - is durable before its release and its retry, which has the token of that write', () => {
  const driver = new Driver()
  driver.link('w')
  const [first] = assignments(driver.load(job('j', 1)))
  expect(driver.step(results(first!, '{}', 'failed'))).toMatchObject([
    { type: 'record', writes: [{ pages: [{ isNew: true, rows: [[0, 1, 0, null]] }] }] },
  ])
  expect(driver.step({ type: 'recorded', zxid: 77n })).toMatchObject([
    { type: 'release', indexes: [0] },
    { type: 'assign', items: [[0, 2]], fencingToken: 77n },
  ])
})

test('failed attempt - the next leader waits for the rest of the backoff, and allows only the attempts that are left', () => {
  const old = new Driver()
  old.link('w')
  const [first] = assignments(old.load(job('j', 1, { options })))
  const { pages } = writes(old.step(results(first!, '{}', 'failed')))[0]!.writes[0]!
  const next = new Driver()
  next.load(job('j', 1, { options, pages: pages.map(page => ({ ...page, writtenAtMs: -1_000 })) }))
  next.step({ type: 'registryRead' })
  expect(assignments([...next.link('w'), ...next.tick(HOUR_MS - 1_001)])).toEqual([])
  const [second] = assignments(next.tick(1))
  expect(second!.items).toEqual([[0, 2]])
  expect(writes(next.step(results(second!, '{}', 'failed')))[0]!.writes).toMatchObject([
    { pages: [{ rows: [] }], end: { failed: 1 } },
  ])
})

test('failed attempt on the old leader - is not taken for a task that it was still running', () => {
  const driver = new Driver()
  const begun = { workerId: 'old', incarnation: 'gone', items: [[0, 1] as const] }
  driver.load(
    job('j', 1, {
      options,
      begun: [begun],
      pages: [{ number: 0, rows: [[0, 1, HOUR_MS, null]], writtenAtMs: 0 }],
    }),
  )
  expect([...driver.link('w'), ...driver.tick(10_000)]).toEqual([])
})

test('retried job - runs on the only node, although that node had begun its tasks in the earlier run', () => {
  const driver = new Driver()
  driver.link('self', { isSelf: true })
  driver.tick(1_000)
  const begun = { workerId: 'self', incarnation: "self's first life", items: [[1, 3] as const] }
  const ends = Uint8Array.of(TaskState.succeeded, TaskState.pending)
  expect(assignments(driver.load(job('j', 2, { begun: [begun], ends, retriedAt: 9n })))).toMatchObject([
    { items: [[1, 1]], fencingToken: 9n },
  ])
})

test('a flood of failed attempts - is written in transactions of limited size', { tags: ['ci'] }, () => {
  const driver = new Driver()
  driver.isChecking = false
  driver.link('w', { slots: 100_000 })
  driver.load(job('j', 100_000))
  const sizes = writes(driver.commit(driver.step({ type: 'workerGone', workerId: 'w' }))).map(
    each => JSON.stringify(each.writes).length,
  )
  expect(sizes.length).toBeGreaterThan(1)
  expect(Math.max(...sizes)).toBeLessThan(600_000)
})

test('tasks behind a long task - move to a worker that is idle', () => {
  const driver = new Driver()
  driver.link('busy')
  const [all] = assignments(driver.load(job('j', 3)))
  driver.link('idle')
  expect(driver.tick(50)).toEqual([{ type: 'recall', workerId: 'busy', backlogIds: ['j'] }])
  const effects = driver.step(results({ ...all!, items: all!.items.slice(1) }, 'null', 'returned'))
  expect(assignments(effects)).toMatchObject([{ workerId: 'idle', items: { length: 2 } }])
})

test('tasks behind a long task - stay if the idle worker cannot run them', () => {
  const driver = new Driver()
  driver.link('busy')
  driver.load(job('j', 3))
  driver.link('idle', { tasks: ['tasks#else'] })
  expect(driver.tick(50)).toEqual([])
})

test.each([
  [{ task: 'wrok' }, "no node has the task 'wrok'; the nodes have tasks#work"],
  [{ options: { needs: ['gpu'] } }, "no node with the task 'work' has the labels gpu"],
])('job that no node can run - says why once, until a node can: %j', (more, reason) => {
  const driver = new Driver()
  driver.link('w')
  driver.load(job('j', 1, more))
  expect([...driver.tick(1_000), ...driver.tick(1_000)]).toEqual([
    { type: 'stalled', spec: expect.objectContaining({ id: 'j' }), reason },
  ])
  expect(driver.machine.inspect().backlogs).toMatchObject([{ stalled: reason }])
  driver.link('able', { tasks: ['tasks#wrok', 'tasks#work'], labels: ['gpu'] })
  expect(driver.machine.inspect().backlogs).toMatchObject([{ stalled: undefined }])
})

test('name that means different functions on different nodes - is refused', () => {
  const driver = new Driver()
  driver.link('a', { tasks: ['mail#work'] })
  driver.link('b', { tasks: ['sms#work'] })
  const effects = driver.load(job('j', 1))
  expect(assignments(effects)).toEqual([])
  expect(writes(effects)[0]!.writes[0]!.segment!.lines[0]).toContain(
    "'work' is ambiguous: write mail#work or sms#work",
  )
})

test('failed attempt - is released although another worker has come back with the task meanwhile', () => {
  const driver = new Driver()
  driver.link('w')
  const [first] = assignments(driver.load(job('j', 1)))
  driver.step(results(first!, '{}', 'failed'))
  driver.link('back', { held: [{ backlogId: 'j', items: [[0, 1]] }] })
  expect(driver.step({ type: 'recorded', zxid: 5n })).toEqual([
    { type: 'release', workerId: 'w', backlogId: 'j', indexes: [0] },
  ])
})
