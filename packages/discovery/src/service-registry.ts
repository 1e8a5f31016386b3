import { MultiError, NoAuthError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { checkOptions, orAborted, UsageError, type OptionNames } from '@conclave/core'
import { baseName, childPath } from '@conclave/protocol'
import { lend, limitedCall, limitsOf, NodeCache, type WaitOptions } from '@conclave/recipes'
import { ServiceCache, type ServiceCacheOptions } from './cache/service-cache.ts'
import { drainingInstances } from './draining-instances.ts'
import { SharedList } from './cache/shared-list.ts'
import { WatchedInstances } from './cache/watched-instances.ts'
import { znodeNameOf } from './durable/durable-record.ts'
import { RecordStore } from './durable/record-store.ts'
import { importOnce } from './import-once.ts'
import type { RegisterOptions } from './leave-on-close.ts'
import { warnOfLoopback } from './reachable-address.ts'
import { Registration } from './registration.ts'
import { ServiceProvider, type ServiceProviderOptions } from './provider/service-provider.ts'
import { describeInstance, instancesByService, type ServiceDescription } from './service-description.ts'
import { decodeInstance, withMaintenance, type ServiceInstance } from './service-instance.ts'
import { instanceFormatOf, type InstanceFormat } from './spring-record.ts'
import { startingAt, withStarting } from './starting-instances.ts'

/** The options of a `ServiceRegistry`. */
export interface ServiceRegistryOptions {
  /** `spring` writes instances for consumers with Spring Cloud ZooKeeper, but plain Curator cannot read them. Default `curator`. */
  readonly format?: InstanceFormat | undefined
}

const CACHE_OPTIONS: OptionNames<ServiceCacheOptions> = { onlyLeaderWatches: true }

export const PROVIDER_OPTIONS: OptionNames<ServiceProviderOptions> = {
  strategy: true,
  tags: true,
  keepLostMs: true,
  fetch: true,
  onlyLeaderWatches: true,
}

/**
 * Services and their instances, below one path.
 *
 * Guarantees: an instance is listed until it is unregistered, fails its health checks, or its session ends.
 *
 * Suspended: the instance stays listed. Caches keep their last state.
 *
 * Session lost: the instance disappears, and the next session registers it again.
 *
 * Znodes: `<basePath>/<serviceName>/<id>`, ephemeral, with the JSON of Apache Curator's service discovery. Imported
 * instances are persistent. `<basePath>.imported/<serviceName>` marks their services. `<basePath>.lists/<serviceName>`
 * belongs to `onlyLeaderWatches`. `<basePath>.failing/<serviceName>/<id>` stands for an instance that fails its checks.
 *
 * @example
 * const registry = new ServiceRegistry(zk, '/services')
 * await registry.register({ serviceName: 'web', address: '10.0.0.7', port: 8080 })
 */
export class ServiceRegistry {
  readonly #zk: ZooKeeper
  readonly #basePath: string
  readonly #format: InstanceFormat

  constructor(zk: ZooKeeper, basePath: string, options: ServiceRegistryOptions = {}) {
    checkOptions('ServiceRegistry', options, { format: true })
    this.#format = instanceFormatOf(options.format)
    this.#zk = zk
    this.#basePath = basePath
  }

  /**
   * Resolves when the instance is listed. With health checks, it also resolves if the first check fails. The
   * instance is then listed as soon as it is healthy.
   */
  async register<Payload = null>(
    description: ServiceDescription<Payload>,
    options: RegisterOptions = {},
  ): Promise<Registration<Payload>> {
    const instance = describeInstance(description, this.#zk.platform)
    const path = childPath(this.#servicePath(instance.serviceName), instance.id)
    const hasProviders = !(this instanceof RegistryWithoutProviders)
    const registration = new Registration<Payload>(this.#zk, path, {
      instance,
      health: description.health,
      format: this.#format,
      hasProviders,
      failingPath: this.#failingPath(instance.serviceName, instance.id),
    })
    await registration.start(options)
    if (hasProviders) void warnOfLoopback(this.#zk, instance.serviceName, instance.address)
    return registration
  }

  /** A cache of the instances of a service. Call `start` to fill it. */
  instances(serviceName: string, options: ServiceCacheOptions = {}): ServiceCache {
    checkOptions('instances', options, CACHE_OPTIONS)
    const path = this.#servicePath(serviceName)
    const source = options.onlyLeaderWatches
      ? new SharedList(this.#zk, path, `${this.#basePath}.lists/${serviceName}`)
      : new WatchedInstances(this.#zk, path)
    return new ServiceCache(withStarting(source, path))
  }

  /** Chooses among the instances of a service. Call `start` first. */
  provider(serviceName: string, options: ServiceProviderOptions = {}): ServiceProvider {
    checkOptions('provider', options, PROVIDER_OPTIONS)
    const { platform } = this.#zk
    return new ServiceProvider(
      serviceName,
      this.instances(serviceName, { onlyLeaderWatches: options.onlyLeaderWatches }),
      {
        ...options,
        platform,
        draining: () => drainingInstances(this.#zk, this.#servicePath(serviceName)),
        // These two options together ask for no watch that each departure triggers.
        service:
          options.keepLostMs === 0 && options.onlyLeaderWatches === true
            ? undefined
            : new NodeCache(this.#zk, this.#servicePath(serviceName)),
      },
    )
  }

  /** The present instances of a service. `ids` selects some of them. */
  list(serviceName: string, ids?: readonly string[], options: WaitOptions = {}): Promise<ServiceInstance[]> {
    return this.#limited(`listing ${serviceName}`, options, async signal => {
      const path = this.#servicePath(serviceName)
      const wanted = ids ?? (await this.#idsAt(path, signal))
      const reading = wanted.map(id => this.#zk.getData(childPath(path, id)).catch(nullIfUnreadable))
      return (await orAborted(Promise.all(reading), signal))
        .map(
          (read, i) =>
            decodeInstance(read?.data ?? null, wanted[i]!) ?? lend(startingAt(path).get(wanted[i]!)),
        )
        .filter(found => found !== undefined)
    })
  }

  /** The ids of all instances of a service. Takes a single read for any number of instances. */
  instanceIds(serviceName: string, options: WaitOptions = {}): Promise<readonly string[]> {
    return this.#limited(`listing ${serviceName}`, options, signal =>
      this.#idsAt(this.#servicePath(serviceName), signal),
    )
  }

  /** The names of all services. A service without instances disappears after a while. */
  serviceNames(options: WaitOptions = {}): Promise<readonly string[]> {
    return this.#limited('listing the services', options, signal => this.#childrenOf(this.#basePath, signal))
  }

  async #idsAt(servicePath: string, signal: AbortSignal): Promise<readonly string[]> {
    return [...new Set([...(await this.#childrenOf(servicePath, signal)), ...startingAt(servicePath).keys()])]
  }

  async #childrenOf(path: string, signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#zk.getChildren(path, { signal }).catch(emptyIfNoNode)).children
  }

  #limited<T>(what: string, options: WaitOptions, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return limitedCall(this.#zk, what, limitsOf(options), wait)
  }

  /**
   * Takes an instance of any program out of service, or puts it back. Users of the service avoid the instance, and the
   * instance goes on running. This lasts until its registration ends, even across sessions. Returns `false` if there is
   * no such instance.
   */
  async setMaintenance(
    serviceName: string,
    id: string,
    isInMaintenance: boolean,
    options: WaitOptions = {},
  ): Promise<boolean> {
    // Only a durable instance can have a slash in its id.
    const name = id.includes('/') ? znodeNameOf(id) : id
    const path = childPath(this.#servicePath(serviceName), name)
    return this.#limited(`changing the maintenance of ${id}`, options, async signal => {
      // The instance can recover between the first two attempts.
      for (const each of [path, this.#failingPath(serviceName, name), path]) {
        if (await this.#setMaintenanceAt(each, isInMaintenance, signal)) return true
      }
      return false
    })
  }

  #failingPath(serviceName: string, id: string): string {
    return `${standInsPath(this.#basePath, serviceName)}/${id}`
  }

  async #setMaintenanceAt(path: string, isInMaintenance: boolean, signal: AbortSignal): Promise<boolean> {
    for (;;) {
      try {
        const { data, stat } = await this.#zk.getData(path, { signal })
        const changed = withMaintenance(data, baseName(path), isInMaintenance)
        if (changed === undefined) return false
        const identity = await orAborted(
          new RecordStore(this.#zk, this.#basePath).identityOf(path, data),
          signal,
        )
        if ((await this.#zk.exists(path, { signal }))?.mzxid !== stat.mzxid) continue
        await this.#zk.multi(
          [...identity, { op: 'setData', path, data: changed, expectedVersion: stat.version }],
          { signal },
        )
        return true
      } catch (error) {
        if (error instanceof NoNodeError) return false
        if (!(error instanceof MultiError)) throw error
        // The owner has changed or ended the registration in the meantime.
        if (error.code !== 'BAD_VERSION' && error.code !== 'NO_NODE') throw error.cause
      }
    }
  }

  /**
   * Lists instances that cannot register themselves, such as a database. They stay until somebody deletes their
   * znodes. The first import of a service is final, so each machine can import the same list at its start.
   * Returns the names of the services that this call has imported. A wrong entry rejects with `UsageError` before
   * anything is written.
   */
  async importOnce(
    descriptions: readonly ServiceDescription<unknown>[],
    options: WaitOptions = {},
  ): Promise<readonly string[]> {
    const services = instancesByService(descriptions, this.#zk.platform)
    return this.#limited('the import of instances', options, async signal => {
      const imported: string[] = []
      for (const [serviceName, instances] of services) {
        const servicePath = this.#servicePath(serviceName)
        // Java programs treat every child of the base path as a service.
        const markerPath = `${this.#basePath}.imported/${serviceName}`
        if (await importOnce(this.#zk, { servicePath, markerPath, format: this.#format, signal }, instances))
          imported.push(serviceName)
      }
      return imported
    })
  }

  #servicePath(serviceName: string): string {
    if (serviceName === '' || serviceName.includes('/')) {
      throw new UsageError(`${JSON.stringify(serviceName)} cannot be the name of a service`)
    }
    return childPath(this.#basePath, serviceName)
  }
}

/** Returns the parent of the znodes that stand for a service's unlisted instances. @internal */
export function standInsPath(basePath: string, serviceName: string): string {
  return `${basePath}.failing/${serviceName}`
}

class RegistryWithoutProviders extends ServiceRegistry {}

/** A registry whose instances announce no departure, because no provider follows them. @internal */
export function registryWithoutProviders(zk: ZooKeeper, basePath: string): ServiceRegistry {
  return new RegistryWithoutProviders(zk, basePath)
}

function emptyIfNoNode(error: unknown): { readonly children: readonly string[] } {
  if (error instanceof NoNodeError) return { children: [] }
  throw error
}

/** Skips an instance that has disappeared since the list was read, or that this client may not read. */
function nullIfUnreadable(error: unknown): null {
  if (error instanceof NoNodeError || error instanceof NoAuthError) return null
  throw error
}
