// Measures what a hub and its applications cost, beside BullMQ: `npm run bench -- hub`.

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { Choice, readArguments } from '../arguments.ts'
import { format, takeTurns } from '../cluster/turns.ts'
import { startRedis } from '../cluster/job-peers.ts'
import { bullMq } from '../queues/systems/bullmq.ts'
import { startHubProcess } from '../support/hub-process.ts'
import { measureGrowth } from './growth.ts'
import { measureSchedules } from './schedules.ts'

const { parts, rounds, workers, schedules } = readArguments('npm run bench -- hub', {
  parts: new Choice(['application', 'crowd', 'schedules', 'growth']),
  rounds: 7,
  workers: 1_000,
  schedules: 10_000,
})

/** The first round includes the time in which V8 compiles the hot code. */
const CROWD_ROUNDS = 3
const CROWD_TASKS = 20_000

const programOf = (name: string): string => fileURLToPath(new URL(`../../hub/${name}.mjs`, import.meta.url))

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
  const crowd = new TestProcess(process.execPath, [programOf('crowd'), hub.connectString, String(workers)])
  await using _ = { [Symbol.asyncDispose]: async () => void (await crowd.kill()) }
  await crowd.line(line => line === 'ready' || undefined)
  await using cluster = await connectCluster({ connect: hub.connectString })
  const run = async (length: number, holds: boolean): Promise<void> => {
    const queue = cluster.queue('crowd')
    await queue.addMany(Array.from({ length }, () => ({ task: 'run', input: { holds } })))
    await queue.drained({ timeoutMs: 120_000 })
  }
  const rates: string[] = []
  for (let round = 0; round < CROWD_ROUNDS; round++) {
    const addedAtMs = performance.now()
    await run(CROWD_TASKS, false)
    rates.push(format((1000 * CROWD_TASKS) / (performance.now() - addedAtMs)))
  }
  console.log(`\n${workers} workers end ${rates.join(', then ')} tasks per second`)
  console.log(`The hub's peak is ${peakMb()} MB`)
  const killedAtMs = performance.now()
  await hub.restart()
  await run(workers, true)
  console.log(
    `After its kill, each worker runs a task within ${format((performance.now() - killedAtMs) / 1000)} s, at ${peakMb()} MB`,
  )
}

if (parts.includes('application')) await compareApplications()
if (parts.includes('crowd')) await measureCrowd()
if (parts.includes('schedules')) await measureSchedules([10, 1_000, schedules])
if (parts.includes('growth')) await measureGrowth()
