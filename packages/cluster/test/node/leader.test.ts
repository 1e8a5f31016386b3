// @module-tag ci

import { describe, expect, test } from 'vitest'
import { DeposedError } from '../../src/base/znodes/apply-fenced.ts'
import { SELF_AFTER_MS } from '../../src/dispatch/assignment/suitability.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

async function listening(coordination: SimulatedCoordination, id: string): Promise<ScriptedWorker> {
  const worker = new ScriptedWorker(id)
  await worker.listen(coordination.simulated)
  return worker
}

test('leader - takes over the tasks that a worker holds, and hands out only the others', async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 2)
  const worker = await listening(coordination, 'w')
  worker.slots = 2
  worker.held = [{ jobId: job.id, items: [[0, 1]] }]
  const { leader, process } = await electLeader(coordination)
  // The job takes longer to load than the worker to link.
  process.delay(100)
  await coordination.passing(leader.start())
  leader.workerAdded(worker.instance)
  await coordination.advance(1_000)
  expect(worker.messages).toMatchObject([{ type: 'assign', items: [[1, 1]] }])
  await leader.close()
})

test('leader - assigns nothing until its own worker has reported its tasks', async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 2)
  const worker = await listening(coordination, 'w')
  const { leader, self, selfLinks } = await electLeader(coordination)
  self.held = [{ jobId: job.id, items: [[0, 1]] }]
  selfLinks.delay(100)
  await coordination.passing(leader.start())
  leader.workerAdded(worker.instance)
  await coordination.advance(1_000)
  expect(worker.assigned).toEqual([1])
  await leader.close()
})

describe('leader - with a rate limit', () => {
  const rateLimit = { max: 1, durationMs: 10_000 }

  test('waits for one period if an earlier leader may have started tasks of the job', async () => {
    await using coordination = await SimulatedCoordination.start()
    const earlier = await electLeader(coordination, 'earlier')
    const inherited = await submit(coordination, 1, { rateLimit })
    await earlier.lease.release()
    const worker = await listening(coordination, 'w')
    worker.slots = 2
    const { leader } = await electLeader(coordination)
    await leader.start()
    leader.workerAdded(worker.instance)
    const fresh = await submit(coordination, 1, { rateLimit })
    await coordination.advance(rateLimit.durationMs / 2)
    expect(worker.messages).toMatchObject([{ type: 'assign', jobId: fresh.id }])
    await coordination.advance(rateLimit.durationMs)
    expect(worker.messages.slice(1)).toMatchObject([{ type: 'assign', jobId: inherited.id }])
    await leader.close()
  })

  test('starts at once as the first leader of the cluster', async () => {
    await using coordination = await SimulatedCoordination.start()
    const { zk } = await coordination.connect()
    await zk.create(coordination.layout.election)
    await submit(coordination, 1, { rateLimit })
    const worker = await listening(coordination, 'w')
    const { leader } = await electLeader(coordination)
    await leader.start()
    leader.workerAdded(worker.instance)
    await coordination.advance(rateLimit.durationMs / 2)
    expect(worker.assigned).toEqual([0])
    await leader.close()
  })
})

test('leader - releases a result only after it is durable', async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 1)
  const worker = await listening(coordination, 'w')
  const { leader, process } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  await coordination.until(() => worker.assigned.length === 1, 'the assignment')
  process.hold('out')
  worker.finish(job.id, 0)
  await coordination.advance(1_000)
  expect(worker.messages.length).toBe(1)
  process.heal()
  await coordination.until(() => worker.messages.length === 2, 'the confirmation')
  expect(worker.messages[1]).toEqual({ type: 'release', jobId: job.id, indexes: [0] })
  expect((await job.record()).state).toBe('finished')
  await leader.close()
})

test('leader - records a task before its own node begins it', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const job = await submit(coordination, 1)
  const { leader, self, process } = await electLeader(coordination)
  const other = await coordination.connect()
  await leader.start()
  // The registry forgets the leader a little later.
  leader.workerAdded(self.instance)
  leader.workerRemoved(self.id)
  process.hold('out')
  await coordination.advance(2 * SELF_AFTER_MS)
  expect(self.assigned).toEqual([])
  process.heal()
  await coordination.until(() => self.assigned.length === 1, 'the assignment')
  const { data } = await other.zk.getData(layout.begun(job.id))
  expect(JSON.parse(String(data))).toMatchObject({ workerId: 'self', items: [[0, 1]] })
  await leader.close()
})

test('leader - resigns when a write is refused because it was deposed', async () => {
  await using coordination = await SimulatedCoordination.start()
  const job = await submit(coordination, 1)
  const worker = await listening(coordination, 'w')
  const { leader, lease, zk, failures } = await electLeader(coordination)
  await leader.start()
  leader.workerAdded(worker.instance)
  await coordination.until(() => worker.assigned.length === 1, 'the assignment')
  await zk.delete(lease.path)
  worker.finish(job.id, 0)
  await coordination.advance(100)
  expect(failures).toEqual([expect.any(DeposedError)])
  expect((await job.record()).state).toBe('submitted')
})

test('leader - sends nothing and opens no links after close', async () => {
  await using coordination = await SimulatedCoordination.start()
  const worker = await listening(coordination, 'w')
  const { leader, self, process } = await electLeader(coordination)
  process.delay(100)
  const started = leader.start()
  leader.workerAdded(worker.instance)
  await coordination.until(() => worker.link !== undefined, 'the link')
  await leader.close()
  await coordination.passing(started)
  await submit(coordination, 1)
  await coordination.advance(3 * SELF_AFTER_MS)
  expect([worker.messages, self.messages]).toEqual([[], []])
  expect(self.link).toBeUndefined()
  expect(coordination.simulated.network.connections.size).toBe(3)
})
