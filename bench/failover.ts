// Measures the time from the SIGKILL of a leader to the next leader, with and without an agent, and from the SIGKILL of a
// worker until another one runs its task: `npm run bench -- failover`. For nodes that are alone on their hosts, it measures the
// time until a new job has its result, because the role of the leader waits for the session timeout.
// The part `hubs` lets one of three hubs fail, and the part `workers` loses the workers of hubs.
// The part `networks` loses a host behind firewalls, and with silent DNS. The part `service` calls the leader of a user's service.
// The part `machines` switches off one of three machines, each with a hub and replicas of a service.
// The part `leases` counts the healthy holders that lose a short lease with the leading machine.

import { fileURLToPath } from 'node:url'
import { connectCluster, type Cluster } from '@conclave/cluster'
import { isStillRunning } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import {
  ApacheZooKeeper,
  EmbeddedServerProcess,
  eventually,
  findZooKeeper,
  TestProcess,
} from '@conclave/testing'
import { Choice, readArguments } from './arguments.ts'
import { RunningTask } from './cluster/running-task.ts'
import { measureThreeHubs } from './hub/failover.ts'
import { measureLostWorkers } from './hub/lost-workers.ts'
import { measureNetworks } from './hub/networks.ts'
import { measureShortLeases } from './hub/short-leases.ts'
import { measureMachines } from './machines/failover.ts'
import { measureService } from './service/failover.ts'

const NODES = 4
/** The cluster of the programs in `cluster`. */
const CLUSTER = 'bench'
const ELECTION = '/bench-election'
const programOf = (name: string): string => fileURLToPath(new URL(`./cluster/${name}.js`, import.meta.url))
const USUAL_PARTS = ['nodes', 'hubs', 'networks', 'workers', 'service', 'machines'] as const
const { parts, kills, rounds, losses, lease } = readArguments('npm run bench -- failover', {
  parts: new Choice([...USUAL_PARTS, 'leases'], USUAL_PARTS),
  kills: 20,
  rounds: 5,
  losses: 20,
  lease: new Choice(['short', 'session']),
})

if (parts.includes('nodes')) await measureOn('embedded server', await EmbeddedServerProcess.start())
if (findZooKeeper() === undefined) console.log('Apache ZooKeeper: not installed here')
else {
  if (parts.includes('nodes')) await measureOn('Apache ZooKeeper', await ApacheZooKeeper.start())
  if (parts.includes('hubs')) await measureThreeHubs(rounds)
  if (parts.includes('networks')) await measureNetworks(rounds)
  if (parts.includes('machines')) for (const kind of lease) await measureMachines(rounds, kind === 'short')
  if (parts.includes('leases')) await measureShortLeases(losses)
}
if (parts.includes('workers')) await measureLostWorkers(rounds, findZooKeeper() !== undefined)
if (parts.includes('service')) await measureService(rounds)

async function measureOn(
  engine: string,
  server: AsyncDisposable & { readonly connectString: string },
): Promise<void> {
  await using _server = server
  const { connectString: connect } = server
  await using cluster = await connectCluster({ connect, cluster: CLUSTER })
  await withAgent(cluster, connect, `${engine}, with an agent`)
  await ownElection(cluster, connect, `${engine}, copies of a program with ZooKeeper.connect`)
  await withoutAgent(cluster, connect, `${engine}, without an agent`)
  await aloneOnHosts(cluster, connect, `${engine}, one node per host`)
}

async function withAgent(cluster: Cluster, connect: string, title: string): Promise<void> {
  const agent = new TestProcess(process.execPath, [programOf('agent'), connect, String(NODES)])
  await measure(cluster, `${title}: next leader`, { kill: () => killLeader(cluster.observeLeader()) })
  await agent.terminate()
}

async function ownElection(cluster: Cluster, connect: string, title: string): Promise<void> {
  const command = [process.execPath, programOf('candidate'), ELECTION]
  const agent = new TestProcess(process.execPath, [programOf('agent'), connect, String(NODES), ...command])
  async function* leaders(): AsyncGenerator<{ readonly pid: number } | null> {
    for await (const leader of new LeaderElection(cluster.zk, ELECTION).observe())
      yield leader && { pid: Number(String(leader.data)) }
  }
  await measure(cluster, `${title} (goal: 100 ms): next leader`, {
    kill: () => killLeader(leaders()),
    isReady: async () =>
      (await cluster.zk.exists(ELECTION))?.numChildren === NODES &&
      (await cluster.status()).agents[0]?.nodes.length === NODES,
  })
  await agent.terminate()
}

async function withoutAgent(cluster: Cluster, connect: string, title: string): Promise<void> {
  const nodes: TestProcess[] = []
  const start = (): void => void nodes.push(new TestProcess(process.execPath, [programOf('node'), connect]))
  for (let i = 0; i < NODES; i++) start()
  await measure(cluster, `${title}: next leader`, {
    kill: () => killLeader(cluster.observeLeader()),
    replace: start,
  })
  await using task = await RunningTask.start(cluster, 2 * kills)
  await measure(cluster, `${title}: task of a dead worker runs again`, {
    kill: () => task.killWorker(),
    replace: start,
  })
  await Promise.all(nodes.map(node => node.kill()))
}

async function aloneOnHosts(cluster: Cluster, connect: string, title: string): Promise<void> {
  const nodes: TestProcess[] = []
  const args = [programOf('node'), connect, 'alone']
  const start = (): void => void nodes.push(new TestProcess(process.execPath, args))
  for (let i = 0; i < NODES; i++) start()
  await measure(cluster, `${title}: a job without its leader has its result`, {
    kill: () => killLeaderAndRunJob(cluster),
    replace: start,
  })
  await using task = await RunningTask.start(cluster, 2 * kills)
  await measure(cluster, `${title}: task of a dead worker runs again`, {
    kill: () => task.killWorker(),
    replace: start,
  })
  await Promise.all(nodes.map(node => node.kill()))
}

interface Death {
  /** Kills a node. Resolves to the milliseconds until the cluster has recovered. */
  readonly kill: () => Promise<number>
  /** Starts a node in the place of the dead one, if nobody else does. */
  readonly replace?: () => void
  /** Default: the cluster has all its nodes. */
  readonly isReady?: () => Promise<boolean>
}

async function measure(
  cluster: Cluster,
  title: string,
  { kill: die, replace, isReady }: Death,
): Promise<void> {
  const tookMs: number[] = []
  for (let kill = 0; kill < kills; kill++) {
    await eventually(isReady ?? (() => isComplete(cluster)), {
      timeoutMs: 60_000,
      everyMs: 100,
      what: 'every node',
    })
    tookMs.push(await die())
    replace?.()
  }
  tookMs.sort((a, b) => a - b)
  const [best, median, worst] = [0, Math.floor((kills - 1) / 2), kills - 1].map(at => tookMs[at]!.toFixed(1))
  console.log(
    `${title} after ${median} ms at the median, ${worst} ms at the worst, ${best} ms at the best of ${kills}`,
  )
}

/** Whether the cluster has all its nodes, and the sessions of dead nodes have ended. */
async function isComplete(cluster: Cluster): Promise<boolean> {
  const { leader, workers } = await cluster.status()
  if (leader === null || workers.length !== NODES - 1) return false
  return [leader, ...workers].every(({ pid }) => isStillRunning({ pid }))
}

/** Resolves to the milliseconds until a job that is submitted after the kill has its result. */
async function killLeaderAndRunJob(cluster: Cluster): Promise<number> {
  const { leader } = await cluster.status()
  const killedAtMs = performance.now()
  process.kill(leader!.pid, 'SIGKILL')
  const job = await cluster.submit('nothing', [0])
  for await (const _ of job.results());
  const tookMs = performance.now() - killedAtMs
  await job.remove()
  return tookMs
}

/** Resolves to the milliseconds until this process sees the next leader. */
async function killLeader(leaders: AsyncIterable<{ readonly pid: number } | null>): Promise<number> {
  let killed: { readonly pid: number; readonly atMs: number } | undefined
  for await (const leader of leaders) {
    if (leader === null) continue
    if (killed !== undefined && leader.pid !== killed.pid) return performance.now() - killed.atMs
    if (killed !== undefined) continue
    killed = { pid: leader.pid, atMs: performance.now() }
    process.kill(leader.pid, 'SIGKILL')
  }
  throw new Error('the connection to the servers has ended')
}
