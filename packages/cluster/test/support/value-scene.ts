import { ZooKeeper } from '@conclave/client'
import type { Endpoint, Listener, Network } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import { SimulatedDisk } from '@conclave/testing'
import { expect } from 'vitest'
import { WorkerLink } from '../../src/base/link/worker-link.ts'
import { WORKERS_SERVICE } from '../../src/base/znodes/layout.ts'
import { NodeValues } from '../../src/storage/values/node-values.ts'
import type { ValueSource } from '../../src/storage/values/value-client.ts'
import { chunksOf, ValueFiles } from '../../src/storage/values/value-files.ts'
import type { ValueRequest } from '../../src/storage/values/value-messages.ts'
import type { ValueReference } from '../../src/storage/values/value-reference.ts'
import type { ValueStore } from '../../src/storage/values/value-store.ts'
import { SimulatedCoordination } from './simulated-coordination.ts'
import { sourceOf } from './stored-jobs.ts'

interface JoinOptions {
  /** Default: a new, empty one. */
  readonly disk?: SimulatedDisk
  readonly store?: ValueStore
}

/** The part of a node that has to do with large values. */
export class ValueHolder {
  readonly host: string
  readonly disk: SimulatedDisk
  readonly files: ValueFiles
  readonly values: NodeValues
  /** Runs before the node handles a request. A test can cause a fault here, in the middle of an operation. */
  onRequest: (request: ValueRequest) => unknown = () => {}
  /** While set, each request waits for this promise, as behind a slow disk. */
  stall: (() => Promise<unknown>) | undefined
  isAlive = true
  readonly warnings: string[] = []
  readonly #source: ValueSource
  readonly #place: { readonly nodeId: string; readonly host: string; readonly port: number }
  readonly #links = new Set<WorkerLink>()
  #listener: Listener | undefined

  /** The first letter of the id, after a hub's prefix, names the host. */
  constructor(nodeId: string, source: ReturnType<typeof sourceOf> & ValueSource) {
    const name = nodeId.replace('hub@', '')
    this.host = name[0]!
    this.disk = source.zk.platform.disk as SimulatedDisk
    this.#source = source
    this.#place = { nodeId, host: this.host, port: 1 + Number(name.slice(1)) }
    this.values = new NodeValues({
      ...source,
      logger: { log: (level, message) => void (level === 'warn' && this.warnings.push(message)) },
      folder: '/disk',
      clusterId: Buffer.from('id'),
      self: () => this.#place,
    })
    this.files = new ValueFiles(this.disk, this.values.folder)
  }

  async start(): Promise<void> {
    const { zk, layout, network } = this.#source
    const { nodeId, host, port } = this.#place
    this.#listener = await (
      await network.open()
    ).listen(this.#place, connection => {
      const identity = { workerId: nodeId, incarnation: nodeId, session: () => expect.unreachable() }
      const link = new WorkerLink(
        { clock: zk.platform.clock, connection, ...identity },
        {
          onLeader: () => expect.unreachable(),
          onObserver: () => expect.unreachable(),
          onVisitor: (_, send) => {
            const handler = this.values.accept(send)
            const onMessage = (message: unknown, lines: readonly string[]): void => {
              this.onRequest(message as ValueRequest)
              const handle = () => this.#listener !== undefined && handler.onMessage(message, lines)
              if (this.stall === undefined) handle()
              else void this.stall().then(handle)
            }
            return { ...handler, tasks: [], onMessage }
          },
          onOpen: () => {},
          onMessage: () => {},
          onClose: () => {},
        },
      )
      this.#links.add(link)
    })
    const payload = { slots: 1, tasks: [], labels: [], pid: 1, host: `machine-${host}` }
    const registration = { serviceName: WORKERS_SERVICE, id: nodeId, address: host, port, payload }
    await new ServiceRegistry(zk, layout.root).register(registration)
    this.values.start()
  }

  /** Ends all links and accepts no more, but stays in the cluster. */
  async cutOff(): Promise<void> {
    const listener = this.#listener
    this.#listener = undefined
    for (const link of this.#links) link.close()
    await listener?.close()
  }

  async crash(): Promise<void> {
    this.isAlive = false
    this.values.close()
    await Promise.all([this.cutOff(), this.#source.zk.close()])
  }

  async leave(tasksEnded: Promise<unknown> = Promise.resolve()): Promise<void> {
    await this.values.leave(tasksEnded, new AbortController().signal)
    await this.crash()
  }
}

/** Nodes with large values of the job `job`, in virtual time. `a` and `a2` are nodes of the host `a`. */
export class ValueScene implements AsyncDisposable {
  readonly coordination: SimulatedCoordination
  /** A process that is no node. */
  readonly source: ValueSource
  readonly #nodes = new Map<string, ValueHolder>()
  readonly #names: string[] = []

  private constructor(coordination: SimulatedCoordination, source: ValueSource) {
    this.coordination = coordination
    this.source = source
  }

  static async start(...nodeIds: readonly string[]): Promise<ValueScene> {
    const coordination = await SimulatedCoordination.start()
    const source = await connect(coordination, new SimulatedDisk())
    await source.zk.create(coordination.layout.job('job'))
    const scene = new ValueScene(coordination, source)
    for (const nodeId of nodeIds) await scene.join(nodeId)
    return scene
  }

  async join(nodeId: string, { disk = new SimulatedDisk(), store }: JoinOptions = {}): Promise<ValueHolder> {
    const node = new ValueHolder(nodeId, { ...(await connect(this.coordination, disk)), valueStore: store })
    this.#nodes.set(nodeId, node)
    await node.start()
    return node
  }

  node(nodeId: string): ValueHolder {
    return this.#nodes.get(nodeId)!
  }

  /** Stores a value like a task of this node. */
  async store(nodeId: string, text: string): Promise<ValueReference> {
    const { files, values } = this.node(nodeId)
    const key = await files.write('job', chunksOf(text))
    this.#names.push(`job.${key.hash}`)
    return values.share('job', key)
  }

  /** For each stored value, the letters of the living hosts that have it. */
  async holders(): Promise<readonly string[]> {
    const living = [...this.#nodes.values()].filter(node => node.isAlive)
    const names = await Promise.all(living.map(node => node.files.names()))
    return this.#names.map(name => {
      const hosts = living.filter((_, i) => names[i]!.includes(name)).map(node => node.host)
      return [...new Set(hosts)].sort().join('')
    })
  }

  async drain(name: string): Promise<void> {
    const { zk, layout } = this.source
    await zk.create(layout.fleet, JSON.stringify({ target: null, drained: [name] }))
  }

  async removeJob(): Promise<void> {
    await this.source.zk.delete(this.coordination.layout.job('job'))
  }

  /** Advances in steps, so that the nodes' requests are answered on the way. */
  async advance(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) await this.coordination.advance(Math.min(leftMs, 100))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#nodes.values()].map(node => node.crash()))
    await this.source.network.close()
    await this.source.zk.close()
    await this.coordination[Symbol.asyncDispose]()
  }
}

async function connect({ simulated, layout }: SimulatedCoordination, disk: SimulatedDisk) {
  // The simulated network ignores ports, so each node gets a host of its own there.
  const apart = ({ host, port }: Endpoint): Endpoint => ({ host: `${host}-${port}`, port })
  const network: Network = {
    connect: endpoint => simulated.network.connect(apart(endpoint)),
    listen: (endpoint, accept) => simulated.network.listen(apart(endpoint), accept),
  }
  const platform = { ...simulated.process().platform, keyedNetwork: () => network, disk }
  return sourceOf(await ZooKeeper.connect(simulated.connectString, { platform }), layout)
}
