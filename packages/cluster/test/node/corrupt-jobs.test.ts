// @module-tag ci

import { Permission, type Acl, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import type { Job } from '../../src/jobs/job.ts'
import type { ClusterLayout } from '../../src/base/znodes/layout.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

interface Target {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly jobId: string
}

/** Changes one field of a job's record, which has no checksum, as in earlier releases. */
async function setField({ zk, layout, jobId }: Target, name: string, value: unknown): Promise<void> {
  const { data } = await zk.getData(layout.job(jobId))
  const { crc: _, ...record } = JSON.parse(String(data)) as Record<string, unknown>
  await zk.setData(layout.job(jobId), JSON.stringify({ ...record, [name]: value }))
}

const SEGMENT_OF_RESULTS = (target: Target, data: string | Buffer): Promise<unknown> =>
  target.zk.create(target.layout.resultSegment(target.jobId, 0), data)
const SEGMENT_OF_INPUTS = (target: Target, data: string | Buffer): Promise<unknown> =>
  target.zk.setData(target.layout.inputSegment(target.jobId, 0), data)
const CHECKPOINT = ({ zk, layout, jobId }: Target, data: string): Promise<unknown> =>
  zk.setData(layout.results(jobId), data)

const SOMEBODY_ELSE: readonly Acl[] = [{ scheme: 'digest', id: 'mallory:x', perms: Permission.all }]

/** Ways to corrupt a job with two tasks before a leader reads it, and the expected error code. */
const CORRUPTIONS: Record<string, readonly [code: string, corrupt: (target: Target) => Promise<unknown>]> = {
  'a record that is cut off': [
    'CORRUPT_JOB',
    ({ zk, layout, jobId }) => zk.setData(layout.job(jobId), '{"task":"a'),
  ],
  'a record without data': ['CORRUPT_JOB', ({ zk, layout, jobId }) => zk.setData(layout.job(jobId), null)],
  'a record that is not UTF-8': [
    'CORRUPT_JOB',
    ({ zk, layout, jobId }) => zk.setData(layout.job(jobId), Buffer.from([0x22, 0xff, 0x22])),
  ],
  'a record with a gigantic count': ['CORRUPT_JOB', target => setField(target, 'taskCount', 1e300)],
  'a record with a prototype': [
    'CORRUPT_JOB',
    ({ zk, layout, jobId }) => zk.setData(layout.job(jobId), '{"__proto__":{"state":"submitted"}}'),
  ],
  'a wrong count of tasks': ['JOB_FAILED', target => setField(target, 'taskCount', 3)],
  'inputs that are not UTF-8': [
    'JOB_FAILED',
    target => SEGMENT_OF_INPUTS(target, Buffer.from([0x31, 0x0a, 0xff])),
  ],
  'one input too many': ['JOB_FAILED', target => SEGMENT_OF_INPUTS(target, '0\n1\n2')],
  'another segment of inputs': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.create(`${layout.inputs(jobId)}/x`, '1'),
  ],
  'no inputs': ['JOB_FAILED', ({ zk, layout, jobId }) => zk.deleteRecursive(layout.inputs(jobId))],
  'no folder for results': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.deleteRecursive(layout.results(jobId)),
  ],
  'no place for what has begun': ['JOB_FAILED', ({ zk, layout, jobId }) => zk.delete(layout.begun(jobId))],
  'begun tasks that are cut off': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.setData(layout.begun(jobId), '{"worke'),
  ],
  'begun tasks of the wrong type': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) =>
      zk.setData(layout.begun(jobId), '{"workerId":"w","incarnation":"i","items":[["0",1]]}'),
  ],
  'a result that is none': ['CORRUPT_SEGMENT', target => SEGMENT_OF_RESULTS(target, 'null')],
  'a result that is cut off': ['CORRUPT_SEGMENT', target => SEGMENT_OF_RESULTS(target, '[0,0,1,"w",')],
  'a failure without an error': ['CORRUPT_SEGMENT', target => SEGMENT_OF_RESULTS(target, '[0,1,1,"w",null]')],
  'the result of a task that does not exist': [
    'CORRUPT_JOB',
    target => SEGMENT_OF_RESULTS(target, '[99999999999,0,1,"w",1]'),
  ],
  'a result that is there twice': [
    'CORRUPT_JOB',
    target => SEGMENT_OF_RESULTS(target, '[0,0,1,"w",1]\n[0,0,1,"w",1]'),
  ],
  'inputs that only somebody else may read': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.setAcl(layout.inputs(jobId), SOMEBODY_ELSE),
  ],
  'results that only somebody else may change': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.setAcl(layout.results(jobId), SOMEBODY_ELSE),
  ],
  'a checkpoint that is cut off': ['JOB_FAILED', target => CHECKPOINT(target, '{"segments":0,"resul')],
  'a checkpoint for another number of tasks': [
    'JOB_FAILED',
    target => CHECKPOINT(target, '{"segments":0,"resultBytes":0,"runs":[3,0]}'),
  ],
  'a checkpoint with an end that does not exist': [
    'JOB_FAILED',
    target => CHECKPOINT(target, '{"segments":0,"resultBytes":0,"runs":[2,4]}'),
  ],
  'a checkpoint of results that are lost': [
    'JOB_FAILED',
    target => CHECKPOINT(target, '{"segments":1,"resultBytes":9,"runs":[1,1,1,0]}'),
  ],
  'a gap between the results': [
    'JOB_FAILED',
    ({ zk, layout, jobId }) => zk.create(layout.resultSegment(jobId, 1), '[0,0,1,"w",1]'),
  ],
}

/** Reads the results of a job. Returns the values, or the code of the error. */
async function endOf(job: Job<unknown>): Promise<unknown> {
  const values: unknown[] = []
  try {
    for await (const { value } of job.results()) values.push(value)
  } catch (error) {
    return codeOf(error)
  }
  return values
}

/** Lets the worker finish all of its tasks until the promise settles. */
async function whileWorking<T>(
  coordination: SimulatedCoordination,
  worker: ScriptedWorker,
  promise: Promise<T>,
): Promise<T> {
  let isSettled = false
  void promise.finally(() => (isSettled = true))
  await coordination.until(() => {
    for (const message of worker.messages.splice(0)) {
      if (message.type !== 'assign') continue
      for (const [index] of message.items) worker.finish(message.jobId, index)
    }
    return isSettled
  }, 'the end of the jobs')
  return promise
}

describe('leader - a corrupt job fails with a reason, and other jobs continue', () => {
  test.each(Object.entries(CORRUPTIONS))('%s, before there is a leader', async (_what, [code, corrupt]) => {
    await using coordination = await SimulatedCoordination.start()
    const { layout } = coordination
    const { zk } = await coordination.connect()
    const corrupted = await submit(coordination, 2)
    const sound = await submit(coordination, 1)
    await corrupt({ zk, layout, jobId: corrupted.id })
    const { leader, failures } = await electLeader(coordination)
    const worker = new ScriptedWorker('w')
    await worker.listen(coordination.simulated)
    const ends = Promise.all([endOf(corrupted), endOf(sound)])
    await leader.start()
    leader.workerAdded(worker.instance)
    expect(await whileWorking(coordination, worker, ends)).toEqual([code, [0]])
    expect(failures).toEqual([])
    await leader.close()
  })

  test('record that the leader may not read', async () => {
    await using coordination = await SimulatedCoordination.start()
    const { zk } = await coordination.connect()
    const { leader, failures } = await electLeader(coordination)
    const worker = new ScriptedWorker('w')
    await worker.listen(coordination.simulated)
    const before = await submit(coordination, 1)
    await zk.setAcl(coordination.layout.job(before.id), SOMEBODY_ELSE)
    await leader.start()
    leader.workerAdded(worker.instance)
    await zk.create(coordination.layout.job('meanwhile'), null, { acl: SOMEBODY_ELSE })
    const sound = await submit(coordination, 1)
    const ends = Promise.all([endOf(before), endOf(sound)])
    expect(await whileWorking(coordination, worker, ends)).toEqual(['NO_AUTH', [0]])
    expect(failures).toEqual([])
    await leader.close()
  })

  // The leader may have read the corrupt part before. Then the job succeeds.
  test.each(Object.entries(CORRUPTIONS))('%s, while the job runs', async (_what, [, corrupt]) => {
    await using coordination = await SimulatedCoordination.start()
    const { layout } = coordination
    const { zk } = await coordination.connect()
    const { leader, failures } = await electLeader(coordination)
    const worker = new ScriptedWorker('w')
    await worker.listen(coordination.simulated)
    await leader.start()
    leader.workerAdded(worker.instance)
    const corrupted = await submit(coordination, 2)
    await coordination.until(() => worker.assigned.length > 0, 'the first task')
    await corrupt({ zk, layout, jobId: corrupted.id })
    const sound = await submit(coordination, 1)
    const ends = Promise.all([endOf(corrupted), endOf(sound)])
    const [end, other] = await whileWorking(coordination, worker, ends)
    expect([[0, 1], 'CORRUPT_JOB', 'CORRUPT_SEGMENT', 'JOB_FAILED']).toContainEqual(end)
    expect(other).toEqual([0])
    expect(failures).toEqual([])
    await leader.close()
  })
})
