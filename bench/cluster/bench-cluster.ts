import { fileURLToPath } from 'node:url'
import type { Cluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { importFrom, THIS_BUILD, type Build } from './builds.ts'
import type * as tasks from './tasks.js'

export const WORKERS = 2

export interface BenchCluster extends AsyncDisposable {
  readonly cluster: Cluster<typeof tasks>
}

export interface BenchClusterOptions {
  readonly build?: Build
  readonly workers?: number
  readonly slots?: number
  readonly threads?: number
  /** The URL of the module with the tasks. Default: `tasks.js` in this folder. */
  readonly tasks?: string
  /** The URL of the cluster's store. Default none. */
  readonly store?: string
  /** Options of Node.js for the nodes. */
  readonly execArgv?: readonly string[]
}

/** Starts a leader and its workers, each in its own process. This process is their agent. */
export async function startBenchCluster(
  connect: string,
  options: BenchClusterOptions = {},
): Promise<BenchCluster> {
  const { build = THIS_BUILD, workers = WORKERS, execArgv } = options
  const { connectCluster, startAgent } = await importFrom(build, 'cluster')
  const program = fileURLToPath(new URL('./node.js', import.meta.url))
  const args = [connect, JSON.stringify(options)]
  const agent = await startAgent({ connect, cluster: 'bench', nodes: workers + 1, program, args, execArgv })
  const cluster = await connectCluster<typeof tasks>({ connect, cluster: 'bench' })
  await eventually(async () => (await cluster.status()).workers.length === workers)
  return {
    cluster,
    async [Symbol.asyncDispose]() {
      await cluster.close()
      await agent.close()
    },
  }
}

/** Starts a cluster on an embedded server of the same build. */
export async function startWithServer(
  options: BenchClusterOptions = {},
): Promise<BenchCluster & { readonly connect: string }> {
  const { EmbeddedServerProcess } = await importFrom(options.build ?? THIS_BUILD, 'testing')
  const server = await EmbeddedServerProcess.start()
  const bench = await startBenchCluster(server.connectString, options)
  return {
    cluster: bench.cluster,
    connect: server.connectString,
    async [Symbol.asyncDispose]() {
      await bench[Symbol.asyncDispose]()
      await server[Symbol.asyncDispose]()
    },
  }
}
