import { ZooKeeper, type TunnelStream } from '@conclave/client'
import { hashOfToken, type Connection, type Endpoint, type Network } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { SimulatedDisk } from '@conclave/testing'
import type { AccessRecord } from '../../../../../hub/src/access/access-record.ts'
import { QuorumWatch } from '../../../../../hub/src/ensemble/quorum-watch.ts'
import { HealthMonitor } from '../../../../../hub/src/health/health-monitor.ts'
import { Tunnels } from '../../../../../hub/src/port/tunnels.ts'
import type { HubService, HubServiceOptions } from '../../../../src/hub/service/hub-service.ts'
import { sessionsOfNode } from '../../../../src/base/members/candidates.ts'
import { startService } from '../../../../src/node/serve-cluster.ts'
import { HUB_NODE_ID } from '../../../../src/base/znodes/layout.ts'
import { showRequests } from '../pausable-process.ts'
import type { Host } from './host.ts'
import type { Hosts } from './hosts.ts'
import { frameByFrame, socketOf, toPeer } from './requests.ts'
import { HUB_KEY } from './virtual-platform.ts'
import type { WireEnd } from './wires.ts'

export const CLUSTER = 'test'
export const SECRET = 'conclave_Zk3vQ9xLw2RbT7nYc5HdJ8mPa4UeG6sF'
export const Port = { server: 2181, applications: 7000, node: 7001 }
/** The host of the server that three hubs share. */
export const ENSEMBLE = 'ensemble'
const DATA_DIR = '/data'
const ACCESS = {
  id: 'hub',
  key: HUB_KEY,
  secrets: [{ name: 'app', scope: 'operate', sha256: hashOfToken(SECRET) } as const],
  revoked: [],
}
/** As in `own-server.ts` and `ensemble-server.ts`. */
const SESSION_MS = { alone: 40_000, withPeers: 10_000 }

/** The defaults of `conclave hub`. */
const SERVICE_OPTIONS: HubServiceOptions = { spoolFolder: '/spool', seatTimeoutMs: 180_000, leaseMs: 15_000 }

/** Like `Hub.close`. */
async function stopInOrder({ tunnels, service }: Parts): Promise<void> {
  await service!.announceStop()
  tunnels!.close()
  await service!.close()
}

export async function startServer(host: Host, disk: SimulatedDisk): Promise<EmbeddedServer> {
  // A simulated disk has no kernel that frees the lock of a dead process.
  await disk.makeFolder(DATA_DIR)
  for (const name of await disk.list(DATA_DIR))
    if (name.includes('lock')) await disk.remove(`${DATA_DIR}/${name}`)
  const { network } = host.platform
  const listen: Network['listen'] = (endpoint, accept) =>
    network.listen(endpoint, connection => accept(frameByFrame(connection)))
  return EmbeddedServer.start({
    host: host.name,
    port: Port.server,
    dataDir: DATA_DIR,
    preAllocBytes: 1 << 16,
    minSessionTimeoutMs: host.name === ENSEMBLE ? 4_000 : 1_000,
    maxSessionTimeoutMs: 86_400_000,
    expiryStepMs: 250,
    platform: { ...host.platform, network: { ...network, listen }, disk },
  })
}

interface Parts {
  tunnels?: Tunnels
  service?: HubService
  server?: EmbeddedServer
  quorum?: QuorumWatch
  health?: HealthMonitor
}

/** A hub through all of its restarts. It joins the real service, node and tunnels as `packages/hub/src/hub.ts` does. */
export class SimulatedHub {
  readonly name: string
  /** The present process, or the last. */
  host!: Host
  /** The key and the secrets of the next start. */
  access: AccessRecord = ACCESS
  /** Acts as a crowded hub: each stream that can wait does so for this long. */
  deferMs = 0
  readonly #world: Hosts
  readonly #options: Partial<HubServiceOptions>
  readonly #links = new Set<TunnelStream>()
  #parts: Parts = {}
  #disk = new SimulatedDisk()
  #holdsWrites = false
  #isServing = false

  constructor(world: Hosts, name: string, options: Partial<HubServiceOptions>) {
    this.#options = options
    this.#world = world
    this.name = name
  }

  get service(): HubService {
    return this.#parts.service!
  }

  /** From the end of a start until a stop or a crash begins. */
  get isServing(): boolean {
    return this.#isServing
  }

  /** The answer of `/readyz`. */
  get isReady(): boolean {
    return this.#isServing && this.host.run(() => this.#parts.health!.isReady)
  }

  /** Whether it leads or stands in, as far as it knows. */
  get hasOffice(): boolean {
    return this.#isServing && this.service.hasOffice
  }

  /** Resolves when applications are admitted, or when the process has died. A start that fails is repeated, as under systemd. */
  async start(options: Partial<HubServiceOptions> = {}): Promise<void> {
    if (this.host !== undefined && this.host.state !== 'dead') throw new Error(`${this.name} runs already`)
    const host = (this.host = this.#world.addHost(this.name, this.host))
    const parts: Parts = (this.#parts = {})
    const restart = async (error: unknown): Promise<void> => {
      if (host.state === 'dead') return
      this.#world
        .loggerOf(host)
        .log('error', this.#isServing ? 'the hub ends' : 'the hub cannot start', { error })
      this.crash()
      await this.#world.sleep(1_000)
      if (this.host === host) await this.start(options)
    }
    const serve = async (): Promise<void> => {
      await this.#serve(host, parts, options)
      this.#isServing ||= host.state !== 'dead'
      parts.service!.closed.catch(restart)
    }
    await Promise.race([host.run(serve).catch(restart), this.#world.deathOf(host)])
  }

  /** Stops in order, as after SIGTERM. Resolves when the process has ended. */
  async stop(): Promise<void> {
    const [{ host }, parts] = [this, this.#parts]
    if (!this.#isServing) return this.crash()
    this.#isServing = false
    this.#world.events.emit('stop', host)
    const close = async (): Promise<void> => {
      parts.health!.close()
      await stopInOrder(parts)
      await Promise.all([parts.server?.close(), parts.quorum?.close()])
    }
    await Promise.race([host.run(close), this.#world.deathOf(host)])
    if (this.host === host) this.crash()
  }

  /** Like `kill -9`. The writes that `holdWrites` has held are lost. */
  crash(): void {
    if (this.host.state === 'dead') return
    this.#isServing = this.#holdsWrites = false
    this.#disk = this.#disk.kill()
    this.host.kill()
  }

  freeze(): void {
    this.host.freeze()
  }

  thaw(first?: 'timers' | 'bytes'): void {
    this.host.thaw(first)
  }

  /** A single hub still reaches its own server. */
  cutOff(): void {
    this.host.cutOff()
  }

  reconnect(): void {
    this.host.reconnect()
  }

  /** The next `multi` of each session waits, with all requests behind it. Other sessions, such as seats, go on. */
  holdWrites(): void {
    this.#holdsWrites = true
  }

  releaseWrites(): void {
    this.#holdsWrites = false
    for (const end of this.#world.wires.ends) if (end.host === this.host) end.isHeld = false
    this.#world.wires.update()
  }

  /** Ends the links of an application. Its tunnel and its seat stay. */
  breakLinks(application: string): void {
    if (this.host.state !== 'running') return
    for (const link of this.#links)
      if (link.remote.host === application && this.#links.delete(link)) this.host.run(() => link.destroy())
  }

  async #serve(host: Host, parts: Parts, options: Partial<HubServiceOptions>): Promise<void> {
    const hasPeers = this.#options.hasPeers === true
    const { clock, network } = host.platform
    const logger = this.#world.loggerOf(host)
    const server: Endpoint = { host: hasPeers ? ENSEMBLE : this.name, port: Port.server }
    const connect = `${server.host}:${server.port}`
    const health = (parts.health = new HealthMonitor(clock, logger, () => ({
      name: this.name,
      kind: hasPeers ? 'guest' : 'single',
      phase: parts.service === undefined ? 'starting' : 'open',
      server: { hasQuorum: !hasPeers || parts.quorum?.hasQuorum === true, shortage: undefined },
      service: parts.service,
    })))
    health.start()
    const tunnels = (parts.tunnels = new Tunnels({
      clock,
      logger,
      hasPeers,
      health: () => health.current,
      onStream: (name, stream, visitor) => {
        if (name === 'zookeeper') return join(stream, network.connect(server))
        if (name === 'link') this.#links.add(stream)
        const accept = () => parts.service!.accept(name, stream, visitor)
        // A hub that does not lead defers no seat, but its server may be as slow.
        const isSlow = hasPeers && name === 'seat' && visitor.leaseStream?.isClosed === false
        if (this.deferMs > 0 && (isSlow || parts.service!.canDefer(name, visitor)))
          clock.setTimer(this.deferMs, accept)
        else accept()
      },
    }))
    await network.listen({ host: this.name, port: Port.applications }, connection =>
      tunnels.accept(socketOf(host, connection), { onAdmitted() {}, onRequest() {} }),
    )
    if (hasPeers) {
      const listener = { isServerDown: () => false, onQuorum: () => {} }
      const patient = {
        platform: host.platform,
        waitForServer: true,
        establishTimeoutMs: SESSION_MS.withPeers,
      }
      parts.quorum = await QuorumWatch.start(connect, patient, listener)
      await parts.quorum.firstQuorum
    } else {
      parts.server = await startServer(host, this.#disk)
      await using zk = await ZooKeeper.connect(connect, { platform: host.platform })
      for (const id of await sessionsOfNode(zk, CLUSTER, HUB_NODE_ID)) parts.server.expireSession(id)
    }
    parts.service = await startService(
      {
        connect,
        cluster: CLUSTER,
        logger,
        platform: this.#platformOf(host),
        sessionTimeoutMs: hasPeers ? SESSION_MS.withPeers : SESSION_MS.alone,
        valuesFolder: '/values',
        host: this.name,
        port: Port.node,
        ...(hasPeers && { nodeId: `${HUB_NODE_ID}@${this.name}` }),
      },
      { ...SERVICE_OPTIONS, ...this.#options, ...options },
    )
    tunnels.setAccess(this.access)
  }

  #platformOf(host: Host) {
    const { network } = host.platform
    const toServer = (end: WireEnd): Connection =>
      showRequests(end, (request, send) =>
        host.onRequest(request, () => {
          if (this.#holdsWrites && request.startsWith('multi')) end.isHeld = true
          return send()
        }),
      )
    const toPeers: Network = {
      ...network,
      connect: endpoint => toPeer(host, network.connect(endpoint)),
      listen: (endpoint, accept) => network.listen(endpoint, connection => accept(toPeer(host, connection))),
    }
    return {
      ...host.platform,
      network: { ...network, connect: endpoint => toServer(this.#world.wires.connect(host, endpoint)) },
      keyedNetwork: () => toPeers,
      disk: new SimulatedDisk(),
    }
  }
}

function join(first: Connection, second: Connection): void {
  const pass = (from: Connection, to: Connection): void =>
    from.start({ onData: bytes => void to.write(Buffer.from(bytes)), onClose: () => to.end() })
  pass(first, second)
  pass(second, first)
}
