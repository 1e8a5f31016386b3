import { ClientClosedError, shutdownOf, type ZooKeeper } from '@conclave/client'
import {
  agentVerdict,
  awaitAgentVerdict,
  checkOptions,
  codeOf,
  Lifecycle,
  onAgentVerdict,
  orAborted,
  reportToAgent,
  type InstanceReport,
  TypedEmitter,
  UsageError,
  type OptionNames,
} from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import {
  awaitBriefly,
  awaitCleanUp,
  lend,
  limited,
  limitsOf,
  PersistentNode,
  type WaitOptions,
} from '@conclave/recipes'
import { announceDeparture } from './departures.ts'
import { HealthMonitor, type Health, type HealthOptions } from './health/health-monitor.ts'
import { leaveOnClose, NOTICE_MS, type RegisterOptions } from './leave-on-close.ts'
import { ReadyPeers } from './ready-peers.ts'
import { encodeInstance, isInMaintenance, type ServiceInstance } from './service-instance.ts'
import type { InstanceFormat } from './spring-record.ts'
import { setStarting, startingAt } from './starting-instances.ts'

interface Registered<Payload> {
  readonly instance: ServiceInstance<Payload>
  readonly health: HealthOptions | undefined
  /** Where the instance takes changes of its maintenance while it fails its checks. @internal */
  readonly failingPath?: string | undefined
  /** Default `true`. @internal */
  readonly hasProviders?: boolean | undefined
  /** Default `curator`. @internal */
  readonly format?: InstanceFormat | undefined
}

const OPTIONS: OptionNames<RegisterOptions> = {
  server: true,
  noticeMs: true,
  listWhileStarting: true,
  signal: true,
  timeoutMs: true,
}

const followings = new WeakMap<object, Promise<void>>()

/** Within a listener of `health`: resolves when the registry shows that change, or has refused it. @internal */
export async function untilFollowed(registration: Registration): Promise<void> {
  await followings.get(registration)
}

/**
 * Keeps an instance registered until `unregister` or the client's `close`, also in new sessions. With health checks, the instance is
 * listed only while it is healthy. While its agent's check does not pass, it is listed only if no other instance is ready.
 */
export class Registration<Payload = unknown> {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #lifecycle: Lifecycle
  readonly #monitor: HealthMonitor | undefined
  readonly #events = new TypedEmitter<{ health: Health }>()
  readonly #hasProviders: boolean
  readonly #format: InstanceFormat | undefined
  #instance: ServiceInstance<Payload>
  /** Somebody else has taken the instance out of service. See `ServiceRegistry.setMaintenance`. */
  #isInMaintenance = false
  /** The znode, while the instance is listed. */
  #node: PersistentNode | undefined
  readonly #failingPath: string | undefined
  /** The znode, while the instance is not listed. */
  #standIn: PersistentNode | undefined
  /** Resolves when the server has created or refused the stand-in. */
  #standInStart: Promise<void> | undefined
  /** Resolves when the znode of an earlier listing is gone. */
  #removal: Promise<void> = Promise.resolve()
  /** Set while the instance is healthy, but may be listed only as a fallback. */
  #peers: ReadyPeers | undefined
  /** The znode that the server has confirmed last. */
  #listed: PersistentNode | undefined
  #reported: InstanceReport['state'] | undefined
  #departure: Promise<void> | undefined
  #cancelLeaveOnClose = (): void => {}
  #offVerdict = (): void => {}
  #hasStarted = false
  #listsWhileStarting = false

  /** Use `ServiceRegistry.register` instead. */
  constructor(zk: ZooKeeper, path: string, options: Registered<Payload>) {
    this.#zk = zk
    this.#path = path
    this.#hasProviders = options.hasProviders ?? true
    this.#format = options.format
    this.#failingPath = options.failingPath
    this.#instance = options.instance
    this.#lifecycle = new Lifecycle(`the registration of ${path}`)
    this.#monitor = options.health && new HealthMonitor(zk.platform, options.health)
  }

  /** The present description. The znode gets it as soon as a server can be reached. */
  get instance(): ServiceInstance<Payload> {
    const instance = lend(this.#instance)
    return this.#isInMaintenance ? { ...instance, status: 'outOfService' } : instance
  }

  /** The result of the health checks. An instance without checks is always healthy. */
  get health(): Health {
    return lend(this.#monitor?.current) ?? { isHealthy: true, problem: undefined }
  }

  /** Calls the listener when the instance becomes healthy or unhealthy. The returned function removes it. */
  on(name: 'health', listener: (health: Health) => void): () => void {
    return this.#events.on(name, listener)
  }

  /**
   * Resolves when the instance is listed, when its first health check has failed, or when its listing waits for the check of
   * its agent. Rejects when the server refuses the instance.
   */
  async start(options: RegisterOptions = {}): Promise<void> {
    checkOptions('register', options, OPTIONS)
    const zk = this.#zk
    const { listWhileStarting = false } = options
    if (typeof listWhileStarting !== 'boolean')
      throw new UsageError('listWhileStarting must be true or false')
    this.#lifecycle.start()
    this.#listsWhileStarting = listWhileStarting
    this.#refuseWhileClosing()
    const listed = () => this.#node && { servicePath: parentPath(this.#path), instance: this.instance }
    if (this.#hasProviders)
      this.#cancelLeaveOnClose = leaveOnClose(zk, () => this.unregister(), options, listed)
    try {
      await limited(
        zk.platform.clock,
        `the registration of ${this.#path}`,
        limitsOf(options),
        async signal => {
          if (this.#monitor !== undefined) await orAborted(this.#monitor.start(), signal)
          if (this.#hasProviders) await orAborted(awaitAgentVerdict(), signal)
          // The next check or verdict may come before a slow server answers.
          for (let followed: string | undefined; followed !== this.#circumstances;) {
            followed = this.#circumstances
            await this.#follow({ signal })
            if (this.#peers !== undefined) await orAborted(this.#peers.known, signal)
          }
        },
      )
      this.#refuseWhileClosing()
    } catch (error) {
      await awaitBriefly(zk, this.unregister()).catch(() => {})
      throw error
    }
    this.#hasStarted = true
    if (this.#hasProviders && this.#lifecycle.state === 'started')
      this.#offVerdict = onAgentVerdict(() => this.#followAgent())
    let { isHealthy } = this.health
    this.#monitor?.on('checked', health => {
      if (this.#zk.state === 'closed') return void this.unregister()
      // If the server refuses this, the next check tries it again.
      const following = this.#follow().catch(() => {})
      followings.set(this, following)
      if (health.isHealthy !== isHealthy) this.#events.emit('health', { ...health })
      isHealthy = health.isHealthy
    })
  }

  /** Everything that decides about the listing. */
  get #circumstances(): string {
    return [this.health.isHealthy, this.#isFallback, this.#peers?.exist].join()
  }

  #followAgent(): void {
    if (!this.#hasStarted || this.#zk.state === 'closed') return
    this.#follow().catch((error: unknown) => {
      if (this.#lifecycle.state === 'started' && this.#zk.state !== 'closed')
        shutdownOf(this.#zk).warn('the server refuses to list an instance', {
          path: this.#path,
          code: codeOf(error),
        })
    })
  }

  #refuseWhileClosing(): void {
    if (this.#hasProviders && shutdownOf(this.#zk).hasBegun('leave')) {
      throw new ClientClosedError({ operation: 'register', path: this.#path })
    }
  }

  /** Publishes a new payload. If the wait ends first, the payload is published later. */
  update(payload: Payload, options: WaitOptions = {}): Promise<void> {
    return this.#change({ ...this.#instance, payload }, options)
  }

  /** Asks the users of the service to avoid this instance (`outOfService`) or to use it again (`up`). */
  setStatus(status: ServiceInstance['status'], options: WaitOptions = {}): Promise<void> {
    return this.#change({ ...this.#instance, status }, options)
  }

  async #change(instance: ServiceInstance<Payload>, options: WaitOptions): Promise<void> {
    this.#lifecycle.assertOpen()
    await limited(this.#zk.platform.clock, `changing ${this.#path}`, limitsOf(options), async signal => {
      signal.throwIfAborted()
      this.#instance = instance
      this.#updateStandIn()
      this.#showToOwnThread()
      await this.#node?.setData(this.#data, { signal })
    })
  }

  /**
   * Ends the registration. Resolves when the znode is gone, or after three seconds without a server. The deletion then goes
   * on in the background. Idempotent.
   */
  unregister(): Promise<void> {
    return this.#lifecycle.close(() =>
      awaitCleanUp(this.#zk, this.#leave()).finally(this.#cancelLeaveOnClose),
    )
  }

  async #leave(): Promise<void> {
    this.#monitor?.close()
    this.#offVerdict()
    if (this.#hasProviders) await this.#announceDeparture()
    return this.#follow()
  }

  async #announceDeparture(): Promise<void> {
    this.#departure ??= announceDeparture(this.#zk, parentPath(this.#path), this.#instance)
    if (this.#zk.state === 'connected') await this.#departure
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.unregister()
  }

  get #data(): string {
    return this.#encode(this.#isFallback)
  }

  /** A stand-in with the fallback mark gets the writes of `fetchAll`. */
  get #standInData(): string {
    return this.#encode(this.#wantsWrites)
  }

  /** Whether the instance may serve soon, even if it is not listed now. */
  get #wantsWrites(): boolean {
    const state = this.#hasProviders ? agentVerdict()?.state : undefined
    return this.#isHealthy && state !== undefined && state !== 'draining'
  }

  #encode(isFallback: boolean): string {
    const instance: ServiceInstance = isFallback ? { ...this.#instance, isFallback: true } : this.#instance
    return encodeInstance(instance, { isInMaintenance: this.#isInMaintenance, format: this.#format })
  }

  get #isFallback(): boolean {
    if (this.#listsWhileStarting && agentVerdict()?.state === 'starting') return false
    return this.#hasProviders && agentVerdict()?.isVouched === false
  }

  get #isListed(): boolean {
    return this.#node !== undefined && this.#node === this.#listed
  }

  get #isHealthy(): boolean {
    return this.#lifecycle.state === 'started' && this.health.isHealthy
  }

  /** A fallback stays as it is until it knows the other instances. */
  get #isWanted(): boolean {
    return this.#isHealthy && (this.#peers === undefined || !(this.#peers.exist ?? this.#node === undefined))
  }

  async #follow(options: WaitOptions = {}): Promise<void> {
    this.#followVerdict()
    this.#showToOwnThread()
    this.#report()
    // The listing works without the stand-in, so neither a refusal nor a missing server may hold up the registration.
    const standIn = this.#followWithStandIn(options).catch(() => {})
    // The stand-in and the listing overlap, so that no write of `fetchAll` falls between them.
    const isUnlisting = this.#node !== undefined && !this.#isWanted
    if (isUnlisting && this.#wantsWrites) await this.#standInStart
    await this.#followWithListing(options)
    if (this.#isWanted) this.#followWithStandIn(options).catch(() => {})
    if (this.#zk.state === 'connected') await standIn
  }

  #showToOwnThread(): void {
    const [servicePath, { id }] = [parentPath(this.#path), this.#instance]
    const hide = (): void => setStarting(servicePath, id, undefined)
    if (!this.#wantsWrites) hide()
    else if (this.#isFallback && agentVerdict()?.state === 'starting')
      setStarting(servicePath, id, { ...this.instance, isFallback: true })
    // The instance stays until the caches have its listing, so that they report no removal.
    else if (startingAt(servicePath).has(id))
      this.#zk.platform.clock.setTimer(NOTICE_MS, hide, { unref: true })
  }

  #followVerdict(): void {
    const node = this.#node
    const marking = node !== undefined && node.data !== this.#data ? node.setData(this.#data) : undefined
    const marked = Promise.resolve(marking).catch(() => {})
    if (this.#isHealthy && this.#isFallback) {
      // Providers abandon their requests to an instance that vanishes without notice.
      const announced = agentVerdict()?.state === 'draining' ? this.#announceDeparture() : undefined
      this.#peers ??= new ReadyPeers(this.#zk, this.#path, Promise.all([marked, announced]), () =>
        this.#followAgent(),
      )
    } else {
      this.#peers?.close()
      this.#peers = undefined
    }
  }

  /** The agent's port avoids a failing instance, and a restart keeps the old replica until clients can find this one. */
  #report(): void {
    if (!this.#hasProviders) return
    const { serviceName, port, sslPort } = this.#instance
    let state: InstanceReport['state'] = 'waiting'
    if (this.#lifecycle.state !== 'started') state = 'left'
    else if (!this.health.isHealthy || this.health.problem !== undefined) state = 'failing'
    else if (this.#isListed && !this.#isFallback) state = 'listed'
    if (state !== this.#reported)
      reportToAgent({ type: 'instance', path: this.#path, serviceName, port: port ?? sslPort, state })
    this.#reported = state
  }

  async #followWithStandIn(options: WaitOptions): Promise<void> {
    const present = this.#standIn
    if (this.#lifecycle.state !== 'started' || this.#isWanted) {
      if (this.#wantsWrites && !this.#isListed) return
      this.#standIn = undefined
      return present?.close()
    }
    this.#updateStandIn()
    if (present !== undefined || this.#failingPath === undefined) return
    if (this.#isHealthy && this.#peers?.exist === undefined) return
    this.#standIn = this.#createNode(this.#failingPath, () => this.#standInData)
    this.#standInStart = this.#standIn.start(options).catch(() => {})
    await this.#standInStart
  }

  #updateStandIn(): void {
    if (this.#standIn !== undefined && this.#standIn.data !== this.#standInData)
      this.#standIn.setData(this.#standInData).catch(() => {})
  }

  async #followWithListing(options: WaitOptions): Promise<void> {
    if (!this.#isWanted) {
      if (this.#node !== undefined) this.#removal = this.#node.close()
      this.#node = undefined
      return this.#removal
    }
    if (this.#node !== undefined) return
    const node = this.#createNode(this.#path, () => this.#data)
    this.#node = node
    try {
      await node.start(options)
    } catch (error) {
      // A newer call has withdrawn this listing.
      if (this.#node !== node && this.#hasStarted) return
      if (this.#node === node) this.#node = undefined
      throw error
    }
    this.#listed = node
    if (this.#hasProviders) reportToAgent({ type: 'registered' })
    this.#report()
  }

  #createNode(path: string, dataOf: () => string): PersistentNode {
    return new PersistentNode(this.#zk, path, {
      data: dataOf(),
      merge: written => {
        this.#isInMaintenance = isInMaintenance(written)
        return dataOf()
      },
    })
  }
}
