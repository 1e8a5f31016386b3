import { connectCluster, type Cluster } from '@conclave/cluster'
import { eventually, fourLetterWord } from '@conclave/testing'
import { format } from '../../cluster/turns.ts'
import { residentBytes } from '../../server/process-figures.ts'
import { cpuPerTask, printLine } from '../harness/report.ts'
import { Stage, type Settings } from '../harness/stage.ts'
import type { Conclave, ConclaveDeployment } from '../systems/conclave.ts'

const RETENTION_MS = 30 * 86_400_000
const ROUNDS = 10
const PRODUCERS = 4
/** The tasks of one producer between two waits for an empty queue. So no backlog moves to the store. */
const BURST = 5_000
/** The look-ups are about the tasks of this process, which adds one beside each burst. */
const MAX_LOOK_UPS = 200

interface Sample {
  readonly id: string
  readonly result: number
}

/** Runs tasks whose outcomes stay for 30 days. Then finds some of them by their ids, under two leaders. */
export async function measureOutcomes(system: Conclave, settings: Settings, count: number): Promise<void> {
  await using stage = await Stage.start(system, settings, PRODUCERS)
  const { deployment } = stage
  await using cluster = await connectCluster({ connect: deployment.address, cluster: 'bench' })
  const queue = cluster.queue('bench')
  await queue.configure({ retentionMs: RETENTION_MS })
  console.log(`\n${format(count)} outcomes: ${system.name}`)
  printLine('After so many outcomes', ['per second', 'leader, µs', 'leader, MB', 'znodes, MB'])

  const samples: Sample[] = []
  const bursts = Math.ceil(count / ROUNDS / PRODUCERS / BURST)
  const burst = Math.ceil(count / ROUNDS / PRODUCERS / bursts)
  const perRound = bursts * PRODUCERS * burst
  for (let round = 1; round <= ROUNDS; round++) {
    const run = await stage.measure(async () => {
      for (let left = bursts; left > 0; left--) {
        const result = samples.length
        const adds = stage.producers.map(each => each.call('addInBulk', { task: 'deliver', count: burst }))
        const [{ id }] = await Promise.all([queue.add('deliver', { id: result }), ...adds])
        samples.push({ id, result })
        await queue.drained()
      }
    })
    printLine(format(round * perRound), [
      perRound / run.seconds,
      cpuPerTask([run], perRound)[1]!,
      residentBytes((await deployment.pids()).leader[0]!) / 1e6,
      (await znodeBytes(deployment)) / 1e6,
    ])
  }
  const kept = await queue.count({ state: 'succeeded' })
  if (kept < count) throw new Error(`The queue has kept only ${format(kept)} outcomes`)

  const step = Math.ceil(samples.length / MAX_LOOK_UPS)
  const chosen = samples.filter((_, at) => at % step === 0)
  printLine('Finding an outcome by its id, ms', ['first', 'median', 'slowest'])
  await printLookUps('the first leader', cluster, chosen)
  await deployment.killLeader()
  await deployment.pids()
  await eventually(() => queue.stats(), { what: 'the next leader' })
  await printLookUps('the next leader', cluster, chosen)
}

async function printLookUps(name: string, cluster: Cluster, samples: readonly Sample[]): Promise<void> {
  const times: number[] = []
  // Neighbours share an object, so they must not follow each other.
  for (const { id, result } of samples.toSorted((a, b) => (a.result % 17) - (b.result % 17))) {
    const startMs = performance.now()
    const found: unknown = await cluster.task(id).result()
    times.push(performance.now() - startMs)
    if (found !== result) throw new Error(`Task ${id} has the result ${String(found)} instead of ${result}`)
  }
  const sorted = times.toSorted((a, b) => a - b)
  printLine(name, [times[0]!, sorted[sorted.length >> 1]!, sorted.at(-1)!])
}

async function znodeBytes({ server }: ConclaveDeployment): Promise<number> {
  const figures = await fourLetterWord(server.endpoint, 'mntr')
  return Number(/^zk_approximate_data_size\s+(\d+)/m.exec(figures)![1])
}
