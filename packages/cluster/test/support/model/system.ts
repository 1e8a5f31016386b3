import { TaskHandle, type QueuedTask } from '../../../src/queues/client/queued-task.ts'
import { NONE } from '../../../src/queues/ledger/structures/columns.ts'
import { parseTaskId } from '../../../src/base/tasks/task-id.ts'
import { QueueWorld } from '../queues/queue-world.ts'
import type { SimulatedNode } from '../queues/simulated-node.ts'
import type { SimulatedProducer } from '../queues/simulated-producer.ts'
import { SimulatedHub } from './simulated-hub.ts'
import type { Workers } from './slots.ts'
import { Programs } from './programs.ts'

/** Most histories fold their log several times. */
const FOLD_LIMITS = { commits: 12, bytes: 1024 * 1024, ageMs: 600_000 }

/** Nearly each task that can leave the ledger does so at once. */
const SHELVES = { ledgerBytes: 1, frontBytes: 1, shelfBytes: 600, soonMs: 60_000 }

/** The real system: a server, a node that only leads, nodes that only work, and two producers. */
export class System implements AsyncDisposable {
  readonly world: QueueWorld
  readonly programs = new Programs()
  /** Makes the calls that need no leader. */
  readonly caller: SimulatedProducer
  /** Makes all other calls. */
  readonly observer: SimulatedProducer
  readonly workers: Workers
  /** Set if both producers know only a hub. */
  readonly hub: SimulatedHub | undefined
  #worker: SimulatedNode
  #skippedMs = 0

  private constructor(
    world: QueueWorld,
    caller: SimulatedProducer,
    observer: SimulatedProducer,
    workers: Workers,
    hub?: SimulatedHub,
  ) {
    this.hub = hub
    this.workers = workers
    this.world = world
    this.caller = caller
    this.observer = observer
    this.#worker = this.addWorker([])
    const { clock } = world.simulated
    clock.wallMs = () => clock.nowMs() + this.#skippedMs
  }

  static async start(workers: Workers, { hasShelves = false, hasHub = false }): Promise<System> {
    const foldLimits = hasShelves ? { ...FOLD_LIMITS, shelves: SHELVES } : FOLD_LIMITS
    const world = await QueueWorld.start({ foldLimits })
    if (hasShelves) await world.openStore()
    const { simulated } = world
    const start = simulated.process.bind(simulated)
    // A client takes a jump of its wall clock for a suspension of its host, and gives up its leases.
    simulated.process = hooks => {
      const process = start(hooks)
      process.platform.clock.wallMs = () => simulated.clock.nowMs()
      return process
    }
    if (!hasHub) return new System(world, await world.addProducer(), await world.addProducer(), workers)
    const hub = new SimulatedHub(world)
    hub.start()
    return new System(world, await hub.addProducer('caller'), await hub.addProducer('observer'), workers, hub)
  }

  get hasLeader(): boolean {
    return this.world.leader?.leader?.queues !== undefined
  }

  get hasHeldTasks(): boolean {
    return this.world.leader?.leader?.queues?.machine.held.existIn(undefined) === true
  }

  /** The task must be live. */
  isInStore(id: string): boolean {
    return (
      this.world.leader?.leader?.queues?.machine.searchState.ledger.tasks.rowOf(parseTaskId(id)!) === NONE
    )
  }

  addWorker(labels: readonly string[]): SimulatedNode {
    const handles = this.workers.hasHandlers ? ['q', 'r'] : undefined
    return this.world.addNode(this.workers.slots, {
      only: 'works',
      labels,
      handles,
      code: this.programs.codeOf(labels, this.workers.takesBatches),
    })
  }

  replaceWorker(): void {
    this.world.kill(this.#worker)
    this.#worker = this.addWorker([])
  }

  async startLeader(): Promise<void> {
    this.addCandidate()
    await this.world.passing(this.observer.queue().stats())
  }

  addCandidate(): void {
    if (this.hub === undefined) this.world.addNode(1, { only: 'leads' })
    else this.hub.start()
  }

  async killLeader(): Promise<void> {
    this.world.kill(this.world.leader!)
    await this.world.advance(0)
  }

  /** Moves the clock of the server and of the queues. Hours of heartbeats would take too long. */
  skip(ms: number): void {
    this.#skippedMs += ms
    this.world.leader?.leader?.queues?.skip(ms)
  }

  /** Like `cluster.task(id)`. */
  task(producer: SimulatedProducer, id: string): QueuedTask {
    return new TaskHandle(producer.connection, parseTaskId(id)!)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.world[Symbol.asyncDispose]()
  }
}
