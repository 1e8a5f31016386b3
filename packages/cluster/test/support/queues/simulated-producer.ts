import { ZooKeeper } from '@conclave/client'
import { codeOf, silentLogger, type ConclaveError } from '@conclave/core'
import type { SimulatedProcess, SimulatedServer } from '@conclave/testing'
import { ConnectedQueue } from '../../../src/queues/client/connected-queue.ts'
import { QueueConnection } from '../../../src/queues/client/queue-connection.ts'
import type { QueueRoute } from '../../../src/queues/client/queue-route.ts'
import type { Queue } from '../../../src/queues/client/queue.ts'
import { TaskHandle, type QueuedTask } from '../../../src/queues/client/queued-task.ts'
import type { ClusterNetwork } from '../../../src/base/secret/cluster-network.ts'
import type { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import type { QueuedTaskOptions } from '../../../src/base/tasks/queue-options.ts'
import { parseTaskId } from '../../../src/base/tasks/task-id.ts'
import type { AnyTaskModule } from '../../../src/base/tasks/task.ts'
import type { Add, History, Script } from './history.ts'
import { SESSION_TIMEOUT_MS } from './simulated-node.ts'

const ERRORS_OF_ADD: readonly unknown[] = ['QUEUE_FULL', 'TIMEOUT', 'ADD_UNKNOWN', 'ABORTED']

/** What a producer needs of its `QueueWorld`. */
export interface ProducerWorld {
  readonly simulated: SimulatedServer
  readonly layout: ClusterLayout
  readonly history: History
  onProducerWrite(): 'pass' | 'cut'
}

/** What a simulated producer adds. */
export interface Order extends QueuedTaskOptions, Partial<Omit<Script, 'serial'>> {
  readonly queue?: string
  readonly task?: string
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/** A process with a real `QueueConnection`. It writes what its calls return into the history. */
export class SimulatedProducer {
  readonly id: string
  readonly toServer: SimulatedProcess
  readonly toPeers: SimulatedProcess
  readonly zk: ZooKeeper
  readonly connection: QueueConnection
  readonly #world: ProducerWorld

  constructor(
    world: ProducerWorld,
    id: string,
    zk: ZooKeeper,
    toServer: SimulatedProcess,
    route?: QueueRoute,
  ) {
    this.id = id
    this.#world = world
    this.zk = zk
    this.toServer = toServer
    this.toPeers = world.simulated.process()
    const { platform } = this.toPeers
    const network = { open: () => Promise.resolve(platform.network) } as ClusterNetwork
    const source = { zk, layout: world.layout, logger: silentLogger, network }
    this.connection = new QueueConnection({ ...source, platform: { ...zk.platform, ...platform } }, route)
  }

  static async connect(world: ProducerWorld, id: string): Promise<SimulatedProducer> {
    const atWrite = (operation: string): 'pass' | 'cut' =>
      operation === 'multi' ? world.onProducerWrite() : 'pass'
    const toServer = world.simulated.process({
      onRequest: ({ operation }) => atWrite(operation),
      onReply: ({ operation }) => atWrite(operation),
    })
    const options = { platform: toServer.platform, sessionTimeoutMs: SESSION_TIMEOUT_MS }
    const zk = await ZooKeeper.connect(world.simulated.connectString, options)
    return new SimulatedProducer(world, id, zk, toServer)
  }

  queue(name = 'q', waitMs?: number): Queue {
    return new ConnectedQueue<AnyTaskModule>(this.connection, name, { waitMs }, () =>
      Promise.reject(new Error('the simulation has no threads')),
    )
  }

  task(id: string): QueuedTask {
    return new TaskHandle(this.connection, parseTaskId(id)!)
  }

  /** Adds a task, and then waits for its result. */
  add(order: Order = {}): Add {
    const { queue = 'q', task = 'work', waitMs, runMs = 10, failures = 0, padding, plan, ...options } = order
    const { history, simulated } = this.#world
    const script = { serial: history.adds.length, runMs, failures, padding, plan }
    const call = { atMs: simulated.clock.nowMs(), calledTick: history.tick() }
    const add: Add = { script, producer: this.id, queue, options, ...call, state: 'pending' }
    history.adds.push(add)
    this.queue(queue, waitMs)
      .add(task, script, options)
      .then(
        async added => {
          Object.assign(add, { state: 'added', task: added, addedTick: history.tick() })
          add.result = await added.result().catch(codeOf)
        },
        (error: ConclaveError) => {
          if (!ERRORS_OF_ADD.includes(error.code)) history.fail(error)
          history.count(error.code)
          add.state = error.outcome
        },
      )
      .catch(history.fail)
    return add
  }
}
