import { ZooKeeper } from '@conclave/client'
import { SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import type { Leader } from '../../../src/node/leader/leader.ts'
import type { FoldLimits } from '../../../src/queues/machine/queue-machine.ts'
import { ensureCluster } from '../../../src/base/znodes/access.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import { inlineZlib } from '../inline-zlib.ts'
import { MemoryStore } from '../memory-store.ts'
import { Auditor } from './auditor.ts'
import { FLOW_ATTEMPTS, type Plan } from './flow-plan.ts'
import { History, type Add } from './history.ts'
import { SimulatedNode, type NodeRole } from './simulated-node.ts'
import { SimulatedProducer } from './simulated-producer.ts'

/** The virtual time between two checks of a condition. */
const STEP_MS = 100
/** Longer than all timeouts of links, sessions and adds together. */
const PATIENCE_MS = 120_000

export interface QueueWorldOptions {
  readonly seed?: number
  readonly foldLimits?: FoldLimits
}

/** A server, nodes and producers in virtual time. The same calls always cause the same history. */
export class QueueWorld implements AsyncDisposable {
  readonly layout = new ClusterLayout('test')
  /** Those of all leaders. */
  readonly loggedErrors = new Set<string>()
  readonly simulated: SimulatedServer
  readonly history: History
  readonly auditor: Auditor
  /** No fault affects this client. */
  readonly zk: ZooKeeper
  readonly foldLimits: FoldLimits | undefined
  /** Leaders can reach it if `foldLimits` has `shelves`. The cluster uses it after `openStore`. */
  readonly store: MemoryStore
  /** The registry of workers. */
  readonly nodes = new Set<SimulatedNode>()
  /** The terms that follow the registry. A deposed leader stays here until it notices. */
  readonly leaders = new Set<Leader>()
  readonly producers: SimulatedProducer[] = []
  /** No partition of these processes may heal. */
  readonly dead = new WeakSet<SimulatedProcess>()
  /** Called before each transaction of a leader, and again before its reply. `cut` loses the message. */
  onWrite: (leader: SimulatedNode) => 'pass' | 'cut' = () => 'pass'
  /** A leader sweeps the store at once, because many simulated terms are short. */
  sweepAfterMs = 0
  /** The same for the other nodes, whose tasks submit jobs. */
  onWorkerWrite: (worker: SimulatedNode) => 'pass' | 'cut' = () => 'pass'
  onProducerWrite: () => 'pass' | 'cut' = () => 'pass'
  readonly #zlib = inlineZlib()
  #nodeCount = 0
  #isClosed = false

  private constructor(simulated: SimulatedServer, zk: ZooKeeper, foldLimits: FoldLimits | undefined) {
    this.simulated = simulated
    this.zk = zk
    this.foldLimits = foldLimits
    this.store = new MemoryStore(simulated.clock)
    this.history = new History(simulated.clock)
    this.auditor = new Auditor(zk, this.layout, this.history)
  }

  static async start({ seed = 1, foldLimits }: QueueWorldOptions = {}): Promise<QueueWorld> {
    const simulated = await SimulatedServer.start({ seed })
    const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
    const world = new QueueWorld(simulated, zk, foldLimits)
    await ensureCluster(zk, world.layout)
    await world.auditor.start()
    return world
  }

  /** A node that believes that it leads. */
  get leader(): SimulatedNode | undefined {
    return [...this.nodes].find(({ leader }) => leader !== undefined)
  }

  openStore(): Promise<void> {
    this.auditor.store = this.store
    return this.passing(this.store.setUp({ zk: this.zk, layout: this.layout, platform: this.zk.platform }))
  }

  addNode(slots = 2, role?: NodeRole): SimulatedNode {
    const node = new SimulatedNode(this, `node${++this.#nodeCount}`, slots, role)
    this.nodes.add(node)
    node.start().catch((error: unknown) => node.isAlive && !this.#isClosed && this.history.fail(error))
    for (const leader of this.leaders) leader.workerAdded(node.instance)
    return node
  }

  async addProducer(): Promise<SimulatedProducer> {
    const producer = await SimulatedProducer.connect(this, `producer${this.producers.length + 1}`)
    this.producers.push(producer)
    return producer
  }

  addFlow(plan: Plan): Add {
    return this.producers[0]!.add({ task: 'flow', plan, attempts: FLOW_ATTEMPTS })
  }

  /** Before the session ends, the auditor compares what the node has left behind. */
  kill(node: SimulatedNode): void {
    const { leader } = node
    this.history.tell(leader === undefined ? 'a worker dies' : 'a leader dies', node.id)
    node.kill()
    this.nodes.delete(node)
    if (leader !== undefined) this.leaders.delete(leader)
    ;(leader === undefined ? Promise.resolve() : this.auditor.compare())
      .catch(this.history.fail)
      .finally(() => {
        if (node.zk !== undefined) this.expire(node.zk)
        for (const each of this.leaders) each.workerRemoved(node.id)
      })
  }

  expire(zk: ZooKeeper): void {
    this.simulated.server.expireSession(zk.session.sessionId)
  }

  later(delayMs: number, action: () => void): void {
    this.simulated.clock.setTimer(delayMs, action)
  }

  /** Throws as soon as the history has a problem. */
  async advance(ms: number): Promise<void> {
    await this.simulated.clock.advance(ms)
    for (const leader of this.leaders) leader.queues?.machine.validate()
    this.history.assertNoProblems()
  }

  /** Lets time pass until nothing is missing. */
  async until(missing: () => string | undefined | false): Promise<void> {
    for (let waitedMs = 0; missing(); waitedMs += STEP_MS) {
      if (waitedMs >= PATIENCE_MS) this.history.fail(`no progress: ${missing()}`)
      await this.advance(STEP_MS)
    }
  }

  /** Lets time pass until a promise settles. */
  async passing<T>(promise: Promise<T>): Promise<T> {
    let isPending = true
    const settled = (): boolean => (isPending = false)
    promise.then(settled, settled)
    await this.advance(0)
    await this.until(() => isPending && 'a call does not return')
    return promise
  }

  /** The clock stands still, so the clients need not be closed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    for (const node of this.nodes) node.kill()
    await this.simulated.close().finally(this.#zlib[Symbol.dispose])
  }
}
