// Measures what a hub and its applications cost, beside BullMQ: `npm run bench -- hub`.

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { connectCluster } from 'conclave'
import { Choice, readArguments } from '../arguments.ts'
import { buildPreviousRelease, THIS_BUILD } from '../cluster/builds.ts'
import { format, takeTurns } from '../cluster/turns.ts'
import { startRedis } from '../cluster/job-peers.ts'
import { bullMq } from '../queues/systems/bullmq.ts'
import { startHubProcess } from '../support/hub-process.ts'
import { Crowd, programOf } from './crowd.ts'
import { CONNECTIONS, measureGrowth, TASK_LOADS } from './growth.ts'
import { measureHerd, measureHerdOfThreeHubs, type HerdSetup } from './herd.ts'
import { measureSchedules } from './schedules.ts'

const { parts, builds, crashes, rounds, workers, schedules } = readArguments('npm run bench -- hub', {
  parts: new Choice(['application', 'crowd', 'herd', 'three-hubs', 'schedules', 'growth', 'connections']),
  /** For the part `herd`. */
  builds: new Choice(['this', 'previous']),
  crashes: 1,
  rounds: 7,
  workers: 1_000,
  schedules: 10_000,
})

/** The first round includes the time in which V8 compiles the hot code. */
const CROWD_ROUNDS = 3
const CROWD_TASKS = 20_000

async function compareApplications(): Promise<void> {
  bullMq('', 'always').install()
  await using hub = await startHubProcess()
  await using redis = await startRedis('always')
  const figureOf = async (...args: string[]): Promise<number> =>
    Number((await promisify(execFile)(process.execPath, [programOf('application'), ...args])).stdout)
  const measure = (system: string, address: string) => async () => [
    await figureOf(system, address, 'add'),
    await figureOf(system, address, 'work'),
  ]
  const columns = ['ms until the first durable add', 'MB after 1,000 tasks']
  await takeTurns({ title: `A process with one queue, on Node.js ${process.version}`, columns, rounds }, [
    { name: 'Conclave, hub', measure: measure('conclave', hub.connectString) },
    { name: 'BullMQ', measure: measure('bullmq', String(redis.port)) },
  ])
}

async function measureCrowd(): Promise<void> {
  await using hub = await startHubProcess()
  const peakMb = (): string =>
    format((Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${hub.pid}/status`, 'utf8'))![1]) * 1024) / 1e6)
  await using crowd = new Crowd(hub.connectString, workers)
  await crowd.untilSaid('ready')
  await using cluster = await connectCluster({ connect: hub.connectString })
  const queue = cluster.queue('crowd')
  const rates: string[] = []
  for (let round = 0; round < CROWD_ROUNDS; round++) {
    const addedAtMs = performance.now()
    await queue.addMany(Array.from({ length: CROWD_TASKS }, () => ({ task: 'run', input: null })))
    await queue.drained({ timeoutMs: 120_000 })
    rates.push(format((1000 * CROWD_TASKS) / (performance.now() - addedAtMs)))
  }
  console.log(`\n${workers} workers end ${rates.join(', then ')} tasks per second`)
  console.log(`The hub's peak is ${peakMb()} MB`)
}

async function herdSetups(): Promise<HerdSetup[]> {
  const release = builds.some(name => name !== 'this') ? await buildPreviousRelease() : ''
  return builds.map(name => ({
    name,
    hub: name === 'previous' ? release : THIS_BUILD,
    workers: name === 'this' ? THIS_BUILD : release,
  }))
}

if (parts.includes('application')) await compareApplications()
if (parts.includes('crowd')) await measureCrowd()
if (parts.includes('herd')) await measureHerd(await herdSetups(), workers, crashes)
if (parts.includes('three-hubs')) await measureHerdOfThreeHubs()
if (parts.includes('schedules')) await measureSchedules([10, 1_000, schedules])
if (parts.includes('growth')) await measureGrowth(TASK_LOADS)
if (parts.includes('connections')) await measureGrowth([CONNECTIONS])
