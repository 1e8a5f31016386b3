import { resolveConnection } from '../../../../src/connect/options.ts'
import { HubCluster } from '../../../../src/hub/application/hub-cluster.ts'
import { HubConnection } from '../../../../src/hub/application/hub-connection.ts'
import { HandlerWorkers } from '../../../../src/node/handlers/handler-workers.ts'
import { startHubNode } from '../../../../src/node/hub-membership.ts'
import type { AnyTaskModule } from '../../../../src/base/tasks/task.ts'
import type { Host } from './host.ts'
import type { Hosts } from './hosts.ts'
import { CLUSTER, Port, type SimulatedHub } from './simulated-hub.ts'

/** No add or request of a story gives up. */
const OUTAGE_MS = 900_000

type World = Hosts & { readonly hubs: readonly SimulatedHub[] }

/** A process that knows only the URL of the hub. Its `host` has the faults that any process can have. */
export class Application {
  readonly name: string
  readonly host: Host
  readonly connection: HubConnection
  readonly cluster: HubCluster<AnyTaskModule>
  readonly #world: World

  private constructor(world: World, host: Host, connection: HubConnection) {
    const workers = new HandlerWorkers(connection.options, node => startHubNode(node, connection))
    this.#world = world
    this.name = host.name
    this.host = host
    this.connection = connection
    this.cluster = host.bind(new HubCluster<AnyTaskModule>(connection, workers, () => connection.close()))
  }

  /** Like `connectCluster`, which would load the node's code in real time. */
  static connect(world: World, host: Host, url: string): Promise<Application> {
    const { clock, random } = host.platform
    const options = {
      connect: url,
      cluster: CLUSTER,
      platform: { clock, random },
      outageMs: OUTAGE_MS,
      logger: world.loggerOf(host),
    }
    return host.run(
      async () => new Application(world, host, await HubConnection.open(resolveConnection(options))),
    )
  }

  queue(name = 'q') {
    return this.host.bind(this.cluster.queue(name))
  }

  kill(): void {
    this.host.kill()
  }

  freeze(): void {
    this.host.freeze()
  }

  thaw(first?: 'timers' | 'bytes'): void {
    this.host.thaw(first)
  }

  cutOff(): void {
    this.host.cutOff()
  }

  reconnect(): void {
    this.host.reconnect()
  }

  /** Ends its links to the leader. Its tunnel and its seat stay. */
  breakLink(): void {
    for (const hub of this.#world.hubs) hub.breakLinks(this.name)
  }

  /** Resets the connection, as a proxy does. */
  breakTunnel(): void {
    for (const end of this.#world.wires.ends)
      if (end.host === this.host && end.remote.port === Port.applications) end.reset()
  }
}
