// @module-tag ci

import { expect, test } from 'vitest'
import { ConnectedCluster } from '../../src/connect/connected-cluster.ts'
import { HandlerWorkers } from '../../src/node/handlers/handler-workers.ts'
import { startNode } from '../../src/node/node.ts'
import { resolveConnection } from '../../src/connect/options.ts'
import { Budget } from '../../src/jobs/budget.ts'
import type { JobRecord } from '../../src/jobs/job-record.ts'
import { readUsage } from '../../src/jobs/usage.ts'
import { electLeader, submit } from '../support/elected-leader.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'
import { jobRecord, storeJob } from '../support/stored-jobs.ts'
import { agentRecord } from '../support/agent-records.ts'

const MIB = 1024 * 1024
const DAY_MS = 86_400_000

const finished = (inputBytes: number): JobRecord =>
  jobRecord({ state: 'finished', inputBytes, retentionMs: DAY_MS })

/** Counts the bytes that arrive on all later connections. */
function countBytes({ simulated: { network } }: SimulatedCoordination): { bytes: number } {
  const counter = { bytes: 0 }
  const connect = network.connect.bind(network)
  network.connect = endpoint => {
    const connection = connect(endpoint)
    const start = connection.start.bind(connection)
    connection.start = handler =>
      start({
        onConnect: () => handler.onConnect?.(),
        onClose: error => handler.onClose(error),
        onData: bytes => {
          counter.bytes += bytes.length
          handler.onData(bytes)
        },
      })
    return connection
  }
  return counter
}

/** The traffic of the leader and of a new submitter for one job, from its submission to its removal. */
async function costOfJob(othersOfEachKind: number): Promise<{ requests: number; bytes: number }> {
  await using coordination = await SimulatedCoordination.start()
  const { layout, simulated } = coordination
  const submitter = await coordination.connect()
  // A cluster's first job also creates the folder of the roster.
  await storeJob(submitter.zk, layout, 'first', finished(10))
  for (let i = 0; i < othersOfEachKind; i++) {
    await storeJob(submitter.zk, layout, `finished-${i}`, finished(10))
    await submit(coordination, 1, { submitter, delayMs: DAY_MS })
    await (await submit(coordination, 1, { submitter })).pause()
  }
  const counter = countBytes(coordination)
  let requests = 0
  const onRequest = ({ operation }: { operation: string }): 'pass' => {
    if (operation !== 'ping') requests++
    return 'pass'
  }
  const worker = new ScriptedWorker('w')
  await worker.listen(simulated)
  const { leader } = await electLeader(coordination, 'self', {
    client: await coordination.connect({ onRequest }),
  })
  await leader.start()
  leader.workerAdded(worker.instance)
  const { zk, process } = await coordination.connect({ onRequest })
  const options = resolveConnection({
    connect: 'zk:2181',
    cluster: layout.cluster,
    platform: process.platform,
  })
  await using cluster = new ConnectedCluster(
    zk,
    options,
    new HandlerWorkers(options, startNode),
    async () => {},
  )
  await coordination.advance(500)
  requests = counter.bytes = 0
  const job = await cluster.submit('work', [1])
  await coordination.advance(100)
  worker.finish(job.id, 0)
  await coordination.advance(100)
  expect((await job.record()).state).toBe('finished')
  await job.remove()
  await coordination.advance(100)
  const cost = { requests, bytes: counter.bytes }
  await leader.close()
  return cost
}

test('a job causes the same requests and bytes beside finished, delayed and paused jobs', async () => {
  const alone = await costOfJob(0)
  expect(Math.min(alone.requests, alone.bytes)).toBeGreaterThan(10)
  const crowded = await costOfJob(30)
  expect(crowded.requests).toBe(alone.requests)
  // Numbers in the messages can have more digits. One listing would add over 3,000 bytes.
  expect(crowded.bytes).toBeLessThan(alone.bytes + 20)
})

test('delayed and paused jobs do not enlarge the fleet', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const agent = agentRecord({ host: 'h', capacity: 8, nodes: ['self'] })
  await zk.ensurePath(layout.agents)
  await zk.create(`${layout.agents}/a`, JSON.stringify(agent))
  await zk.create(layout.fleet, JSON.stringify({ target: { min: 1, max: 8 }, drained: [] }))
  await submit(coordination, 100, { delayMs: DAY_MS })
  const paused = await submit(coordination, 100)
  await paused.pause()
  const { leader } = await electLeader(coordination)
  await leader.start()
  const planned = async (): Promise<number> =>
    JSON.parse(String((await zk.getData(layout.plan)).data)).agents.a
  await coordination.advance(20_000)
  expect(await planned()).toBe(1)
  await paused.resume()
  await coordination.advance(20_000)
  expect(await planned()).toBeGreaterThan(1)
  await leader.close()
})

test('usage - follows the jobs, and counts only during the term of its leader', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const usage = async (): Promise<number | undefined> => {
    await coordination.advance(100)
    return readUsage(zk, layout)
  }
  await storeJob(zk, layout, 'a', finished(3 * MIB))
  expect(await usage()).toBeUndefined()
  const { leader, lease } = await electLeader(coordination)
  await leader.start()
  expect(await usage()).toBe(3 * MIB)
  await storeJob(zk, layout, 'b', finished(MIB / 2))
  expect(await usage()).toBe(3 * MIB)
  await storeJob(zk, layout, 'c', finished(MIB / 2))
  expect(await usage()).toBe(4 * MIB)
  await zk.deleteRecursive(layout.job('a'))
  expect(await usage()).toBe(MIB)
  await leader.close()
  // A stand-in takes the office with this write. It may be of a release that publishes no usage.
  await zk.setData(lease.path, null)
  expect(await usage()).toBeUndefined()
  await lease.release()
  expect(await usage()).toBeUndefined()
})

test.each([
  ['small jobs that the leader has not published', MIB / 2, MIB / 4],
  ['its own large job that the leader has not seen', 60 * MIB, 50 * MIB],
])('budget - waits because of %s', async (_, jobBytes, budgetBytes) => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const { leader, process } = await electLeader(coordination)
  await leader.start()
  await coordination.advance(100)
  process.delay(500)
  const budget = new Budget(zk, layout)
  await storeJob(zk, layout, 'a', finished(jobBytes))
  if (jobBytes > MIB) budget.onSubmitted(jobBytes)
  expect(await readUsage(zk, layout)).toBe(0)
  let hasRoom = false
  const waiting = budget.awaitRoom(budgetBytes).then(() => (hasRoom = true))
  await coordination.advance(200)
  expect(hasRoom).toBe(false)
  await zk.deleteRecursive(layout.job('a'))
  await coordination.passing(waiting)
  await leader.close()
})
