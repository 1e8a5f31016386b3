// @module-tag ci

import type { ZooKeeper } from '@conclave/client'
import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { decodeJobRecord, encodeJobRecord } from '../../src/jobs/job-record.ts'
import { MAX_SEGMENT_BYTES } from '../../src/base/znodes/segment.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

/** Inputs of two segments. The last one comes when `complete` resolves. */
async function* inputs(complete: Promise<void>): AsyncGenerator<string> {
  for (let i = 0; i < 3; i++) yield 'x'.repeat(MAX_SEGMENT_BYTES / 2)
  await complete
  yield 'the last'
}

/** Does the first half of `Job.remove`. */
async function markRemoving(zk: ZooKeeper, path: string): Promise<void> {
  const record = decodeJobRecord((await zk.getData(path)).data, path)
  await zk.setData(path, encodeJobRecord({ ...record, state: 'removing' }))
}

test('leader - a finished job is kept for its retention, even if the leader changes', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const job = await submit(coordination, 0, { retentionMs: 60_000 })
  const { zk } = await coordination.connect()
  const first = await electLeader(coordination)
  await first.leader.start()
  await coordination.advance(40_000)
  await first.leader.close()
  await first.lease.release()
  const second = await electLeader(coordination)
  await second.leader.start()
  await coordination.advance(19_000)
  expect(await zk.exists(layout.job(job.id))).not.toBeNull()
  await coordination.advance(2_000)
  expect(await zk.exists(layout.job(job.id))).toBeNull()
  await second.leader.close()
})

test("leader - a job's long rate limit counts the starts under an earlier leader", async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 5, { rateLimit: { max: 1, durationMs: 60_001 } })
  const first = await electLeader(coordination)
  await first.leader.start()
  await coordination.advance(2_000)
  first.self.finish(job.id, 0)
  await coordination.advance(20_000)
  await first.leader.close()
  await first.lease.release()
  const second = await electLeader(coordination)
  await second.leader.start()
  await coordination.advance(39_000)
  expect(second.self.assigned).toEqual([])
  await coordination.advance(4_000)
  expect(second.self.assigned).toEqual([1])
  await second.leader.close()
})

test('leader - removes a job whose submitter dies before it is complete', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { leader, failures } = await electLeader(coordination)
  const submitter = await coordination.connect()
  const { zk } = await coordination.connect()
  await leader.start()
  const submitting = submit(coordination, inputs(new Promise(() => {})), { submitter })
  submitting.catch(() => {})
  const jobs = async (): Promise<number> => (await zk.getChildren(layout.jobs)).children.length
  await coordination.until(async () => (await jobs()) === 1, 'the job')
  submitter.process.freeze()
  await coordination.advance(15_000)
  expect(await jobs()).toBe(0)
  expect(failures).toEqual([])
  submitter.process.thaw()
  await leader.close()
})

test('leader - begins a job as soon as its submission is complete', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { leader } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  const complete = deferred<void>()
  const submitting = submit(coordination, inputs(complete.promise))
  await coordination.advance(1_000)
  expect(worker.messages).toEqual([])
  complete.resolve()
  const job = await submitting
  await coordination.advance(1_000)
  expect(worker.assigned).toContain(0)
  expect((await job.record()).state).toBe('submitted')
  await leader.close()
})

test('leader - a job with a fixed leader fails when another node leads', async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 1, { distribution: 'fixed-leader' })
  const first = await electLeader(coordination, 'first')
  await first.leader.start()
  await coordination.advance(1_000)
  expect((await job.record()).state).toBe('submitted')
  await first.leader.close()
  await first.lease.release()
  const second = await electLeader(coordination, 'second')
  await second.leader.start()
  await coordination.until(async () => (await job.record()).state === 'failed', 'the failure')
  expect((await job.record()).reason).toContain('its leader first leads no more')
  await second.leader.close()
})

test('leader - runs a task that fails again and again once for each retry of its job', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { leader } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  const job = await submit(coordination, 2)
  for (const run of [1, 2, 3, 4]) {
    await coordination.until(() => worker.assigned.includes(1), `run ${run}`)
    worker.messages.length = 0
    if (run === 1) worker.finish(job.id, 0)
    if (run < 4) worker.fail(job.id, 1)
    else worker.finish(job.id, 1)
    await coordination.until(async () => (await job.record()).state !== 'submitted', 'the end')
    const failed = run < 4 ? 1 : 0
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 2 - failed, failed } })
    if (run < 4) await job.retry()
  }
  const statuses: string[] = []
  for await (const { status } of job.outcomes()) statuses.push(status)
  expect(statuses).toEqual(['succeeded', 'succeeded'])
  await leader.close()
})

test('leader - runs only the failed tasks of a retried job again, even if it has just begun its term', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const first = await electLeader(coordination, 'first')
  await first.leader.start()
  first.leader.workerAdded(worker.instance)
  const job = await submit(coordination, 2)
  await coordination.until(() => worker.assigned.length === 2, 'the assignment')
  await expect(job.retry()).rejects.toThrow('retry it when it is over')
  worker.finish(job.id, 0)
  worker.fail(job.id, 1)
  await coordination.until(async () => (await job.record()).state === 'finished', 'the end')
  const outcomes = async (): Promise<string[]> => {
    const statuses: string[] = []
    for await (const { status } of job.outcomes()) statuses.push(status)
    return statuses
  }
  expect(await outcomes()).toEqual(['succeeded', 'failed'])
  worker.messages.length = 0
  await job.retry()
  await coordination.until(() => worker.assigned.length === 1, 'the second assignment')
  await first.leader.close()
  await first.lease.release()
  worker.messages.length = 0
  const second = await electLeader(coordination, 'second')
  await second.leader.start()
  second.leader.workerAdded(worker.instance)
  await coordination.until(() => worker.assigned.length === 1, 'the third assignment')
  expect(worker.assigned).toEqual([1])
  worker.finish(job.id, 1)
  await coordination.until(async () => (await job.record()).state === 'finished', 'the end')
  expect(await outcomes()).toEqual(['succeeded', 'succeeded'])
  expect((await job.record()).end).toMatchObject({ succeeded: 2, failed: 0 })
  await second.leader.close()
})

test('submission - the same id gives the same job, although both submitters are at work', async () => {
  await using coordination = await SimulatedCoordination.start()
  const complete = deferred<void>()
  const first = submit(coordination, inputs(complete.promise), { jobId: 'nightly' })
  await coordination.advance(1_000)
  const second = submit(coordination, 1, { jobId: 'nightly' })
  await coordination.advance(1_000)
  complete.resolve()
  const jobs = await coordination.passing(Promise.all([first, second]))
  expect(jobs.map(({ id, taskCount }) => [id, taskCount])).toEqual([
    ['nightly', 4],
    ['nightly', 4],
  ])
})

test('leader - completes an interrupted removal', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const job = await submit(coordination, 1)
  const { zk } = await coordination.connect()
  const { leader } = await electLeader(coordination)
  await markRemoving(zk, layout.job(job.id))
  await leader.start()
  await coordination.until(async () => (await zk.exists(layout.job(job.id))) === null, 'the removal')
  await leader.close()
})

test('leader - cancelling a running job makes the workers drop it', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { leader } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  const job = await submit(coordination, 2)
  await coordination.until(() => worker.assigned.length === 2, 'the assignment')
  await job.cancel()
  await coordination.advance(100)
  expect(worker.messages.at(-1)).toEqual({ type: 'drop', jobId: job.id })
  expect((await job.record()).state).toBe('cancelled')
  await leader.close()
})

test('leader - a job that is cancelled while it is loaded never runs', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { leader, process } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  await coordination.until(() => worker.link !== undefined, 'the link')
  process.delay(100)
  const job = await submit(coordination, 1)
  // The record is on its way to the leader.
  await coordination.advance(250)
  await job.cancel()
  await coordination.advance(2_000)
  expect(worker.assigned).toEqual([])
  expect((await job.record()).state).toBe('cancelled')
  await leader.close()
})

test('leader - a job that is removed while it is loaded never runs', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { zk } = await coordination.connect()
  const { leader, process } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  await coordination.until(() => worker.link !== undefined, 'the link')
  process.delay(100)
  const job = await submit(coordination, 1)
  await coordination.advance(250)
  await markRemoving(zk, layout.job(job.id))
  await coordination.advance(3_000)
  expect(worker.assigned).toEqual([])
  expect(await zk.exists(layout.job(job.id))).toBeNull()
  await leader.close()
})

test("leader - keeps the times of a new job after the servers' clock was set back", async () => {
  await using coordination = await SimulatedCoordination.start()
  const { clock } = coordination.simulated
  let errorMs = 0
  clock.wallMs = () => Date.UTC(2030, 0, 1) + clock.nowMs() + errorMs
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  const { leader } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  errorMs = -3 * 3_600_000
  const job = await submit(coordination, 1, { delayMs: 5_000, deadlineMs: 60_000 })
  await coordination.advance(4_000)
  expect(worker.assigned).toEqual([])
  await coordination.advance(2_000)
  expect(worker.assigned).toEqual([0])
  worker.finish(job.id, 0)
  await coordination.advance(2_000)
  expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 1 } })
  await leader.close()
})

test('leader - knows which tasks with one attempt have begun on the workers that died with the last leader', async () => {
  await using coordination = await SimulatedCoordination.start()
  const workers = ['u', 'v', 'w'].map(id => new ScriptedWorker(id))
  for (const worker of workers) await worker.listen(coordination.simulated)
  const [survivor, ...doomed] = workers as [ScriptedWorker, ...ScriptedWorker[]]
  const first = await electLeader(coordination, 'first')
  await first.leader.start()
  for (const { instance } of doomed) first.leader.workerAdded(instance)
  const job = await submit(coordination, 3, { attempts: 1 })
  await coordination.until(() => doomed.every(({ assigned }) => assigned.length === 1), 'the assignments')
  await first.leader.close()
  await first.lease.release()
  const second = await electLeader(coordination, 'second')
  await second.leader.start()
  second.leader.workerAdded(survivor.instance)
  await coordination.until(() => survivor.assigned.length === 1, 'the last task')
  survivor.finish(job.id, 2)
  await coordination.until(async () => (await job.record()).state === 'finished', 'the end')
  expect(survivor.assigned).toEqual([2])
  expect((await job.record()).end).toMatchObject({ succeeded: 1, failed: 2 })
  await second.leader.close()
})
