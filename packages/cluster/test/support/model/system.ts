import { TaskHandle, type QueuedTask } from '../../../src/queues/client/queued-task.ts'
import { parseTaskId } from '../../../src/tasks/task-id.ts'
import { QueueWorld } from '../queues/queue-world.ts'
import type { SimulatedNode } from '../queues/simulated-node.ts'
import type { SimulatedProducer } from '../queues/simulated-producer.ts'
import { Programs } from './programs.ts'

/** More than any history needs, so only the limits of queues hold tasks back. */
const SLOTS = 500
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
  readonly #hasHandlers: boolean
  #worker: SimulatedNode
  #skippedMs = 0

  private constructor(
    world: QueueWorld,
    caller: SimulatedProducer,
    observer: SimulatedProducer,
    hasHandlers: boolean,
  ) {
    this.#hasHandlers = hasHandlers
    this.world = world
    this.caller = caller
    this.observer = observer
    this.#worker = this.addWorker([])
    const { clock } = world.simulated
    clock.wallMs = () => clock.nowMs() + this.#skippedMs
  }

  /** `hasHandlers`: the workers are applications with a pool for each queue. */
  static async start({ hasHandlers = false, hasShelves = false } = {}): Promise<System> {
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
    return new System(world, await world.addProducer(), await world.addProducer(), hasHandlers)
  }

  get hasLeader(): boolean {
    return this.world.leader?.leader?.queues !== undefined
  }

  addWorker(labels: readonly string[]): SimulatedNode {
    const handles = this.#hasHandlers ? ['q', 'r'] : undefined
    return this.world.addNode(SLOTS, { only: 'works', labels, handles, code: this.programs.codeOf(labels) })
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
    this.world.addNode(1, { only: 'leads' })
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
