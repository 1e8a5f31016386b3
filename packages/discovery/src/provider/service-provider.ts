import { checkOptions, codeOf, UsageError, type OptionNames, type Platform } from '@conclave/core'
import { lend, type CachedZnode, type NodeCache, type WaitOptions } from '@conclave/recipes'
import { originalInstances, type ServiceCache, type ServiceCacheOptions } from '../cache/service-cache.ts'
import { decodeDepartures } from '../departures.ts'
import { isUnreachable } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { FailureMemory } from './failure-memory.ts'
import { LossGuard } from './loss-guard.ts'
import { membersOf } from './request-options.ts'
import { fetchFromService, type RequestContext } from './service-fetch.ts'
import { ServiceRequest, type Sender, type ServiceRequestInit } from './service-request.ts'
import { applyStrategy, roundRobin, type ProviderStrategy } from './strategies.ts'

export interface ServiceProviderOptions extends ServiceCacheOptions {
  /** Default `roundRobin()`. */
  readonly strategy?: ProviderStrategy | undefined
  /** Only instances with all these tags are chosen. Default none. */
  readonly tags?: readonly string[] | undefined
  /**
   * How long lost instances are still used if almost all are lost at once, in milliseconds. 0: never. Default
   * 60,000.
   */
  readonly keepLostMs?: number | undefined
  /** Sends the requests of `fetch`. Default: the `fetch` of Node.js. */
  readonly fetch?: typeof fetch | undefined
}

export interface PickOptions {
  /** The routing key, such as the id of a user. `consistentHash` needs it. */
  readonly key?: string | undefined
  /** The ids of instances that must not be chosen, for example because they have just failed. */
  readonly except?: ReadonlySet<string> | undefined
}

type OptionsWithPlatform = ServiceProviderOptions & {
  readonly platform: Pick<Platform, 'clock' | 'random'>
  /** The znode of the service, which names the instances that have left on purpose. @internal */
  readonly service?: NodeCache | undefined
  /** The instances that a closing connection keeps for its running tasks. @internal */
  readonly draining?: (() => readonly ServiceInstance[]) | undefined
}

const PICK_OPTIONS: OptionNames<PickOptions> = { key: true, except: true }

/** Lets a `Service` send its own requests through a provider. */
export let requestContextOf: (provider: ServiceProvider) => RequestContext

/**
 * Chooses instances of a service.
 *
 * Guarantees: it chooses only instances that are up, and avoids those that have failed. After a pause, one
 * request tries such an instance again. If all have failed, it chooses among all. If almost all instances
 * disappear at once, it uses them for a limited time, because then ZooKeeper or a common dependency may have
 * failed. An instance that has unregistered is never among them. If no instance is up while a cluster connection
 * closes, its running tasks can still use that connection's own instances.
 *
 * Suspended, and session lost: it uses the last known instances.
 *
 * Znodes: those of `ServiceRegistry`.
 */
export class ServiceProvider {
  readonly #serviceName: string
  readonly #platform: Pick<Platform, 'clock' | 'random'>
  readonly #cache: ServiceCache
  readonly #strategy: ProviderStrategy
  readonly #tags: readonly string[]
  readonly #sender: Sender
  readonly #failures = new FailureMemory()
  readonly #guard: LossGuard
  readonly #service: NodeCache | undefined
  readonly #draining: OptionsWithPlatform['draining']
  #isStarted = false

  /** Use `ServiceRegistry.provider` instead. The provider starts and closes the cache. */
  constructor(serviceName: string, cache: ServiceCache, options: OptionsWithPlatform) {
    this.#serviceName = serviceName
    this.#platform = options.platform
    this.#cache = cache
    this.#strategy = options.strategy ?? roundRobin()
    this.#tags = options.tags ?? []
    this.#sender = { clock: options.platform.clock, fetch: options.fetch ?? fetch }
    this.#guard = new LossGuard(options.keepLostMs ?? 60_000)
    this.#service = options.service
    this.#draining = options.draining
    const onService = ({ data }: CachedZnode): void => this.#guard.departed(decodeDepartures(data) ?? [])
    this.#service?.on('added', onService)
    this.#service?.on('changed', onService)
    cache.on('added', instance => this.#guard.added(instance, this.#nowMs()))
    cache.on('removed', instance => this.#guard.removed(instance, this.#nowMs()))
  }

  /** Resolves when the present instances are known. */
  async start(options: WaitOptions = {}): Promise<void> {
    // The cache refuses a second start, which must not harm the first.
    if (this.#isStarted) return this.#cache.start(options)
    this.#isStarted = true
    const reading = this.#service?.start(options).catch((error: unknown) => {
      // A provider also works without the permission to read the departures.
      if (codeOf(error) === 'ABORTED' || codeOf(error) === 'TIMEOUT') throw error
    })
    try {
      await Promise.all([this.#cache.start(options), reading])
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Ends the updates. Idempotent. */
  close(): Promise<void> {
    void this.#service?.close()
    return this.#cache.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The instances that can be chosen now, in no order. */
  get current(): readonly ServiceInstance[] {
    return this.#offered.map(instance => this.#lend(instance))
  }

  get #known(): readonly ServiceInstance[] {
    const listed = originalInstances(this.#cache)
    return this.#guard.guard(listed, this.#nowMs())
  }

  get #offered(): readonly ServiceInstance[] {
    const isOffered = ({ status, tags }: ServiceInstance): boolean =>
      status === 'up' && this.#tags.every(tag => tags.includes(tag))
    const offered = this.#known.filter(isOffered)
    return offered.length > 0 ? offered : (this.#draining?.().filter(isOffered) ?? offered)
  }

  /** Chooses an instance, or `undefined` if there is none. */
  pick(options: PickOptions = {}): ServiceInstance | undefined {
    checkOptions('pick', options, PICK_OPTIONS)
    const chosen = this.#pick(options.key, options.except)
    return chosen && this.#lend(chosen)
  }

  #pick(key: string | undefined, except: ReadonlySet<string> | undefined): ServiceInstance | undefined {
    if (!this.#isStarted) throw new UsageError(`start the provider of ${this.#serviceName} before you use it`)
    const nowMs = this.#nowMs()
    const offered = withoutNeedlessFallbacks(this.#offered)
    const allowed = except === undefined ? offered : offered.filter(({ id }) => !except.has(id))
    const usable = this.#failures.usable(allowed, nowMs)
    if (usable.length === 0) return undefined
    const chosen = applyStrategy(this.#strategy, usable, { key, random: this.#platform.random })
    if (chosen !== undefined) this.#failures.chosen(chosen.id, nowMs)
    return chosen
  }

  /** The instance could not serve a request. It is avoided for a while, and longer after each failure. */
  reportFailure({ id }: ServiceInstance): void {
    this.#failures.failed(id, this.#nowMs())
  }

  /** The instance has served a request. It is not avoided any more. */
  reportSuccess({ id }: ServiceInstance): void {
    this.#failures.succeeded(id)
  }

  /**
   * Sends an HTTP request to an instance, like the `fetch` of Node.js. If the instance cannot be reached, the
   * next one gets the request. If it fails later, or answers with status 502, 503 or 504, another instance
   * gets only requests that are idempotent. Those also move to another instance if the session of the first expires.
   * Rejects with `ServiceUnavailableError` if no instance answers.
   */
  async fetch(path: string, init: ServiceRequestInit = {}): Promise<Response> {
    const request = new ServiceRequest(this.#sender, path, membersOf(init ?? {}))
    // A subclass or a spy may have replaced `pick`.
    const pick: RequestContext['pick'] = (key, except) => this.pick({ key, except })
    return fetchFromService({ ...requestContextOf(this), pick }, request)
  }

  static {
    requestContextOf = provider => ({
      serviceName: provider.#serviceName,
      provider,
      pick: (key, except) => provider.#pick(key, except),
      known: () => provider.#known,
      mayHaveDeparted: instance => provider.#service === undefined || provider.#guard.hasDeparted(instance),
      hasReadyInstance: () =>
        provider.#known.some(({ status, isFallback }) => status === 'up' && !isFallback),
      holdTrial: ({ id }) => provider.#failures.holdTrial(id, provider.#nowMs()),
      reportUnresponsive: ({ id }, error) => provider.#onUnresponsive(id, isUnreachable(error)),
      reportUnreachable: ({ id }) => provider.#onUnresponsive(id, true),
      watchUnreachable: ({ id }) => {
        const sinceMs = provider.#nowMs()
        return () => provider.#failures.isUnreachableSince(id, sinceMs)
      },
      isLost: instance =>
        !provider.#guard.hasDeparted(instance) && !provider.#known.some(({ id }) => id === instance.id),
    })
  }

  #onUnresponsive(id: string, isMachineSilent: boolean): void {
    this.#failures.failed(id, this.#nowMs(), true)
    if (isMachineSilent) this.#failures.foundUnreachable(id, this.#nowMs())
  }

  /** The instances of a borrowed list belong to the caller. */
  #lend(instance: ServiceInstance): ServiceInstance {
    return lend(instance)
  }

  #nowMs(): number {
    return this.#platform.clock.nowMs()
  }
}

/** A starting replica sees its own instance beside the ready instances, but must not call it. */
function withoutNeedlessFallbacks(instances: readonly ServiceInstance[]): readonly ServiceInstance[] {
  const ready = instances.filter(({ isFallback }) => !isFallback)
  return ready.length > 0 ? ready : instances
}
