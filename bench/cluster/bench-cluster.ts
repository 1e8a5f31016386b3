import { fileURLToPath } from 'node:url'
import { connectCluster, startAgent, type Cluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import type * as tasks from './tasks.js'

export const WORKERS = 2

export interface BenchCluster extends AsyncDisposable {
  readonly cluster: Cluster<typeof tasks>
}

/** Starts a leader and its workers, each in its own process. This process is their agent. */
export async function startBenchCluster(connect: string): Promise<BenchCluster> {
  const program = fileURLToPath(new URL('./node.js', import.meta.url))
  const agent = await startAgent({ connect, cluster: 'bench', nodes: WORKERS + 1, program, args: [connect] })
  const cluster = await connectCluster<typeof tasks>({ connect, cluster: 'bench' })
  await eventually(async () => (await cluster.status()).workers.length === WORKERS)
  return {
    cluster,
    async [Symbol.asyncDispose]() {
      await cluster.close()
      await agent.close()
    },
  }
}
