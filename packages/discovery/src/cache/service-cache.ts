import { TypedEmitter } from '@conclave/core'
import { lend, type WaitOptions } from '@conclave/recipes'
import { encodeInstance, type ServiceInstance } from '../service-instance.ts'
import type { InstanceSource } from './instance-source.ts'

/** The changes of the instances of a service. */
export interface ServiceCacheEvents {
  added: ServiceInstance
  /** The instance has a new description. */
  changed: ServiceInstance
  removed: ServiceInstance
}

export interface ServiceCacheOptions {
  /**
   * Whether one process watches the instances for all processes that set this option. It publishes a list, and
   * the others read only that. Use this if hundreds of processes follow hundreds of instances, because each
   * change then costs every process less. If the watching process dies, the list does not change until its
   * session has expired and another process takes over. Default `false`.
   */
  readonly onlyLeaderWatches?: boolean | undefined
}

const originals = new WeakMap<ServiceCache, ReadonlyMap<string, ServiceInstance>>()

/** Like `current`, without the cost of copies. Nobody may modify these instances. @internal */
export function originalInstances(cache: ServiceCache): ServiceInstance[] {
  return [...originals.get(cache)!.values()]
}

/** The instances of one service, kept up to date. It keeps its last state while no server can be reached. */
export class ServiceCache {
  readonly #source: InstanceSource
  readonly #events = new TypedEmitter<ServiceCacheEvents>()
  readonly #instances = new Map<string, ServiceInstance>()

  /** Use `ServiceRegistry.instances` instead. */
  constructor(source: InstanceSource) {
    this.#source = source
    originals.set(this, this.#instances)
  }

  /** The instances that are known now, in no order. */
  get current(): ServiceInstance[] {
    return [...this.#instances.values()].map(lend)
  }

  /** Calls the listener at each change. The returned function removes the listener. */
  on<Name extends keyof ServiceCacheEvents>(
    name: Name,
    listener: (instance: ServiceCacheEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, instance => listener(lend(instance)))
  }

  /** Resolves when all present instances have been read and reported. Rejects when the server refuses to list them. */
  start(options: WaitOptions = {}): Promise<void> {
    return this.#source.start((id, instance) => this.#update(id, instance), options)
  }

  /** Stops the cache. No further events are emitted. */
  close(): Promise<void> {
    return this.#source.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #update(id: string, instance: ServiceInstance | undefined): void {
    const known = this.#instances.get(id)
    if (instance === undefined) {
      this.#instances.delete(id)
      if (known !== undefined) this.#events.emit('removed', known)
      return
    }
    this.#instances.set(id, instance)
    if (known === undefined) this.#events.emit('added', instance)
    else if (encodeInstance(known) !== encodeInstance(instance)) this.#events.emit('changed', instance)
  }
}
