// A hub is built from the parts of any cluster: the embedded server, a node that only leads, and the gateway. This package adds
// the port of applications (`port/`), their secrets (`access/`), their guarded way to the server (`server/`), and `backups/`.
// Several hubs share Apache ZooKeeper in the place of the embedded server (`ensemble/`). Each of three hubs runs one of its
// servers (`peers/`). `health/` decides whether the hub serves.

import { hostname } from 'node:os'
import { formatHubUrl, type HubGrant, type HubRefusal, type TunnelStream } from '@conclave/client'
import {
  HUB_ACCESS_PATH,
  HUB_NODE_ID,
  recordBackup,
  type HubService,
  type HubVisitor,
} from '@conclave/cluster'
import {
  deferred,
  formatEndpoint,
  isLoopback,
  Lifecycle,
  limitLogger,
  messageOf,
  nodeClock,
  type Endpoint,
  type Timer,
} from '@conclave/core'
import { startGateway, type Gateway } from '@conclave/gateway'
import { NodeCache } from '@conclave/recipes'
import {
  addSecret,
  endpointsOf,
  pinsOf,
  revokedPresets,
  withPresets,
  type AccessRecord,
} from './access/access-record.ts'
import { writeDashboardTokens } from './access/dashboard-tokens.ts'
import { newSecret } from './access/secrets.ts'
import { changeAccess, decodeAccess } from './access/stored-access.ts'
import { openBackupDestination, type BackupDestination } from './backups/backup-destination.ts'
import { takeBackups } from './backups/scheduled-backups.ts'
import { EnsembleServer } from './ensemble/ensemble-server.ts'
import type { HubEnsemble } from './ensemble/hub-ensemble.ts'
import { DiskWatch } from './health/disk-watch.ts'
import { HealthMonitor, type HealthSources } from './health/health-monitor.ts'
import { bucketAccessOf, fileOf, resolveHub, type HubOptions, type HubSettings } from './hub-options.ts'
import { lead } from './lead.ts'
import { openPort } from './port/hub-port.ts'
import { Intake } from './port/intake.ts'
import { Tunnels } from './port/tunnels.ts'
import { GuardedConnection } from './server/guarded-connection.ts'
import type { HubServer } from './server/hub-server.ts'
import { startOwnServer } from './server/own-server.ts'
import { guardFor } from './server/znode-guard.ts'

const CHORES_MS = 500

/** Resolves when applications are admitted. If it rejects, nothing stays open. @internal */
export async function startHub(options: HubOptions): Promise<Hub> {
  const hub = new Hub(resolveHub(options))
  try {
    await hub.start()
  } catch (error) {
    await hub.close()
    throw error
  }
  return hub
}

/** @internal */
export class Hub {
  /** Where it listens for applications. */
  endpoint!: Endpoint
  /** The record that is in force. */
  access!: AccessRecord
  /** Its cluster. */
  service!: HubService
  /** Absent unless the options ask for it. */
  dashboard: Gateway | undefined
  /** Whether the folder had no key before this start. */
  isNew = false
  readonly #settings: HubSettings
  readonly #intake = new Intake(nodeClock)
  readonly #tunnels: Tunnels
  readonly #health: HealthMonitor
  readonly #disk: DiskWatch
  readonly #lifecycle = new Lifecycle('the hub')
  readonly #failure = deferred<never>()
  /** In the order of the start. */
  readonly #ends: (() => unknown)[] = []
  #server!: HubServer
  #ensemble: HubEnsemble | undefined
  #isOpen = false
  #areTokensStale = false

  constructor(settings: HubSettings) {
    this.#settings = settings
    const logger = limitLogger(settings.logger, nodeClock)
    this.#disk = new DiskWatch(nodeClock, fileOf(settings, 'probe'))
    this.#health = new HealthMonitor(nodeClock, settings.logger, () => this.#healthSources())
    this.#tunnels = new Tunnels({
      clock: nodeClock,
      logger,
      hasPeers: settings.ensemble !== undefined,
      health: () => this.#health.current,
      onStream: (...opened) => this.#accept(...opened),
    })
    this.#failure.promise.catch(() => {})
  }

  /** Rejects if the server or the leader has ended by itself. */
  get failure(): Promise<never> {
    return this.#failure.promise
  }

  /** Use `startHub`. */
  async start(): Promise<void> {
    const { host, port, backups } = this.#settings
    this.#lifecycle.start()
    const place = backups && (await openBackupDestination(backups.folder, bucketAccessOf(this.#settings)))
    this.#ends.push(() => place?.close())
    // The port opens first, so that no supervisor kills a hub that reads a large folder.
    const listener = await openPort({ host, port }, nodeClock, {
      intake: this.#intake,
      isReady: () => this.#health.isReady,
      lacksQuorum: () => this.#server?.hasQuorum === false,
      onTls: (socket, progress) => this.#tunnels.accept(socket, progress),
      onZooKeeperClient: remote =>
        this.#settings.logger.log(
          'warn',
          "a ZooKeeper client cannot use the hub's port; run 'conclave services serve --zookeeper 2181' beside it, or give a Node.js program the hub's URL",
          { remote: formatEndpoint(remote) },
        ),
    })
    this.#ends.push(() => listener.close())
    this.endpoint = listener.endpoint
    // Clients wait for a single hub to start. A hub with peers refuses them meanwhile, so that they try another hub.
    if (this.#settings.ensemble !== undefined) this.#intake.open()
    await this.#startServer()
    const { service, isNew } = await lead(this.#server, this.#settings)
    this.service = service
    this.isNew = isNew
    this.#ends.push(() => service.close())
    service.closed.catch(this.#failure.reject)
    await this.#followAccess()
    this.#isOpen = true
    await this.#startDashboard()
    this.#startChores(place)
    this.#intake.open()
  }

  /** Resolves to the URL with a new secret. */
  async addSecret(grant: HubGrant): Promise<string> {
    const secret = newSecret()
    const access = await changeAccess(this.service.cluster.zk, record => addSecret(record, grant, secret))
    this.#setAccess(access)
    return formatHubUrl({ endpoints: endpointsOf(access), name: grant.name, secret, pins: pinsOf(access) })
  }

  /** The applications keep their sessions, and the workers their running tasks. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      const wasOpen = this.#isOpen
      this.#isOpen = false
      if (wasOpen) await this.service.announceStop()
      // In the same turn, so that the leader moves no task of a worker whose link has ended.
      this.#tunnels.close()
      this.#intake.close()
      const left = this.service?.close()
      left?.catch(() => {})
      for (const end of this.#ends.toReversed()) await end()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #startServer(): Promise<void> {
    const ensemble = (this.#ensemble = await this.#settings.ensemble?.())
    const server = ensemble && new EnsembleServer(ensemble, this.#settings)
    this.#server = server ?? (await startOwnServer(this.#settings))
    this.#ends.push(() => this.#server.close())
    this.#server.closed.catch(this.#failure.reject)
    // A hub that never finds a quorum must say why.
    for (const watch of ensemble?.supervisor === undefined ? [this.#health] : [this.#disk, this.#health]) {
      watch.start()
      this.#ends.push(() => watch.close())
    }
    await server?.start()
  }

  async #followAccess(): Promise<void> {
    const { presets = {}, host, also, logger } = this.#settings
    const { zk } = this.service.cluster
    const {
      address = { host: host === '0.0.0.0' || host === '::' ? hostname() : host, port: this.endpoint.port },
    } = this.#settings
    this.#setAccess(await changeAccess(zk, record => ({ ...withPresets(record, presets), address, also })))
    for (const preset of revokedPresets(this.access, presets))
      logger.log('warn', `${preset} has no effect, because it is revoked`)
    const znode = new NodeCache(zk, HUB_ACCESS_PATH)
    const update = (): void => {
      try {
        if (this.#lifecycle.state === 'started') this.#setAccess(decodeAccess(znode.current?.data ?? null))
      } catch (error) {
        logger.log('error', "a change of the hub's key and secrets is not applied", {
          reason: messageOf(error),
        })
      }
    }
    for (const name of ['added', 'changed', 'removed'] as const) znode.on(name, update)
    this.#ends.push(() => znode.close())
    await znode.start()
  }

  #setAccess(access: AccessRecord): void {
    this.#tunnels.setAccess(access)
    this.access = access
    if (this.#settings.dashboard !== undefined) this.#writeTokens()
  }

  /** Until this succeeds, a revoked secret still opens the dashboard. So the chores repeat it, and a start fails. */
  #writeTokens(): void {
    try {
      writeDashboardTokens(fileOf(this.#settings, 'tokens'), this.access.secrets)
      this.#areTokensStale = false
    } catch (error) {
      if (!this.#isOpen) throw error
      if (!this.#areTokensStale)
        this.#settings.logger.log('error', 'the dashboard keeps its earlier secrets for now', {
          reason: messageOf(error),
        })
      this.#areTokensStale = true
    }
  }

  async #startDashboard(): Promise<void> {
    const { dashboard, logger } = this.#settings
    if (dashboard === undefined) return
    const admitOwner = dashboard.admitOwner !== false && isLoopback(dashboard.host ?? '127.0.0.1')
    const gateway = await startGateway(this.service.cluster, {
      ...dashboard,
      tokensFile: fileOf(this.#settings, 'tokens'),
      admitOwner,
      certificates: this.#ensemble?.certificates,
      logger,
    })
    this.dashboard = gateway
    this.#ends.push(() => gateway.close())
  }

  #startChores(place: BackupDestination | undefined): void {
    const { backups, logger } = this.#settings
    const closing = new AbortController()
    const backingUp =
      backups &&
      takeBackups(
        {
          ...backups,
          place: place!,
          hubId: this.access.id,
          clock: nodeClock,
          logger,
          isInCharge: () => this.#ensemble === undefined || this.service.hasOffice,
          hasLeftStore: this.#settings.leavesDefaultStore
            ? async () => (await this.service.cluster.store.get()).state !== 'closing'
            : undefined,
          backup: (file, options) => this.service.backup(file, options),
          onWhole: info => recordBackup(this.service.cluster.zk, info),
        },
        closing.signal,
      )
    let timer: Timer
    const look = (): void => {
      if (this.#areTokensStale && this.#isOpen) this.#writeTokens()
      timer = nodeClock.setTimer(CHORES_MS, look)
    }
    look()
    this.#ends.push(() => (timer.cancel(), closing.abort(), backingUp))
  }

  #healthSources(): HealthSources {
    const { peers, node } = this.#ensemble ?? {}
    return {
      name: peers?.self ?? node?.nodeId ?? HUB_NODE_ID,
      kind: this.#settings.ensemble === undefined ? 'single' : peers === undefined ? 'guest' : 'peer',
      phase: this.#lifecycle.state !== 'started' ? 'stopping' : this.#isOpen ? 'open' : 'starting',
      server: this.#server,
      service: this.service,
      peers,
      disk: this.#disk.state,
    }
  }

  #accept(service: string, stream: TunnelStream, visitor: HubVisitor): void {
    if (this.service.canDefer(service, visitor))
      return this.#intake.defer(() => this.service.accept(service, stream, visitor))
    if (service !== 'zookeeper') return this.service.accept(service, stream, visitor)
    const guard = guardFor(visitor.grant, this.service.layout.cluster, this.#settings.logger)
    const explain = (): HubRefusal | undefined => {
      const { whyFull } = this.#health.current
      return whyFull === undefined ? undefined : { code: 'HUB_FAILED', message: whyFull }
    }
    this.#server.accept(new GuardedConnection(stream, guard, explain, this.#server.superPassword))
  }
}
