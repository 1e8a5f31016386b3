// @module-tag ci

import { LeaderElection } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { decodeRows } from '../../src/jobs/failed-attempts.ts'
import { interruptionOf } from '../../src/base/tasks/task-abort.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

async function start(coordination: SimulatedCoordination) {
  const worker = new ScriptedWorker('w')
  await worker.listen(coordination.simulated)
  /** `lostReplies` is the number of the leader's next transactions whose reply is lost. */
  const faults = { lostReplies: 0 }
  const client = await coordination.connect({
    onReply: ({ operation }) => (operation === 'multi' && faults.lostReplies-- > 0 ? 'cut' : 'pass'),
  })
  const elected = await electLeader(coordination, 'first', { client })
  await elected.leader.start()
  elected.leader.workerAdded(worker.instance)
  await coordination.advance(100)
  return { ...elected, worker, faults }
}

function failAttempt(worker: ScriptedWorker, jobId: string, attempt: number): void {
  const error = JSON.stringify({ name: 'Error', message: 'no' })
  worker.link!.send({ type: 'results', jobId, items: [[0, attempt, 'failed', 1]] }, [error])
}

function attemptsOf({ messages }: ScriptedWorker): { attempt: number; token: bigint }[] {
  return messages.flatMap(message =>
    message.type === 'assign'
      ? message.items.map(([, attempt]) => ({ attempt, token: BigInt(message.fencingToken ?? 0) }))
      : [],
  )
}

test.each([
  ['fails', 'late'],
  ['fails', 'lost'],
  ['is cancelled', 'late'],
  ['is cancelled', 'lost'],
])(
  'leader - runs a job that %s and is retried at once, although the reply to its end is %s',
  async (end, reply) => {
    await using coordination = await SimulatedCoordination.start()
    const { leader, worker, process, faults, failures } = await start(coordination)
    const job = await submit(coordination, 1)
    await coordination.until(() => worker.assigned.length === 1, 'the assignment')
    process.delay(300)
    faults.lostReplies = reply === 'lost' ? 1 : 0
    if (end === 'fails') worker.fail(job.id, 0)
    else await job.cancel()
    await coordination.until(async () => (await job.record()).end !== undefined, 'the end')
    await job.retry()
    await coordination.advance(10_000)
    expect(worker.assigned).toEqual([0, 0])
    worker.finish(job.id, 0)
    await coordination.advance(5_000)
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 1, failed: 0 } })
    expect(failures).toEqual([])
    await leader.close()
  },
)

test.each([50, 150, 250, 350])(
  'leader - goes on when a job is removed %i ms after an attempt has failed',
  async afterMs => {
    await using coordination = await SimulatedCoordination.start()
    const { leader, worker, process, failures, zk } = await start(coordination)
    const job = await submit(coordination, 1)
    await coordination.until(() => worker.assigned.length === 1, 'the assignment')
    process.delay(100)
    failAttempt(worker, job.id, 1)
    await coordination.advance(afterMs)
    await job.remove()
    await coordination.advance(2_000)
    expect(leader.report().jobs).toEqual([])
    const next = await submit(coordination, 1)
    await coordination.advance(2_000)
    worker.finish(next.id, 0)
    await coordination.advance(2_000)
    expect((await next.record()).state).toBe('finished')
    expect((await coordination.passing(zk.getChildren(coordination.layout.jobs))).children).toEqual([next.id])
    expect(failures).toEqual([])
    await leader.close()
  },
)

test('leader - counts each failed attempt once and raises the token, although the replies are lost', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { leader, worker, faults, failures, lease } = await start(coordination)
  const job = await submit(coordination, 1, { attempts: 3 })
  for (const attempt of [1, 2, 3]) {
    await coordination.until(() => worker.assigned.length === attempt, 'the assignment')
    faults.lostReplies = 1
    failAttempt(worker, job.id, attempt)
  }
  await coordination.advance(5_000)
  expect((await job.record()).end).toMatchObject({ succeeded: 0, failed: 1 })
  const [first, second, third] = attemptsOf(worker)
  expect(attemptsOf(worker).map(({ attempt }) => attempt)).toEqual([1, 2, 3])
  expect(second!.token).toBeGreaterThan(first!.token || lease.fencingToken)
  expect(third!.token).toBeGreaterThan(second!.token)
  expect(failures).toEqual([])
  await leader.close()
})

test('leader - raises the token after an interrupted attempt, which does not count', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { leader, worker, lease } = await start(coordination)
  const job = await submit(coordination, 1, { attempts: 2 })
  await coordination.until(() => worker.assigned.length === 1, 'the assignment')
  const { end, json } = interruptionOf('leaving')
  worker.link!.send({ type: 'results', jobId: job.id, items: [[0, 1, end, 1]] }, [json])
  await coordination.until(() => worker.assigned.length === 2, 'the next assignment')
  const [, second] = attemptsOf(worker)
  expect(second!.attempt).toBe(1)
  expect(second!.token).toBeGreaterThan(lease.fencingToken)
  await leader.close()
})

test('leader - keeps the rest of a delay and of a backoff, long after it became a candidate', async () => {
  await using coordination = await SimulatedCoordination.start()
  const first = await start(coordination)
  const { worker } = first
  const client = await coordination.connect()
  const campaign = new LeaderElection(client.zk, coordination.layout.election).campaign()
  await coordination.advance(60_000)
  const delayed = await submit(coordination, 1, { delayMs: 100_000 })
  // The backoff ends after 100 to 200 seconds.
  const failing = await submit(coordination, 1, { backoff: { delayMs: 200_000 } })
  await coordination.advance(100)
  failAttempt(worker, failing.id, 1)
  await coordination.advance(90_000)
  const path = coordination.layout.attempts(failing.id, 0)
  const [, , waitMs] = decodeRows((await client.zk.getData(path)).data, path)[0]!
  await first.leader.close()
  await first.lease.release()
  worker.messages.length = 0
  const { leader } = await electLeader(coordination, 'second', { client, campaign })
  await leader.start()
  leader.workerAdded(worker.instance)
  const assigned = (): string[] =>
    worker.messages.flatMap(each => (each.type === 'assign' ? [each.jobId] : []))
  await coordination.advance(8_000)
  expect(assigned()).toEqual([])
  await coordination.advance(3_000)
  expect(assigned()).toContain(delayed.id)
  worker.finish(delayed.id, 0)
  await coordination.advance(waitMs - 102_500)
  expect(assigned()).toEqual([delayed.id])
  await coordination.advance(3_000)
  expect(attemptsOf(worker).map(({ attempt }) => attempt)).toEqual([1, 2])
  await leader.close()
})
