// One node of the benchmark's cluster. The first argument is the connect string. The second is `alone` for a node without
// witnesses, or `BenchClusterOptions` as JSON.
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import type { BenchClusterOptions } from './bench-cluster.ts'
import { importFrom, THIS_BUILD } from './builds.ts'

const isAlone = process.argv[3] === 'alone'
if (isAlone) {
  // Nodes with different host names do not testify about each other.
  os.hostname = () => `host-${process.pid}`
  syncBuiltinESMExports()
}

// Node.js writes no profile when a signal ends the process.
if (process.execArgv.includes('--cpu-prof')) process.once('SIGTERM', () => process.exit())

const options = JSON.parse(process.argv[3]?.startsWith('{') ? process.argv[3] : '{}') as BenchClusterOptions
const { build = THIS_BUILD, slots = 1, threads, tasks = './tasks.js', store } = options
// Only the whole package knows S3.
const { joinCluster } = store === undefined ? await importFrom(build, 'cluster') : await import('conclave')
await joinCluster({
  // The figures are those of a leader that only leads.
  workWhileLeading: false,
  connect: process.argv[2]!,
  cluster: 'bench',
  tasks: new URL(tasks, import.meta.url),
  slots,
  threads,
  ...(store === undefined ? {} : { store }),
  // The benchmark waits for the end of each dead node's session.
  sessionTimeoutMs: isAlone ? 4_000 : undefined,
})
