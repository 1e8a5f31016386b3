import { nodeClock, sleep } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { fillDiskOf } from '../../support/full-disk.ts'
import { HOSTS, type ClusterOnHosts } from './cluster-on-hosts.ts'

/** Some faults end before the session timeout, and some after it. */
const MAX_DURATION_MS = 10_000
const MAX_PAUSE_MS = 4_000

/** Where a fault happens. */
interface Scene {
  readonly cluster: ClusterOnHosts
  readonly leader: ClusterOnHosts['leader']
  /** A random host. */
  readonly host: number
  /** A random host without the leader. */
  readonly other: number
}

/** Begins a fault. Returns what ends it, if it does not end by itself. */
type Fault = (scene: Scene) => (() => void) | void

const FAULTS: Readonly<Record<string, Fault>> = {
  'disconnect the leader': ({ cluster, leader }) => disconnect(cluster, leader.host),
  'disconnect a host': ({ cluster, host }) => disconnect(cluster, host),
  'lose packets from the leader': ({ cluster, leader, other }) => losePackets(cluster, leader.host, other),
  'lose packets to the leader': ({ cluster, leader, other }) => losePackets(cluster, other, leader.host),
  'kill the leader': ({ leader }) => send('SIGKILL', leader.pid),
  'kill all nodes of a host': ({ cluster, host }) => send('SIGKILL', ...cluster.nodesOn(host)),
  'kill an agent': ({ cluster, host }) => send('SIGKILL', cluster.agentOn(host).pid),
  'kill a server': ({ cluster, host }) => {
    send('SIGKILL', cluster.serverNear(host).pid)
    return () => cluster.startServer(host)
  },
  // Apache's server would exit. `test/cluster/node/faults` has that case.
  'fill the disk of the embedded server': ({ cluster }) =>
    cluster.serverNear(0) === cluster.serverNear(1) ? fillDiskOf(cluster.serverNear(0).pid) : undefined,
  'freeze the leader': ({ leader }) => freeze(leader.pid),
  'freeze an agent': ({ cluster, host }) => freeze(cluster.agentOn(host).pid),
  'freeze a server': ({ cluster, host }) => freeze(cluster.serverNear(host).pid),
}

function disconnect({ hosts }: ClusterOnHosts, host: number): () => void {
  hosts.disconnect(host)
  return () => hosts.connect(host)
}

function losePackets({ hosts }: ClusterOnHosts, from: number, to: number): () => void {
  hosts.losePackets(from, to)
  return () => hosts.deliverPackets(from)
}

function freeze(pid: number): () => void {
  send('SIGSTOP', pid)
  return () => send('SIGCONT', pid)
}

function send(signal: NodeJS.Signals, ...pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal)
    } catch (error) {
      // Another fault has ended the process.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}

export interface DisturbanceOptions {
  /** Determines the order of the faults, their hosts and their times. */
  readonly seed: number
  /** How many faults happen, each of another kind. Default: all. */
  readonly count?: number | undefined
  /** Gets a line when a fault begins or ends. */
  readonly tell: (line: string) => void
}

/** Lets each fault happen once. Several can last at one time. Resolves when all are over. */
export async function disturbHosts(cluster: ClusterOnHosts, options: DisturbanceOptions): Promise<void> {
  const { seed, count = Infinity, tell } = options
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.float() * limit)
  const left = Object.entries(FAULTS)
  const ends: Promise<void>[] = []
  for (let number = 1; number <= count && left.length > 0; number++) {
    const [name, begin] = left.splice(below(left.length), 1)[0]!
    const host = below(HOSTS.length)
    const distance = 1 + below(HOSTS.length - 1)
    const durationMs = below(MAX_DURATION_MS)
    await sleep(nodeClock, below(MAX_PAUSE_MS))
    const { leader } = cluster
    const scene = { leader, host, other: (leader.host + distance) % HOSTS.length }
    const end = begin({ cluster, ...scene })
    tell(`${name} ${JSON.stringify(scene)}`)
    if (end === undefined) continue
    ends.push(
      sleep(nodeClock, durationMs).then(() => {
        tell(`  end: ${name}`)
        end()
      }),
    )
  }
  await Promise.all(ends)
}
