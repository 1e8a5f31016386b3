// Gives a hub the usual number of something, and ten times as many. No cost should grow faster than its job.

import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { TestProcess } from '@conclave/testing'
import { connectCluster, type Cluster, type TaskContext } from 'conclave'
import { format } from '../cluster/turns.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { residentBytes } from '../server/process-figures.ts'
import { startHubProcess, type HubProcess } from '../support/hub-process.ts'

const DAY_MS = 86_400_000
const TASKS_PER_ADD = 10_000
const LONE_TASKS = 1_000
const IDLE_SECONDS = 5
const IDLERS_PER_PROCESS = 1_000

interface Scene {
  readonly hub: HubProcess
  readonly cluster: Cluster
  /** The processes to end afterwards. */
  readonly children: TestProcess[]
}

interface Load {
  readonly name: string
  readonly usual: number
  build(scene: Scene, count: number): Promise<void>
}

export const TASK_LOADS: readonly Load[] = [
  {
    name: 'delayed tasks',
    usual: 100_000,
    build: ({ cluster }, count) => addAll(cluster, count, { task: 'run', delayMs: DAY_MS }),
  },
  {
    name: 'parked flows',
    usual: 20_000,
    async build({ cluster }, count) {
      await addAll(cluster, count, { task: 'nap' })
      while ((await cluster.queue('work').stats()).parked < count) await sleep(200)
    },
  },
]

export const CONNECTIONS: Load = {
  name: 'connections',
  usual: 500,
  async build({ hub, children }, count) {
    const program = fileURLToPath(new URL('../../hub/idlers.mjs', import.meta.url))
    for (let left = count; left > 0; left -= IDLERS_PER_PROCESS) {
      const share = String(Math.min(left, IDLERS_PER_PROCESS))
      children.push(new TestProcess(process.execPath, [program, hub.connectString, share]))
      await children.at(-1)!.line(line => line === 'ready' || undefined)
    }
  },
}

async function addAll(
  cluster: Cluster,
  count: number,
  task: { task: string; delayMs?: number },
): Promise<void> {
  for (let left = count; left > 0; left -= TASKS_PER_ADD)
    await cluster
      .queue('work')
      .addMany(new Array(Math.min(left, TASKS_PER_ADD)).fill({ ...task, input: null }))
}

async function measure({ name, build }: Load, count: number): Promise<void> {
  await using hub = await startHubProcess()
  await using cluster = await connectCluster({ connect: hub.connectString })
  const children: TestProcess[] = []
  await using _ = {
    [Symbol.asyncDispose]: async () => void (await Promise.all(children.map(each => each.kill()))),
  }
  const queue = cluster.queue('work')
  const nap = (_input: unknown, context: TaskContext): Promise<void> => context.sleep('a day', DAY_MS)
  await queue.work({ run: () => {}, nap }, { concurrency: 500 })
  const cpuMsOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = cpuSecondsOfTree([hub.pid])
    await work()
    return 1000 * (cpuSecondsOfTree([hub.pid]) - before)
  }
  const runLoneTasks = async (): Promise<void> => {
    for (let i = 0; i < LONE_TASKS; i++) await (await queue.add('run', null)).result()
  }
  await runLoneTasks()
  const eachMs = (await cpuMsOf(() => build({ hub, cluster, children }, count))) / count
  const taskMs = (await cpuMsOf(runLoneTasks)) / LONE_TASKS
  const idleMs = (await cpuMsOf(() => sleep(1000 * IDLE_SECONDS))) / IDLE_SECONDS
  const megabytes = residentBytes(hub.pid) / 1e6
  const killedAtMs = performance.now()
  await hub.restart()
  await (await queue.add('run', null)).result()
  const restart = (performance.now() - killedAtMs) / 1000
  console.log([name, ...[count, 1000 * eachMs, taskMs, idleMs, megabytes, restart].map(format)].join(' | '))
}

export async function measureGrowth(loads: readonly Load[]): Promise<void> {
  console.log(
    '\nload | number | µs of CPU to add one | ms of CPU for a lone task | idle ms per s | MB | s until a task after a restart',
  )
  for (const load of loads) for (const factor of [1, 10]) await measure(load, factor * load.usual)
}
