import { Tunnel } from '@conclave/client'
import { deferred, type Connection, type Endpoint } from '@conclave/core'
import { SimulatedDisk } from '@conclave/testing'
import { ConnectedCluster } from '../../../src/connect/connected-cluster.ts'
import { resolveConnection, type ClusterOptions } from '../../../src/connect/options.ts'
import { HubConnection } from '../../../src/hub/application/hub-connection.ts'
import { HubRoute } from '../../../src/hub/application/hub-route.ts'
import { HubService, type HubNode } from '../../../src/hub/service/hub-service.ts'
import type { QueueWorld } from '../queues/queue-world.ts'
import type { SimulatedNode } from '../queues/simulated-node.ts'
import { SimulatedProducer } from '../queues/simulated-producer.ts'
import { GRANT, SimulatedDialer, socketOf } from './simulated-dialer.ts'

const ENDPOINT: Endpoint = { host: 'hub', port: 7000 }
const SERVICE = { spoolFolder: '/spool', seatTimeoutMs: 40_000, valuesFolder: undefined }

/** A real `HubService` in the process of a node that only leads. It dies with that node. */
export class SimulatedHub {
  /** A tunnel breaks in the place of this write, counted from now and in both directions. 0: none breaks. */
  breaksAtWrite = 0
  readonly #world: QueueWorld
  readonly #breaks = (): boolean => --this.breaksAtWrite === 0
  #node: SimulatedNode | undefined

  constructor(world: QueueWorld) {
    this.#world = world
  }

  /** Does nothing while the hub runs. */
  start(): void {
    if (this.#node?.isAlive === true) return
    this.#world.simulated.network.stop(ENDPOINT.host)
    this.#node = this.#world.addNode(1, { only: 'leads', prepare: node => this.#serve(node) })
  }

  async addProducer(id: string): Promise<SimulatedProducer> {
    const process = this.#world.simulated.process()
    const { network } = process.platform
    const dialer = new SimulatedDialer(network, () => socketOf(network.connect(ENDPOINT), this.#breaks))
    const options = this.#optionsOn({ ...process.platform, network: dialer })
    const hub = await this.#world.passing(HubConnection.open(options))
    return new SimulatedProducer(this.#world, id, hub.zk, process, new HubRoute(hub))
  }

  #optionsOn(platform: ClusterOptions['platform']) {
    const { simulated, layout } = this.#world
    return resolveConnection({ connect: simulated.connectString, cluster: layout.cluster, platform })
  }

  async #serve(node: SimulatedNode): Promise<void> {
    const { network } = node.toPeers.platform
    const disk = new SimulatedDisk()
    const options = this.#optionsOn({ ...node.toServer.platform, disk, keyedNetwork: () => network })
    const close = (): Promise<void> => Promise.resolve()
    const leading: HubNode = {
      id: node.id,
      cluster: new ConnectedCluster(node.zk!, options, undefined!, close),
      get hasOffice() {
        return node.leader !== undefined
      },
      accept: link => node.accept(link),
      closed: deferred<void>().promise,
      close,
    }
    const service = new HubService(leading, { ...options, ...SERVICE })
    await service.start()
    await network.listen(ENDPOINT, connection => this.#admit(service, connection))
  }

  #admit(service: HubService, connection: Connection): void {
    const visitor = { grant: GRANT }
    const tunnel: Tunnel = new Tunnel(socketOf(connection, this.#breaks), {
      onGreeting: () => tunnel.greet({ version: 1, grant: GRANT }),
      onStream: (name, stream) => service.accept(name, stream, visitor),
      onClose: () => {},
    })
  }
}
