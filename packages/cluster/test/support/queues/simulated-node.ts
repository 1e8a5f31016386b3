import { ZooKeeper } from '@conclave/client'
import { codeOf, deferred, silentLogger, sleep, type Connection, type Endpoint } from '@conclave/core'
import type { ServiceInstance } from '@conclave/discovery'
import { LeaderElection } from '@conclave/recipes'
import type { SimulatedProcess, SimulatedServer } from '@conclave/testing'
import { DeathWatch } from '../../../src/base/death/death-watch.ts'
import { CONCLAVE_VERSION } from '@conclave/core'
import type { UnstartedLink } from '../../../src/base/link/link.ts'
import { WorkerLink } from '../../../src/base/link/worker-link.ts'
import { Leader } from '../../../src/node/leader/leader.ts'
import { Pools } from '../../../src/node/worker/pools.ts'
import type { FoldLimits } from '../../../src/queues/machine/queue-machine.ts'
import { Assignments } from '../../../src/run/assignments.ts'
import type { TaskRunner } from '../../../src/run/task-runner.ts'
import type { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import { momentOf } from '../../../src/base/link/moment.ts'
import { zxidTokens } from '../zxid-tokens.ts'
import { holdOffice, standIn, type Office } from '../../../src/base/znodes/office.ts'
import type { Plan } from './flow-plan.ts'
import type { MemoryStore } from '../memory-store.ts'
import type { Add, History } from './history.ts'
import type { TaskCode } from './scripted-flow.ts'
import { ScriptedRunner, type ScriptedRunnerOptions } from './scripted-runner.ts'
import { NodeJobs } from './scripted-work.ts'

export const SESSION_TIMEOUT_MS = 4_000
const SESSION = { sessionId: '0x1', sessionPassword: '' }
/** A term may end for these reasons. Any other reason is a bug. */
const ENDS_OF_TERMS: readonly unknown[] = ['DEPOSED', 'SESSION_EXPIRED', 'CONNECTION_LOSS', 'NOT_CONNECTED']

const TASKS = ['work', 'other', 'flow', 'report']

/** What a node needs of its `QueueWorld`. */
export interface NodeWorld {
  readonly simulated: SimulatedServer
  readonly layout: ClusterLayout
  readonly history: History
  readonly foldLimits: FoldLimits | undefined
  readonly store: MemoryStore
  readonly sweepAfterMs: number
  readonly nodes: ReadonlySet<SimulatedNode>
  readonly leaders: Set<Leader>
  readonly loggedErrors: Set<string>
  readonly dead: WeakSet<SimulatedProcess>
  onWrite(leader: SimulatedNode): 'pass' | 'cut'
  onWorkerWrite(worker: SimulatedNode): 'pass' | 'cut'
  addFlow(plan: Plan): Add
}

/** How a node differs from the usual node, which both leads and works. */
export interface NodeRole {
  readonly only?: 'leads' | 'works' | undefined
  readonly labels?: readonly string[] | undefined
  /** Runs all tasks of queues, instead of their scripts. */
  readonly code?: TaskCode | undefined
  /** The node has handlers for these queues, as after `queue.work`, and no task modules. */
  readonly handles?: readonly string[] | undefined
  /** Runs when the node has its session, and before it stands for election. */
  readonly prepare?: ((node: SimulatedNode) => Promise<void>) | undefined
}

/** A node with a real election, a real `Leader` and real links. Only its threads and the registry are simulated. */
export class SimulatedNode {
  readonly id: string
  /** The connection to the server and the links to other processes fail independently. */
  readonly toServer: SimulatedProcess
  readonly toPeers: SimulatedProcess
  leader: Leader | undefined
  /** The znode of the candidate whose office this node has held last. */
  officePath: string | undefined
  zk: ZooKeeper | undefined
  readonly #world: NodeWorld
  readonly #slots: number
  readonly #role: NodeRole
  readonly #runners: ScriptedRunner[] = []
  readonly #assignments: Assignments
  readonly #pools: Pools
  #jobs: NodeJobs | undefined
  readonly #death = new AbortController()

  constructor(world: NodeWorld, id: string, slots: number, role: NodeRole = {}) {
    this.id = id
    this.#world = world
    this.#slots = slots
    this.#role = role
    const atWrite = (operation: string): 'pass' | 'cut' => {
      if (operation !== 'multi' || !this.isAlive) return 'pass'
      return this.leader === undefined ? world.onWorkerWrite(this) : world.onWrite(this)
    }
    this.toServer = world.simulated.process({
      onRequest: ({ operation }) => atWrite(operation),
      onReply: ({ operation }) => atWrite(operation),
    })
    this.toPeers = world.simulated.process()
    const { clock } = this.toPeers.platform
    const runner = this.#newRunner({
      onEnded: outcomes => this.#assignments.onEnded(outcomes),
      onBegun: starts => this.#assignments.onBegun(starts),
      onSteps: lines => this.#assignments.onSteps(lines),
      onWaits: waits => this.#assignments.onWaits(waits),
    })
    this.#assignments = new Assignments(runner, clock)
    this.#pools = new Pools({
      clock,
      threads: undefined,
      newIncarnation: () => id,
      newRunner: (_pool, _options, { onEnded, ...handler }) =>
        this.#newRunner({ ...handler, onEnded: outcomes => onEnded(outcomes, 0) }) as unknown as TaskRunner,
      onEnded: (outcomes, _place, assignments) => assignments.onEnded(outcomes),
      onChange: () => Promise.resolve(),
      isFailing: () => false,
    })
  }

  #newRunner(
    handler: Pick<ScriptedRunnerOptions, 'onBegun' | 'onEnded' | 'onSteps' | 'onWaits'>,
  ): ScriptedRunner {
    const runner = new ScriptedRunner({
      nodeId: this.id,
      slots: this.#slots,
      clock: this.toPeers.platform.clock,
      history: this.#world.history,
      code: this.#role.code,
      jobs: () => this.#jobs!,
      addFlow: plan => this.#world.addFlow(plan),
      ...handler,
    })
    this.#runners.push(runner)
    return runner
  }

  get isAlive(): boolean {
    return !this.#death.signal.aborted
  }

  get endpoint(): Endpoint {
    return { host: this.id, port: 1 }
  }

  get instance(): ServiceInstance {
    const place = { address: this.id, port: 1, sslPort: null, tags: [], zone: null, weight: 1 }
    return { ...place, serviceName: 'workers', id: this.id, payload: null, registeredAtMs: 0, status: 'up' }
  }

  async start(): Promise<void> {
    const { simulated, layout } = this.#world
    const { platform } = this.toServer
    const options = { platform, sessionTimeoutMs: SESSION_TIMEOUT_MS }
    let zk
    // A partition can outlast the patience of `connect`.
    while (zk === undefined) zk = await ZooKeeper.connect(simulated.connectString, options).catch(unlessLost)
    this.zk = zk
    this.#jobs = new NodeJobs({ zk, layout, platform, logger: silentLogger, network: undefined! })
    const { handles = [], labels = [] } = this.#role
    const handlers = { names: TASKS, host: undefined! }
    for (const queue of handles)
      await this.#pools.open({ name: queue, queue, slots: this.#slots, labels, handlers })
    await this.toPeers.platform.network.listen(this.endpoint, connection => this.accept(connection))
    if (this.#role.prepare !== undefined) await this.#role.prepare(this)
    while (this.isAlive && this.#role.only !== 'works') {
      const data = JSON.stringify({
        nodeId: this.id,
        pid: 0,
        endpoint: this.endpoint,
        version: CONCLAVE_VERSION,
      })
      const lease = await new LeaderElection(zk, layout.election, { data }).campaign()
      await holdOffice(zk, lease, office => this.#lead(office))
      await lease.release()
      await sleep(platform.clock, 100)
    }
  }

  /** Takes the office from a leader that may be alive. */
  async standIn(path: string): Promise<void> {
    await standIn(this.zk!, path, this.#death.signal, office => this.#lead(office))
  }

  /** Like SIGKILL. The session remains. */
  kill(): void {
    for (const process of [this.toServer, this.toPeers]) {
      process.freeze()
      process.hold()
      process.cut()
      this.#world.dead.add(process)
    }
    this.#world.simulated.network.stop(this.id)
    for (const runner of this.#runners) runner.die()
    this.#death.abort()
    this.leader = undefined
  }

  async #lead(lease: Office): Promise<unknown> {
    const { layout, history, foldLimits, nodes } = this.#world
    const { network, clock, random } = this.toPeers.platform
    const platform = { ...this.zk!.platform, clock, random }
    const over = deferred<unknown>()
    const findWorkers = (): void => {
      for (const node of nodes) leader.workerAdded(node.instance)
    }
    const options = {
      platform,
      network,
      // The store still answers a killed node, but a real process would log nothing any more.
      logger: {
        log: (level, message) =>
          void (level === 'error' && this.isAlive && this.#world.loggedErrors.add(message)),
      },
      zk: this.zk!,
      layout,
      lease,
      tokens: zxidTokens(lease),
      nodeId: this.id,
      self: this.endpoint,
      advertised: this.endpoint,
      foldLimits,
      sweepAfterMs: this.#world.sweepAfterMs,
      store: foldLimits?.shelves && this.#world.store.connect({ zk: this.zk!, layout, platform }),
      workWhileLeading: this.#role.handles !== undefined,
      deathWatch: new DeathWatch({
        platform,
        network,
        logger: silentLogger,
        askWitnesses: () => Promise.resolve('none'),
        endSession: () => Promise.resolve(),
      }),
      duties: [{ start: () => (this.#world.leaders.add(leader), findWorkers()), close: () => {} }],
      handOver: () => Promise.resolve(),
      onResign: () => {},
      onFailure: (error: unknown) => over.resolve(error),
    }
    const leader: Leader = new Leader(options)
    this.leader = leader
    this.officePath = lease.path
    history.tell('a term begins', this.id)
    history.takeovers.push(history.tick())
    lease.signal.addEventListener('abort', () => over.resolve(undefined))
    if (lease.signal.aborted) over.resolve(undefined)
    leader.start().catch(over.resolve)
    const failure = await over.promise
    if (failure !== undefined && !lease.signal.aborted && !ENDS_OF_TERMS.includes(codeOf(failure)))
      history.fail(failure)
    if (this.leader === leader) this.leader = undefined
    this.#world.leaders.delete(leader)
    await leader.close()
    return failure
  }

  accept(connection: Connection | UnstartedLink): void {
    const { clock } = this.toPeers.platform
    const [assignments, pools] = [this.#assignments, this.#pools]
    const hasModules = this.#role.only !== 'leads' && this.#role.handles === undefined
    const identity = { workerId: this.id, incarnation: this.id, session: () => SESSION }
    const link: WorkerLink = new WorkerLink(
      { clock, connection, ...identity, testify: () => 'none' },
      {
        onLeader: ({ fencingToken }) => ({
          incarnation: this.id,
          sentAt: momentOf(clock),
          slots: this.#slots,
          tasks: hasModules ? TASKS.map(name => `tasks#${name}`) : [],
          labels: this.#role.labels ?? [],
          held: assignments.onLeader(link, fencingToken),
          pools: (pools.onUnlinked(), pools.onLeader(link, fencingToken)),
        }),
        onObserver: () => () => {},
        onVisitor: (service, send) => {
          const handler = service === 'queues' ? this.leader?.queues?.accept(send) : undefined
          return handler && { tasks: [], ...handler }
        },
        onOpen: () => (assignments.onOpen(), pools.onOpen()),
        onMessage: (message, lines) =>
          (message.pool === undefined ? assignments : pools).onMessage(link, message, lines),
        onClose: error => {
          // A link turns an exception of its handler into this error.
          if (['PROTOCOL', 'INVARIANT'].includes(codeOf(error) ?? '')) this.#world.history.fail(error)
          assignments.onClose(link)
          pools.onUnlinked(link)
        },
      },
    )
  }
}

function unlessLost(error: unknown): undefined {
  if (codeOf(error) !== 'CONNECTION_LOSS') throw error
  return undefined
}
