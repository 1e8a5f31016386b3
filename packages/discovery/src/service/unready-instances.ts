// An instance that only its agent's check holds back is not listed, but it may already have a cache. So `fetchAll` sends it
// writes too. Such an instance has a stand-in with the fallback mark, which `Registration` keeps until the listing exists.

import { outsideRequests, sheddable, shutdownOf, type ZooKeeper } from '@conclave/client'
import { abortAfter, formatEndpoint, messageOf, orAborted, warnAloud, type LogFields } from '@conclave/core'
import { awaitBriefly } from '@conclave/recipes'
import { WatchedInstances } from '../cache/watched-instances.ts'
import { reasonOf } from '../fetch-failure.ts'
import { NOTICE_MS } from '../leave-on-close.ts'
import type { RequestContext } from '../provider/service-fetch.ts'
import type { ServiceProviderOptions } from '../provider/service-provider.ts'
import { endpointOf, type ServiceRequest } from '../provider/service-request.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { SHED_REQUEST } from './shed-request.ts'

/** How long a closing connection waits for a delivery in the background. */
const CLOSE_TIMEOUT_MS = 2_000
/** How long a hung delivery holds up the next delivery. */
const ORDER_TIMEOUT_MS = 1_000

export class UnreadyInstances {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #options: ServiceProviderOptions
  readonly #instances = new Map<string, ServiceInstance>()
  /** All stand-ins, also those of instances that fail their health check. */
  readonly #standIns = new Map<string, ServiceInstance>()
  /** The instances whose last delivery has failed. Each outage logs one warning. */
  readonly #failing = new WeakSet<object>()
  readonly #lastDeliveries = new Map<string, Promise<void>>()
  #watching: Promise<void> | undefined
  #isLoaded = false

  /** `path` contains the stand-ins. The watch starts at the first use, and ends with the client. */
  constructor(zk: ZooKeeper, path: string, options: ServiceProviderOptions) {
    this.#zk = zk
    this.#path = path
    this.#options = options
  }

  get standIns(): Iterable<ServiceInstance> {
    return this.#standIns.values()
  }

  has({ id }: ServiceInstance): boolean {
    return this.#instances.has(id)
  }

  /** Resolves when the unready instances are known. */
  load(): Promise<void> {
    return (this.#watching ??= this.#watch())
  }

  /** Like `load`, but waits only for a prompt reply, and never rejects. */
  async loadBriefly(): Promise<void> {
    if (!this.#isLoaded)
      await awaitBriefly(
        this.#zk,
        outsideRequests(() => this.load()),
      ).catch(() => {})
  }

  /** Returns the listed and the unready instances. */
  async withListed(
    { provider, serviceName }: RequestContext,
    signal: AbortSignal | undefined,
  ): Promise<ServiceInstance[]> {
    const call = { ...SHED_REQUEST, what: `the request to ${serviceName}`, signal }
    if (!this.#isLoaded) await sheddable(this.#zk, call, own => orAborted(this.load(), own))
    // An instance that has just moved between the two lists is in neither, until the reads in flight have returned.
    if (this.#zk.state === 'connected')
      await orAborted(
        awaitBriefly(
          this.#zk,
          this.#zk.exists(this.#path).then(() => {}),
        ).catch(() => {}),
        signal,
      )
    const all = [...this.#instances.values(), ...provider.current]
    return [...new Map(all.map(instance => [instance.id, instance])).values()]
  }

  /** Sends the request to each instance that is not among the `called`. Logs failures, and never rejects. */
  async deliver(
    context: RequestContext,
    request: ServiceRequest,
    called: readonly ServiceInstance[],
  ): Promise<void> {
    const shutdown = shutdownOf(this.#zk)
    const delivering = outsideRequests(() =>
      this.#sendToRest(context, request, new Set(called.map(({ id }) => id))),
    )
    const cancel = shutdown.add('end', () =>
      shutdown.within(
        `the responses of the unready instances of ${context.serviceName}`,
        () => delivering,
        CLOSE_TIMEOUT_MS,
      ),
    )
    await delivering
    cancel()
  }

  async #sendToRest(context: RequestContext, request: ServiceRequest, called: Set<string>): Promise<void> {
    const sends: Promise<void>[] = []
    const sendTo = (instances: Iterable<ServiceInstance>): void => {
      for (const instance of instances) {
        if (!called.has(instance.id)) sends.push(this.#sendInOrder(instance, request))
        called.add(instance.id)
      }
    }
    sendTo(this.#instances.values())
    try {
      sendTo(await this.withListed(context, request.signal))
      this.#failing.delete(this)
    } catch (error) {
      this.#warn(this, {
        service: context.serviceName,
        reason: `their list cannot be read: ${messageOf(error)}`,
      })
    }
    await Promise.all(sends)
  }

  /** Waits for the instance's previous delivery, so that a later write does not overtake it. */
  async #sendInOrder(instance: ServiceInstance, request: ServiceRequest): Promise<void> {
    const previous = this.#lastDeliveries.get(instance.id)
    const send = (): Promise<void> => this.#send(instance, request)
    const delivery =
      previous === undefined
        ? send()
        : orAborted(previous, abortAfter(this.#zk.platform.clock, ORDER_TIMEOUT_MS)).then(send, send)
    this.#lastDeliveries.set(instance.id, delivery)
    await delivery
    if (this.#lastDeliveries.get(instance.id) === delivery) this.#lastDeliveries.delete(instance.id)
  }

  async #send(instance: ServiceInstance, request: ServiceRequest): Promise<void> {
    const { response, error } = await request
      .send(instance)
      .catch((thrown: unknown) => ({ response: undefined, error: thrown }))
    // A cancelled body could interrupt the handler, so read it to its end.
    await response?.arrayBuffer().catch(() => {})
    if (response !== undefined && response.status < 400) this.#failing.delete(instance)
    else
      this.#warn(instance, {
        service: instance.serviceName,
        address: formatEndpoint(endpointOf(instance)),
        reason: response === undefined ? reasonOf(error) : `status ${response.status}`,
      })
  }

  #warn(subject: object, fields: LogFields): void {
    if (this.#failing.has(subject)) return
    this.#failing.add(subject)
    warnAloud(shutdownOf(this.#zk).settings.logger, 'unready instances may have missed a fetchAll', fields)
  }

  async #watch(): Promise<void> {
    const source = new WatchedInstances(this.#zk, this.#path)
    try {
      await source.start((id, instance) => this.#update(id, instance), {})
      this.#isLoaded = true
    } catch (error) {
      this.#watching = undefined
      void source.close()
      throw error
    }
  }

  #update(id: string, instance: ServiceInstance | undefined): void {
    const { tags = [], onlyLeaderWatches = false } = this.#options
    if (instance === undefined) this.#standIns.delete(id)
    else this.#standIns.set(id, instance)
    const known = this.#instances.get(id)
    const forget = (): void => void (this.#instances.get(id) === known && this.#instances.delete(id))
    if (instance?.isFallback && instance.status === 'up' && tags.every(tag => instance.tags.includes(tag)))
      this.#instances.set(id, instance)
    // A shared list shows the instance's listing later than this watch shows the end of its stand-in.
    else if (instance === undefined && onlyLeaderWatches)
      this.#zk.platform.clock.setTimer(NOTICE_MS, forget, { unref: true })
    else forget()
  }
}
