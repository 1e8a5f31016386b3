// A hub on Apache ZooKeeper. `QuorumWatch` finds a server that serves, and a `Relay` passes each connection on to it. If the hubs run
// the servers themselves, their own clients take that way too, so that its rules hold for every write.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { askServer, closeSession, ZooKeeper } from '@conclave/client'
import {
  codeOf,
  deferred,
  formatEndpoint,
  nodeClock,
  nodeNetwork,
  orAborted,
  sleep,
  type Connection,
  type Endpoint,
  type Listener,
} from '@conclave/core'
import { apachePassword, type Fullness } from '@conclave/server'
import { changeAccess, readAccess } from '../access/stored-access.ts'
import type { HubSettings } from '../hub-options.ts'
import { DiskReserve } from '../server/disk-reserve.ts'
import type { HubServer } from '../server/hub-server.ts'
import { memoryClient } from '../server/memory-client.ts'
import { superuserOf } from '../server/superuser.ts'
import { LeaseExpiry } from '../short-leases/lease-expiry.ts'
import { MAX_SHORT_LEASES } from '../short-leases/lease-folder.ts'
import { CreatorAcls } from './creator-acls.ts'
import type { HubEnsemble, ServerSupervisor } from './hub-ensemble.ts'
import { EAGER_SESSION, QuorumWatch } from './quorum-watch.ts'
import { fits, fullnessOf } from './relay-rules.ts'
import { Relay } from './relay.ts'

/** A stand-in does a lost leader's work long before this. */
const SESSION_MS = 10_000
const SEED_POLL_MS = 100
/** The hub measures the server's memory after this time, or after requests of this size. */
const GAUGE = { everyMs: 2_000, everyBytes: 4 * 1024 * 1024 }

/** Where the commands of the hub's user reach the servers. @internal */
export function relaySocketOf(dataDir: string): Endpoint {
  return { host: join(dataDir, 'conclave-server.relay'), port: 0 }
}

export class EnsembleServer implements HubServer {
  readonly client: HubServer['client']
  readonly node: HubEnsemble['node']
  readonly limits: HubServer['limits']
  readonly closed: Promise<unknown>
  readonly #ensemble: HubEnsemble
  readonly #settings: HubSettings
  /** The server of each connection that has one. */
  readonly #relays = new Map<Relay, string | undefined>()
  /** Absent if the server's disk is elsewhere. */
  readonly #reserve: DiskReserve | undefined
  #watch: QuorumWatch | undefined
  #socket: Listener | undefined
  /** Absent for servers that others run. */
  #shortLeases: { readonly zk: ZooKeeper; readonly expiry: LeaseExpiry } | undefined
  #sessionKey: string | undefined
  #fullness: Fullness = 'roomy'
  #gauged = { atMs: -Infinity, bytesSince: 0 }

  constructor(ensemble: HubEnsemble, settings: HubSettings) {
    const { connect, tls, node, supervisor } = ensemble
    const way =
      supervisor === undefined
        ? { connect, tls }
        : memoryClient(relaySocketOf(settings.dataDir), settings.dataDir, connection =>
            this.#relay(connection, false),
          )
    this.#ensemble = ensemble
    this.#settings = settings
    this.client = { ...way, sessionTimeoutMs: SESSION_MS }
    this.node = node
    this.#reserve = supervisor && new DiskReserve(settings.dataDir, settings.logger)
    this.limits = supervisor && (() => supervisor.limits)
    this.closed = supervisor?.closed ?? deferred().promise
  }

  get shortage(): HubServer['shortage'] {
    if (this.#reserve !== undefined && this.#reserve.fullness !== 'roomy') return 'disk'
    return this.#fullness === 'roomy' ? undefined : 'memory'
  }

  get isPeer(): boolean {
    return this.#ensemble.peers !== undefined
  }

  get hasQuorum(): boolean {
    return this.#watch?.hasQuorum === true
  }

  get superPassword(): string | undefined {
    return this.#ensemble.supervisor?.login.password
  }

  /** Resolves when a server serves, and this hub may use the cluster. Call `close` also after a failure. */
  async start(): Promise<void> {
    const { connect, tls, supervisor } = this.#ensemble
    const { auth, sasl, logger, signal } = this.#settings
    await this.#reserve?.makeRoom()
    const waiting = { waitForServer: supervisor === undefined, establishTimeoutMs: SESSION_MS }
    const watch = (this.#watch = await QuorumWatch.start(
      connect,
      { tls, auth, sasl: supervisor?.login ?? sasl, signal, ...waiting },
      {
        isServerDown: () => supervisor?.isDown === true,
        onQuorum: tookMs => {
          this.#shortLeases?.expiry.onProbed(tookMs)
          if (this.#sessionKey !== undefined) supervisor?.onQuorum()
          if (nodeClock.nowMs() >= this.#gauged.atMs + GAUGE.everyMs) void this.#gauge()
        },
      },
    ))
    watch.zk.on('state', ({ state }) => state === 'connected' && this.#followWatch())
    await orAborted(Promise.race([watch.firstQuorum, this.closed]), signal)
    // A hub that is refused leaves its folder as it was.
    await this.#reserve?.start()
    const lacksCluster = async (): Promise<boolean> =>
      (await readAccess(watch.zk).catch(unlessDisconnected)) === undefined
    for (let polls = 0; supervisor?.isSeed === false && (await lacksCluster()); polls++) {
      if (polls === 100)
        logger.log('warn', 'this hub waits until the founding hub has made or restored the cluster')
      await sleep(nodeClock, SEED_POLL_MS, signal)
    }
  }

  async prepare(zk: ZooKeeper): Promise<void> {
    if (this.#ensemble.supervisor !== undefined) {
      const made = randomBytes(32).toString('base64url')
      this.#sessionKey = (
        await changeAccess(zk, record => ({ ...record, sessionKey: record.sessionKey ?? made }))
      ).sessionKey
      await this.#expireShortLeases(this.#ensemble.supervisor)
    }
    // File permissions do not protect sockets on Windows.
    if (process.platform !== 'win32')
      this.#socket = await nodeNetwork.listen(relaySocketOf(this.#settings.dataDir), connection =>
        this.#relay(connection, false),
      )
  }

  accept(connection: Connection): void {
    this.#relay(connection, true)
  }

  async close(): Promise<void> {
    for (const relay of this.#relays.keys()) relay.destroy()
    this.#shortLeases?.expiry.close()
    // Its session has no znodes, so it can expire.
    await this.#shortLeases?.zk.detach()
    await Promise.all([this.#socket?.close(), this.#watch?.close(), this.#reserve?.close()])
    await this.#ensemble.supervisor?.close()
  }

  /** These clients bypass the relay, so the passwords of sessions are those of Apache. */
  async #expireShortLeases({ login }: ServerSupervisor): Promise<void> {
    const { connect, tls } = this.#ensemble
    const way = { tls, sasl: login }
    const auth = [superuserOf(login.password)]
    const zk = await ZooKeeper.connect(connect, { ...way, ...EAGER_SESSION, auth, waitForServer: false })
    const expiry = new LeaseExpiry({
      zk,
      logger: this.#settings.logger,
      permits: MAX_SHORT_LEASES,
      hasQuorum: () => this.hasQuorum,
      closeSession: (sessionId, signal) =>
        closeSession(connect, { sessionId, sessionPassword: apachePassword(sessionId) }, { ...way, signal }),
    })
    this.#shortLeases = { zk, expiry }
    expiry.start()
  }

  /** The connection waits for a server. A refusal would only raise the backoff of its client. */
  #relay(connection: Connection, isApplication: boolean): void {
    const watch = this.#watch!
    const relay: Relay = new Relay(connection, {
      sessionKey: this.#sessionKey,
      login: this.#ensemble.supervisor?.login,
      acls: isApplication && this.#ensemble.supervisor !== undefined ? new CreatorAcls() : undefined,
      fits: request => {
        if ((this.#gauged.bytesSince += request.length) >= GAUGE.everyBytes) void this.#gauge()
        this.#reserve?.onWrite(request.length)
        const disk = this.#reserve?.fullness ?? 'roomy'
        // A refusal frees no disk, and the leader needs its writes to remove tasks.
        return fits(request, this.#fullness, isApplication) && (!isApplication || fits(request, disk, true))
      },
      onClose: () => this.#relays.delete(relay),
    })
    this.#relays.set(relay, undefined)
    if (watch.zk.state === 'connected') this.#join(relay)
  }

  #join(relay: Relay): void {
    const { endpoint, platform } = this.#watch!.zk
    this.#relays.set(relay, formatEndpoint(endpoint!))
    relay.join(platform.network.connect(endpoint!))
  }

  /** The watch has found a server. If that is another server, the earlier one has failed. */
  #followWatch(): void {
    const present = formatEndpoint(this.#watch!.zk.endpoint!)
    for (const [relay, server] of this.#relays)
      if (server === undefined) this.#join(relay)
      else if (server !== present) relay.destroy()
  }

  async #gauge(): Promise<void> {
    const { endpoint, platform } = this.#watch!.zk
    const { supervisor } = this.#ensemble
    this.#gauged = { atMs: nodeClock.nowMs(), bytesSince: 0 }
    if (supervisor === undefined || endpoint === undefined) return
    const figures = await askServer(platform, endpoint, 'mntr').catch(() => '')
    this.#fullness = fullnessOf(figures, supervisor.limits.znodeBytes) ?? this.#fullness
  }
}

function unlessDisconnected(error: unknown): undefined {
  if (codeOf(error) !== 'CONNECTION_LOSS' && codeOf(error) !== 'SESSION_EXPIRED') throw error
}
