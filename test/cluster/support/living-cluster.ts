import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  connectCluster,
  joinCluster,
  type CandidateData,
  type Cluster,
  type ClusterNode,
  type Job,
  type SubmitOptions,
} from '@conclave/cluster'
import {
  eventually,
  SimulatedServer,
  temporaryFolder,
  type TemporaryFolder,
  type SimulatedProcess,
} from '@conclave/testing'
import type { cron } from 'conclave'
import { expect } from 'vitest'

type Tasks = typeof import('./gated-tasks.js')

const tasks = new URL('./gated-tasks.js', import.meta.url)

/** After this time, the session of a silent node expires. */
export const SESSION_TIMEOUT_MS = 10_000
/** The virtual time between two checks of a condition. */
const STEP_MS = 50

/** A real node whose process can be frozen, and whose connections can be late, silent or broken. */
export interface LivingNode {
  readonly node: ClusterNode
  /** Its connections to the servers. */
  readonly toServers: SimulatedProcess
  /** Its links to other nodes. */
  readonly links: SimulatedProcess
  isFrozen: boolean
}

interface LivingOptions {
  /** With it, leaders run schedules. */
  readonly cron?: typeof cron
}

/** One run of a task, as the task itself saw it. */
export interface TaskRun {
  readonly index: number
  readonly attempt: number
  readonly workerId: string
  readonly fencingToken: bigint
}

/**
 * Real nodes and a real server in this process, with virtual time and a simulated network. Only the task threads are outside of
 * the simulation. Each change of role checks that no other node believes that it leads, and that the fencing tokens grow.
 */
export class LivingCluster implements AsyncDisposable {
  /** Violations of these rules. Must stay empty. */
  readonly violations: string[] = []
  readonly nodes: LivingNode[] = []
  readonly #simulated: SimulatedServer
  readonly #folders: TemporaryFolder[] = []
  readonly #options: LivingOptions
  #cluster!: Cluster<Tasks>
  #highestToken = 0n

  private constructor(simulated: SimulatedServer, options: LivingOptions) {
    this.#simulated = simulated
    this.#options = options
  }

  static async start(nodeIds: readonly string[], options: LivingOptions = {}): Promise<LivingCluster> {
    const living = new LivingCluster(await SimulatedServer.start(), options)
    const { connectString: connect } = living.#simulated
    const { platform } = living.#simulated.process()
    living.#cluster = await living.passing(connectCluster<Tasks>({ ...options, connect, platform }))
    await Promise.all(nodeIds.map(nodeId => living.join(nodeId)))
    await living.leader()
    return living
  }

  /** The client of a submitter, which no fault affects. */
  get cluster(): Cluster<Tasks> {
    return this.#cluster
  }

  get simulated(): SimulatedServer {
    return this.#simulated
  }

  /** Adds a node. `host` is its address on the simulated network. */
  async join(nodeId: string, host = nodeId): Promise<LivingNode> {
    const toServers = this.#simulated.process()
    const links = this.#simulated.process()
    const joining = joinCluster({
      ...this.#options,
      workWhileLeading: false,
      connect: this.#simulated.connectString,
      platform: { ...toServers.platform, keyedNetwork: () => links.platform.network },
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      tasks,
      nodeId,
      slots: 1,
      host,
      port: 1,
    })
    const living = { node: await this.passing(joining), toServers, links, isFrozen: false }
    living.node.on('role', ({ fencingToken }) => this.#onRole(living, fencingToken))
    this.#onRole(living, undefined)
    this.nodes.push(living)
    return living
  }

  #onRole({ node }: LivingNode, fencingToken: bigint | undefined): void {
    if (node.role !== 'leader') return
    for (const other of this.nodes) {
      // A frozen process does nothing. When it continues, it must first learn that it no longer leads.
      if (other.node !== node && other.node.role === 'leader' && !other.isFrozen)
        this.violations.push(`${node.id} leads beside ${other.node.id}`)
    }
    if (fencingToken === undefined) return
    if (fencingToken <= this.#highestToken) this.violations.push(`the token of ${node.id} is an old one`)
    this.#highestToken = fencingToken
  }

  /** Stops a node as SIGSTOP does. */
  freeze(living: LivingNode): void {
    living.isFrozen = true
    living.toServers.freeze()
    living.links.freeze()
  }

  /** Continues a frozen node. Its overdue timers fire first, and then its messages arrive. */
  thaw(living: LivingNode): void {
    living.toServers.thaw()
    living.links.thaw()
    living.isFrozen = false
  }

  /** Lets time pass until a condition holds. */
  until<T>(condition: () => T | Promise<T>, what: string): ReturnType<typeof eventually<T>> {
    return eventually(
      async () => {
        await this.#simulated.clock.advance(STEP_MS)
        return condition()
      },
      { what, everyMs: 1 },
    )
  }

  /** Advances the virtual time. */
  advance(ms: number): Promise<void> {
    return this.#simulated.clock.advance(ms)
  }

  /** Lets time pass until a promise settles. */
  async passing<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = (): boolean => (isSettled = true)
    promise.then(settled, settled)
    await this.until(() => isSettled, 'a promise to settle')
    return promise
  }

  /** Waits until a node leads. Ignores the given nodes. */
  leader(...beside: readonly LivingNode[]): Promise<LivingNode> {
    return this.until(
      () => this.nodes.find(each => !beside.includes(each) && each.node.role === 'leader'),
      'a leader',
    ) as Promise<LivingNode>
  }

  /** Checks that no node opens connections any more. A link that was not closed would reconnect again and again. */
  async expectQuiet(): Promise<void> {
    await this.advance(1_000)
    const { dialed } = this.#simulated.network
    dialed.length = 0
    await this.advance(SESSION_TIMEOUT_MS)
    expect(dialed).toEqual([])
  }

  /** Deletes the candidate znode of a node, as an operator could do. */
  async depose({ node }: LivingNode): Promise<void> {
    const { zk } = this.#cluster
    const election = '/conclave/default/election'
    const { children } = await zk.getChildren(election)
    for (const name of children) {
      const { data } = await zk.getData(`${election}/${name}`)
      if ((JSON.parse(String(data)) as CandidateData).nodeId === node.id)
        await zk.delete(`${election}/${name}`)
    }
  }

  /** Submits tasks that run until the job's gate is opened. */
  async submit(taskCount: number, options: SubmitOptions = {}): Promise<GatedJob> {
    const folder = temporaryFolder()
    this.#folders.push(folder)
    const inputs = Array.from({ length: taskCount }, () => folder.path)
    const job = await this.passing(this.#cluster.submit('gated', inputs, options))
    return new GatedJob(job, this.#cluster, folder.path)
  }

  /** Lets the job end, and checks that every task was recorded once. */
  async finish(gated: GatedJob): Promise<void> {
    gated.openGate()
    await this.until(async () => (await gated.job.record()).state === 'finished', 'the end of the job')
    const indexes = Array.from({ length: gated.job.taskCount }, (_, index) => index)
    expect((await gated.recorded()).toSorted((a, b) => a - b)).toEqual(indexes)
    const { end } = await gated.job.record()
    expect(end).toMatchObject({ succeeded: indexes.length, failed: 0 })
  }

  /** The ids of the nodes in the registry. */
  async registered(): Promise<readonly string[]> {
    return (await this.#cluster.status()).workers.map(({ nodeId }) => nodeId)
  }

  /** Checks that every node but the leader is registered and given work. */
  async expectAllToWork(): Promise<void> {
    const gated = await this.submit(4 * this.nodes.length)
    await this.until(() => {
      const busy = new Set(gated.runs().map(({ workerId }) => workerId))
      return this.nodes.every(({ node }) => node.role === 'leader' || busy.has(node.id))
    }, 'work for every worker')
    const workers = this.nodes.filter(({ node }) => node.role === 'worker').map(({ node }) => node.id)
    expect((await this.registered()).toSorted()).toEqual(workers.toSorted())
    await this.finish(gated)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#simulated.clock.run()
    for (const living of this.nodes) this.thaw(living)
    await Promise.all([this.#cluster.close(), ...this.nodes.map(({ node }) => node.close())])
    await this.#simulated.close()
    await Promise.all(this.#folders.map(folder => folder.remove()))
  }
}

/** A job whose tasks run for as long as the test wants. */
export class GatedJob {
  readonly job: Job<number>
  readonly #cluster: Cluster<Tasks>
  readonly #folder: string

  constructor(job: Job<number>, cluster: Cluster<Tasks>, folder: string) {
    this.job = job
    this.#cluster = cluster
    this.#folder = folder
  }

  /** Lets every task end. */
  openGate(): void {
    writeFileSync(join(this.#folder, 'open'), '')
  }

  /** Every run of a task that has begun, in order. */
  runs(): readonly TaskRun[] {
    const path = join(this.#folder, 'runs')
    if (!existsSync(path)) return []
    const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
    return lines.map(line => {
      const [index, attempt, workerId, fencingToken] = line.split(' ')
      return {
        index: Number(index),
        attempt: Number(attempt),
        workerId: workerId!,
        fencingToken: BigInt(fencingToken!),
      }
    })
  }

  /** The index in every line of the result segments, in the order in which they were written. */
  async recorded(): Promise<readonly number[]> {
    const folder = `/conclave/default/jobs/${this.job.id}/results`
    const { zk } = this.#cluster
    const { children } = await zk.getChildren(folder)
    const segments = await Promise.all([...children].sort().map(name => zk.getData(`${folder}/${name}`)))
    return segments.flatMap(({ data }) =>
      String(data)
        .split('\n')
        .map(line => (JSON.parse(line) as [number])[0]),
    )
  }
}
