import type { Endpoint } from '@conclave/core'
import { ApacheZooKeeper, EmbeddedServerProcess, eventually, findZooKeeper } from '@conclave/testing'
import { startBenchCluster } from '../../cluster/bench-cluster.ts'
import { THIS_BUILD, type Build } from '../../cluster/builds.ts'
import { JAVA_OPTIONS } from '../../server/contenders.ts'
import { SLOTS, WORKERS, type Deployment, type Pids, type System } from '../harness/system.ts'
import type { Stores } from './stores.ts'

export interface ConclaveDeployment extends Deployment {
  readonly server: { readonly endpoint: Endpoint; readonly dataDir: string }
  /** Kills the first leader with SIGKILL. Resolves when another node has won the election. */
  killLeader(): Promise<void>
}

export type Conclave = System<ConclaveDeployment>

type Server = EmbeddedServerProcess | ApacheZooKeeper

/** Returns Conclave on both engines. The nodes load the module `tasks`. */
export function conclaveWith(tasks: URL, stores?: Stores): Record<'embedded' | 'apache', Conclave> {
  const suffix = stores === undefined ? '' : `, ${stores.name}`
  return {
    embedded: {
      name: `Conclave, embedded server${suffix}`,
      kind: 'conclave',
      install() {},
      start: async execArgv => deploy(await EmbeddedServerProcess.start(), tasks, execArgv, stores),
    },
    apache: {
      name: `Conclave, Apache ZooKeeper${suffix}`,
      kind: 'conclave',
      install() {
        if (findZooKeeper() === undefined) throw new Error('Apache ZooKeeper is not installed')
      },
      start: async execArgv =>
        deploy(await ApacheZooKeeper.start({ javaOptions: JAVA_OPTIONS }), tasks, execArgv, stores),
    },
  }
}

export function clientOf(build: Build): URL {
  return new URL(`./conclave-client.js?build=${encodeURIComponent(build)}`, import.meta.url)
}

export function isConclave(system: System): system is Conclave {
  return system.kind === 'conclave'
}

async function deploy(
  server: Server,
  tasks: URL,
  execArgv: readonly string[],
  stores: Stores | undefined,
): Promise<ConclaveDeployment> {
  const options = {
    tasks: tasks.href,
    slots: SLOTS,
    threads: 1,
    execArgv,
    ...(stores && { store: stores.newUrl() }),
  }
  const bench = await startBenchCluster(server.connectString, options)
  const killed = new Set<number>()
  // After a kill, this waits for the node that the agent starts.
  const pids = (): Promise<Pids> =>
    eventually(
      async () => {
        const { leader, workers } = await bench.cluster.status()
        if (leader === null || workers.length !== WORKERS || killed.has(leader.pid)) return undefined
        return {
          server: [server.pid, ...(stores?.pids ?? [])],
          leader: [leader.pid],
          workers: workers.map(({ pid }) => pid),
        }
      },
      { what: 'a leader with all its workers' },
    )
  return {
    client: clientOf(THIS_BUILD),
    address: server.connectString,
    server,
    pids,
    async killLeader() {
      for await (const leader of bench.cluster.observeLeader()) {
        if (leader === null || killed.has(leader.pid)) continue
        if (killed.size > 0) return
        killed.add(leader.pid)
        process.kill(leader.pid, 'SIGKILL')
      }
    },
    async [Symbol.asyncDispose]() {
      await bench[Symbol.asyncDispose]()
      await server[Symbol.asyncDispose]()
    },
  }
}
