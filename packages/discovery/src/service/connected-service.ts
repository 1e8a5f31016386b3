import type { Server } from 'node:net'
import { checkDuration, outsideRequests, sheddable, type ZooKeeper } from '@conclave/client'
import {
  checkOptions,
  ClosedError,
  isLoopback,
  isRecord,
  orAborted,
  TimeoutError,
  UsageError,
  type OptionNames,
} from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { lend, type Leadership } from '@conclave/recipes'
import { NOTICE_MS } from '../leave-on-close.ts'
import { electionOf, serviceNameOf } from '../problems/problem-record.ts'
import { ProblemReporter } from '../problems/problem-reporter.ts'
import type { Transport } from '../provider/fetch-transport.ts'
import { membersOf } from '../provider/request-options.ts'
import {
  fetchFromAll,
  fetchFromService,
  type InstanceResponse,
  type RequestContext,
} from '../provider/service-fetch.ts'
import { requestContextOf, type ServiceProviderOptions } from '../provider/service-provider.ts'
import { ServiceRequest, type Address } from '../provider/service-request.ts'
import { ReachSurvey } from '../reach/reach-survey.ts'
import type { Registration } from '../registration.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { PROVIDER_OPTIONS, ServiceRegistry, standInsPath } from '../service-registry.ts'
import { checkKey } from '../shards/shard-key.ts'
import { ShardOwner } from '../shards/shard-owner.ts'
import { shardPathsOf, type ShardPaths } from '../shards/shard-records.ts'
import { ShardRoute } from '../shards/shard-route.ts'
import type { FindOwnerOptions, OwnerAddress, ShardLease, ShardOptions, Shards } from '../shards/shards.ts'
import { isOwnUnchecked } from '../starting-instances.ts'
import { DrainingServer } from './draining-server.ts'
import { explainShutdown } from './explain-shutdown.ts'
import { watchInstanceLoss } from './instance-loss.ts'
import { LeaderRoute } from './leader-route.ts'
import { withOutageProbes } from './outage-probes.ts'
import { OwnReadiness } from './own-readiness.ts'
import type { ServicePaths } from './ready-candidates.ts'
import { addressOfServer } from './server-address.ts'
import { ServiceLeader } from './service-leader.ts'
import type {
  Service,
  ServiceFetchInit,
  ServiceLeadOptions,
  ServiceOptions,
  ServiceRegisterOptions,
} from './service.ts'
import { transportOf } from './transport-option.ts'
import { UnreadyInstances } from './unready-instances.ts'
import { SHED_REQUEST } from './shed-request.ts'

/** Covers the failover after a freeze, which takes a session timeout. */
const FETCH_TIMEOUT_MS = 30_000

const OPTIONS: OptionNames<ServiceOptions> = {
  ...PROVIDER_OPTIONS,
  format: true,
  transport: true,
}

const REGISTER_OPTIONS: OptionNames<ServiceRegisterOptions> = {
  id: true,
  address: true,
  port: true,
  sslPort: true,
  payload: true,
  tags: true,
  zone: true,
  weight: true,
  health: true,
  status: true,
  noticeMs: true,
  listWhileStarting: true,
  signal: true,
  timeoutMs: true,
}

/** See `Service`. Each part starts at its first use, and ends with the client. */
export class ConnectedService implements Service {
  readonly name: string
  readonly #zk: ZooKeeper
  readonly #options: ServiceProviderOptions
  readonly #paths: ServicePaths
  readonly #registry: ServiceRegistry
  readonly #leader: ServiceLeader
  readonly #route: LeaderRoute
  readonly #problems: ProblemReporter
  readonly #transport: Transport
  readonly #shardPaths: ShardPaths
  readonly #shardRoute: ShardRoute
  readonly #unready: UnreadyInstances
  #shards: { readonly isServing: boolean } | undefined
  #loading: Promise<RequestContext> | undefined
  #loaded: RequestContext | undefined

  constructor(zk: ZooKeeper, path: string, options: ServiceOptions = {}) {
    checkOptions('service', options, OPTIONS)
    const { format, transport: _transport, ...providerOptions } = options
    if (typeof options.strategy === 'string')
      throw new UsageError('strategy must be a function, such as roundRobin()')
    this.#transport = transportOf(zk, options)
    const basePath = parentPath(path)
    this.name = baseName(path)
    const election = electionOf(serviceNameOf(path))
    this.#zk = zk
    this.#options = providerOptions
    this.#registry = new ServiceRegistry(zk, basePath, { format })
    this.#paths = { election, instances: path }
    this.#leader = new ServiceLeader(zk, this.#paths, this.name)
    const watchLoss = (address: Address): (() => boolean) =>
      outsideRequests(() => watchInstanceLoss(address, this.#load(), this.#unready))
    this.#route = new LeaderRoute(zk, election, this.name, watchLoss)
    this.#shardPaths = shardPathsOf(serviceNameOf(path))
    this.#shardRoute = new ShardRoute(zk, this.#shardPaths, this.name)
    this.#unready = new UnreadyInstances(zk, standInsPath(basePath, this.name), providerOptions)
    this.#problems = new ProblemReporter(zk, path)
    // Load at once, so that even the first call works during an outage of the servers.
    // That call repeats a load that has failed, and reports its error.
    void outsideRequests(() => Promise.allSettled([this.#load(), this.#unready.load()]))
  }

  async register<Payload = null>(
    server: Server,
    options: ServiceRegisterOptions<Payload> = {},
  ): Promise<Registration<Payload>> {
    checkOptions('register', options, REGISTER_OPTIONS)
    const { noticeMs = NOTICE_MS, listWhileStarting, signal, timeoutMs, ...description } = options
    if (this.#leader.isCampaigning)
      throw new UsageError(
        `stop lead with its signal before you register again, because the election of ${this.name} has the present address`,
      )
    if (this.#shards?.isServing)
      throw new UsageError(
        `stop serve with its signal before you register again, because the shards of ${this.name} have the present address`,
      )
    const draining = DrainingServer.of(this.#zk, server)
    const address = await addressOfServer(this.#zk, server, description)
    const registration = await this.#registry.register<Payload>(
      { ...description, ...address, serviceName: this.name },
      { server: draining, noticeMs, listWhileStarting, signal, timeoutMs },
    )
    const readiness = new OwnReadiness(registration, description.health)
    this.#leader.candidacy?.survey?.close()
    const survey = this.#startSurvey(registration.instance)
    this.#leader.candidacy = { address: registration.instance, noticeMs, readiness, survey }
    return registration
  }

  fetch(path: string, init?: ServiceFetchInit): Promise<Response> {
    return this.#send(path, init, async request => fetchFromService(await this.#instances(request), request))
  }

  fetchAll(path: string, init?: ServiceFetchInit): Promise<InstanceResponse[]> {
    return this.#send(path, init, async request => {
      refuseStream('fetchAll', request)
      const { includeUnready } = init ?? {}
      if (includeUnready !== undefined && typeof includeUnready !== 'boolean')
        throw new UsageError('includeUnready must be true or false')
      const deliversToUnready = includeUnready === undefined && !request.isSafe
      // Load both lists first, so that all requests start together, even in a script that exits after this call.
      const loading = deliversToUnready ? orAborted(this.#unready.loadBriefly(), request.signal) : undefined
      const choosing = Promise.all([this.#instances(request), loading]).then(([context]) => ({
        context,
        listed: this.#awaited(context),
      }))
      if (deliversToUnready) {
        // The delivery outlasts this call, so it has its own deadline, and ignores the caller's signal.
        const deliver = async (copy: ServiceRequest): Promise<void> => {
          const { context, listed } = await choosing
          await this.#unready.deliver(context, copy, listed)
        }
        const delivering = this.#send(path, { ...membersOf(init!), signal: null }, deliver, true)
        // Only `choosing` can reject, and the caller gets that error.
        delivering.catch(() => {})
      }
      const { context, listed } = await choosing
      if (includeUnready !== true) return fetchFromAll(context, request, listed)
      const all = await this.#unready.withListed(context, request.signal)
      const isLost: RequestContext['isLost'] = instance =>
        context.isLost(instance) && !this.#unready.has(instance)
      return fetchFromAll({ ...context, isLost }, request, all.map(lend))
    })
  }

  fetchLeader(path: string, init?: ServiceFetchInit): Promise<Response> {
    return this.#send(path, init, request => {
      refuseStream('fetchLeader', request)
      return this.#route.fetch(request).catch((error: unknown) => {
        throw this.#leader.candidacy === undefined
          ? error
          : explainShutdown(this.#zk, request, error, 'campaigns')
      })
    })
  }

  fetchOwner(key: string, path: string, init?: ServiceFetchInit): Promise<Response> {
    return this.#send(path, init, request => {
      checkKey('fetchOwner', key)
      refuseStream('fetchOwner', request)
      return this.#shardRoute.fetch(key, request).catch((error: unknown) => {
        throw this.#shards === undefined ? error : explainShutdown(this.#zk, request, error, 'owns shards')
      })
    })
  }

  async findOwner(key: string, options: FindOwnerOptions = {}): Promise<OwnerAddress> {
    checkKey('findOwner', key)
    checkOptions('findOwner', options, { signal: true, timeoutMs: true })
    checkDuration('timeoutMs', options.timeoutMs)
    if (this.#zk.state === 'closed') throw new ClosedError(`the connection of the service ${this.name}`)
    return this.#shardRoute.findOwner(key, options.timeoutMs ?? FETCH_TIMEOUT_MS, options.signal)
  }

  shards<State>(
    count: number,
    load: (lease: ShardLease) => State | PromiseLike<State>,
    options: ShardOptions<State> = {},
  ): Shards<State> {
    checkOptions('shards', options, { unload: true, maxConcurrentLoads: true })
    if (this.#shards !== undefined)
      throw new UsageError(
        `the service ${this.name} already has shards: call shards once, and share its result`,
      )
    const shards = new ShardOwner(this.#zk, {
      paths: this.#shardPaths,
      serviceName: this.name,
      count,
      load,
      unload: options.unload,
      maxConcurrentLoads: options.maxConcurrentLoads,
      candidacy: () => this.#leader.candidacy,
    })
    this.#shards = shards
    return shards
  }

  async lead(
    work: (leadership: Leadership) => unknown = () => {},
    options: ServiceLeadOptions = {},
  ): Promise<void> {
    if (typeof work !== 'function')
      throw new UsageError('lead takes a function first: write lead(undefined, options) to pass only options')
    checkOptions('lead', options, { signal: true, drainTimeoutMs: true, preferReady: true })
    if (options.preferReady !== undefined && typeof options.preferReady !== 'boolean')
      throw new UsageError('preferReady must be true or false')
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    // A second call rejects, but leaves the first campaign running.
    if (this.#leader.isCampaigning) return this.#leader.lead(work, options)
    await this.#problems.followCampaign(outsideRequests(() => this.#leader.lead(work, options)))
  }

  asLeader<Result>(work: (leadership: Leadership) => Result | Promise<Result>): Promise<Result> {
    return this.#leader.admit(work)
  }

  /** The instances whose responses `fetchAll` awaits. A starting replica may answer only after its own `fetchAll` has returned. */
  #awaited({ provider, hasReadyInstance }: RequestContext): readonly ServiceInstance[] {
    return provider.current.filter(
      each => !(isOwnUnchecked(this.#paths.instances, each) && hasReadyInstance()),
    )
  }

  /** A loopback address names no machine, and a custom fetch may reach the instances through a proxy. */
  #startSurvey(own: Address): ReachSurvey | undefined {
    if (isLoopback(own.address) || this.#options.fetch !== undefined) return undefined
    const survey = new ReachSurvey(this.#zk, this.#paths, own, this.#problems)
    survey.start()
    return survey
  }

  /** The deadline ends with this call. It cuts a response body only with `coversBodies`. */
  async #send<Result>(
    path: string,
    options: ServiceFetchInit | undefined,
    send: (request: ServiceRequest) => Promise<Result>,
    coversBodies: boolean = false,
  ): Promise<Result> {
    const given = options ?? {}
    if (!isRecord(given as unknown)) throw new UsageError('the options of a request must be an object')
    if ('timeout' in given) throw new UsageError("a request has no option 'timeout'; use 'timeoutMs'")
    const { timeoutMs = FETCH_TIMEOUT_MS, includeUnready: _includeUnready, ...init } = membersOf(given)
    checkDuration('timeoutMs', timeoutMs)
    checkDuration('attemptTimeoutMs', init.attemptTimeoutMs)
    if (this.#zk.state === 'closed') throw new ClosedError(`the connection of the service ${this.name}`)
    const { clock } = this.#zk.platform
    const sender = {
      clock,
      fetch: this.#options.fetch ?? fetch,
      transport: this.#transport,
      observer: this.#problems,
    }
    const request = new ServiceRequest(sender, path, init, { timeoutMs, coversBodies })
    const timer = clock.setTimer(timeoutMs, () => {
      const outcome = request.deliveries === 0 ? 'not-applied' : 'unknown'
      request.expire(new TimeoutError(`the request to ${this.name}`, timeoutMs, outcome))
    })
    try {
      return await send(request)
    } catch (error) {
      throw request.withOutcome(error)
    } finally {
      timer.cancel()
    }
  }

  async #instances(request: ServiceRequest): Promise<RequestContext> {
    request.throwIfAborted()
    if (this.#loaded !== undefined) return this.#loaded
    const call = { ...SHED_REQUEST, what: `the request to ${this.name}`, signal: request.signal }
    return sheddable(this.#zk, call, own => orAborted(this.#load(), own))
  }

  /** After a failure, the next call starts afresh. */
  #load(): Promise<RequestContext> {
    this.#loading ??= this.#startProvider().catch((error: unknown) => {
      this.#loading = undefined
      throw error
    })
    return this.#loading
  }

  async #startProvider(): Promise<RequestContext> {
    const provider = this.#registry.provider(this.name, this.#options)
    await provider.start()
    const context: RequestContext = {
      ...requestContextOf(provider),
      isBlocked: instance => {
        const survey = this.#leader.candidacy?.survey
        return survey?.map.cannotReach(survey.own.address, instance) === true
      },
    }
    // Skip the probes for a custom fetch, which may reach the instances through a proxy.
    this.#loaded = this.#options.fetch === undefined ? withOutageProbes(this.#zk, context) : context
    return this.#loaded
  }
}

function refuseStream(call: string, { isStream }: ServiceRequest): void {
  if (isStream)
    throw new UsageError(
      `${call} may send its body several times, so pass a string or a buffer instead of a stream`,
    )
}
