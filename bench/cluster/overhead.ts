// Measures the CPU time that the cluster adds to tasks that compute: `npm run bench:overhead`. Each task reports its own CPU
// time. All other CPU time of the server, the nodes and the submitter is overhead. Both figures come from the same seconds, so
// a machine that changes its speed affects them alike. Needs Linux.

import { EmbeddedServerProcess } from '@conclave/testing'
import { readArguments } from '../arguments.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { startBenchCluster, WORKERS } from './bench-cluster.ts'

const { durations, seconds } = readArguments('npm run bench:overhead --', {
  /** The CPU time of one task, in milliseconds. */
  durations: [10, 25, 100, 1_000],
  /** The length of each job. */
  seconds: 10,
})

await using server = await EmbeddedServerProcess.start()
await using bench = await startBenchCluster(server.connectString)

// V8 compiles the code during the first job.
await overheadOf(durations[0]!)
for (const taskMs of durations)
  console.log(
    `tasks of ${taskMs} ms: the cluster adds ${(100 * (await overheadOf(taskMs))).toFixed(1)} % CPU time`,
  )

async function overheadOf(taskMs: number): Promise<number> {
  const inputs = new Array<number>(Math.ceil((seconds * 1_000 * WORKERS) / taskMs)).fill(taskMs)
  const secondsBefore = cpuSecondsOfTree()
  const job = await bench.cluster.submit('computes', inputs)
  let tasksMs = 0
  for await (const { value } of job.results()) tasksMs += value
  return ((cpuSecondsOfTree() - secondsBefore) * 1_000) / tasksMs - 1
}
