// Measures how many tasks per second pass through the whole path: submission, the leader, a worker's thread, the write of the
// result, and the submitter. The server, the leader and two workers have their own processes. BullMQ and Dask do the same
// with two workers each. All take turns.
//
//     npm run bench:cluster

import type { Cluster } from '@conclave/cluster'
import { ApacheZooKeeper, EmbeddedServerProcess, findZooKeeper } from '@conclave/testing'
import { readArguments } from '../arguments.ts'
import { startBenchCluster, WORKERS } from './bench-cluster.ts'
import { hasJobPeers, measureBullMq, measureDask } from './job-peers.ts'
import type * as tasks from './tasks.js'

// A job must take some seconds. A cluster that has waited for its turn runs at half its speed for the first 50,000 tasks.
const { tasks: taskCount, rounds } = readArguments('npm run bench:cluster --', { tasks: 500_000, rounds: 5 })
/** The others need much longer for a task. */
const FEWER = Math.ceil(taskCount / 100)

interface Contender {
  readonly name: string
  /** Returns the tasks per second of one round. */
  measure(): Promise<number>
}

/** What to close at the end, the last one first. */
const open: AsyncDisposable[] = []
const contenders: Contender[] = [await conclaveOn('embedded server', await EmbeddedServerProcess.start())]
if (findZooKeeper() !== undefined)
  contenders.push(await conclaveOn('Apache ZooKeeper', await ApacheZooKeeper.start()))
if (hasJobPeers()) {
  contenders.push({ name: 'BullMQ on Redis', measure: () => measureBullMq(FEWER) })
  contenders.push({ name: 'Dask', measure: () => measureDask(FEWER) })
} else {
  console.log("Without BullMQ and Dask: 'npm run bench:cluster:peers' installs them.")
}

const rates = new Map(contenders.map(({ name }) => [name, [] as number[]]))
for (let round = 0; round < rounds; round++)
  for (const { name, measure } of contenders) rates.get(name)!.push(await measure())
console.log(`No-op tasks per second with ${WORKERS} workers: the median of ${rounds} rounds, and the range`)
for (const [name, all] of rates) {
  const sorted = all.toSorted((a, b) => a - b).map(rate => Math.round(rate).toLocaleString('en-GB'))
  console.log(`${name.padEnd(24)}${sorted[rounds >> 1]!.padStart(10)}   ${sorted[0]} to ${sorted.at(-1)}`)
}
for (const each of open.toReversed()) await each[Symbol.asyncDispose]()

/** Starts a cluster on this server. */
async function conclaveOn(
  engine: string,
  server: AsyncDisposable & { readonly connectString: string },
): Promise<Contender> {
  open.push(server)
  const bench = await startBenchCluster(server.connectString)
  open.push(bench)
  return { name: `Conclave, ${engine}`, measure: () => run(bench.cluster) }
}

async function run(cluster: Cluster<typeof tasks>): Promise<number> {
  const startedAtMs = performance.now()
  const job = await cluster.submit('nothing', new Array<never>(taskCount).fill(null as never))
  let count = 0
  for await (const _result of job.results()) count++
  const seconds = (performance.now() - startedAtMs) / 1000
  if (count !== taskCount) throw new Error(`${count} results for ${taskCount} tasks`)
  await job.remove()
  return taskCount / seconds
}
