import { expect, test } from 'vitest'
import { Budget } from '../../src/jobs/budget.ts'
import { encodeJobRecord } from '../../src/jobs/job-record.ts'
import { StoredJob } from '../../src/jobs/job.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'
import { jobRecord, sourceOf, storeJob } from '../support/stored-jobs.ts'

test('job - a cancellation after the end of the job has no effect', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const submitter = await coordination.connect()
  await storeJob(zk, layout, 'j')
  submitter.process.delay(100)
  const job = new StoredJob(sourceOf(submitter.zk, layout), { jobId: 'j', taskCount: 1 })
  const cancelling = job.cancel()
  // The submitter has read the record.
  await coordination.advance(150)
  await zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'finished' })))
  await coordination.passing(cancelling)
  expect((await coordination.passing(job.record())).state).toBe('finished')
})

test('job - a removal is announced before anything is deleted', { tags: ['ci'] }, async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const submitter = await coordination.connect()
  await storeJob(zk, layout, 'j')
  submitter.process.delay(100)
  const removing = new StoredJob(sourceOf(submitter.zk, layout), { jobId: 'j', taskCount: 1 }).remove()
  // The job has no mark yet, which costs two round trips.
  await coordination.advance(750)
  expect((await new StoredJob(sourceOf(zk, layout), { jobId: 'j', taskCount: 1 }).record()).state).toBe(
    'removing',
  )
  expect((await zk.getChildren(layout.job('j'))).children.length).toBe(4)
  await coordination.passing(removing)
  expect(await zk.exists(layout.job('j'))).toBeNull()
})

test.each([
  ['pause', 'submitted', 'paused'],
  ['resume', 'paused', 'submitted'],
  ['cancel', 'submitted', 'cancelling'],
  ['retry', 'finished', 'submitted'],
] as const)('job - %s succeeds though its reply is lost', async (action, before, after) => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'j', jobRecord({ state: before }))
  const job = new StoredJob(sourceOf(zk, layout), { jobId: 'j', taskCount: 1 })
  const { setData } = zk
  zk.setData = (...args) => {
    zk.setData = setData
    coordination.simulated.network.last.cutAfter('toClient', 1)
    return setData.apply(zk, args)
  }
  await coordination.passing(job[action]())
  expect((await coordination.passing(job.record())).state).toBe(after)
})

test('job - a removal continues after a lost connection', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'j')
  const { multi } = zk
  zk.multi = ops => {
    zk.multi = multi
    coordination.simulated.network.last.cutAfter('toClient', 1)
    return multi.call(zk, ops) as never
  }
  await coordination.passing(new StoredJob(sourceOf(zk, layout), { jobId: 'j', taskCount: 1 }).remove())
  expect(await zk.exists(layout.job('j'))).toBeNull()
})

test('budget - counts the results of recently finished jobs', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  await storeJob(zk, layout, 'j', jobRecord({ inputBytes: 10 }))
  const budget = new Budget(zk, layout)
  await budget.awaitRoom(20)
  const end = { succeeded: 1, failed: 0, finishedAtMs: 0, resultBytes: 10 }
  await zk.setData(layout.job('j'), encodeJobRecord(jobRecord({ state: 'finished', inputBytes: 10, end })))
  let hasRoom = false
  const waiting = budget.awaitRoom(20).then(() => (hasRoom = true))
  await coordination.advance(1_000)
  expect(hasRoom).toBe(false)
  await zk.deleteRecursive(layout.job('j'))
  await coordination.passing(waiting)
})
