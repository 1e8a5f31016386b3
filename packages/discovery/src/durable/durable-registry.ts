import type { ZooKeeper } from '@conclave/client'
import { checkOptions, orAborted, type OptionNames } from '@conclave/core'
import { baseName, childPath, parentPath } from '@conclave/protocol'
import type { CatalogInstance } from '../catalog/catalog-instance.ts'
import type { ServiceCatalog } from '../catalog/service-catalog.ts'
import { withQuorum } from '../catalog/with-quorum.ts'
import { announceDeparture } from '../departures.ts'
import { ServiceRegistry } from '../service-registry.ts'
import { instanceFormatOf, type InstanceFormat } from '../spring-record.ts'
import {
  checkDurable,
  checkHost,
  checkResult,
  type CheckDescription,
  type CheckStatus,
  type DurableDescription,
  type Maintenance,
} from './durable-description.ts'
import {
  descriptionOf,
  registered,
  renewalsOf,
  storedCheck,
  withCheckResult,
  znodeNameOf,
  type DurableRecord,
} from './durable-record.ts'
import { Expiry } from './expiry.ts'
import { RecordStore, type Decide } from './record-store.ts'
import { RegistryRoom, type RegistryLimits } from './registry-room.ts'

export interface DurableRegistryOptions extends RegistryLimits {
  /** Called for each check before it is stored. Throw to refuse the check. Default: accepts all. */
  readonly admitCheck?: ((check: CheckDescription) => void) | undefined
  /** `spring` writes instances for consumers with Spring Cloud ZooKeeper, but plain Curator cannot read them. Default `curator`. */
  readonly format?: InstanceFormat | undefined
}

interface Revision {
  readonly description: DurableDescription
  /** Counts unless the instance is in maintenance already. */
  readonly maintenance?: Maintenance | undefined
  /** `maintenance` then counts in any case, and a full registry takes the change. */
  readonly isStatusChange?: boolean
}

type Revise = (
  stored: DurableDescription | undefined,
  maintenance: Maintenance | undefined,
) => Revision | undefined

const revisers = new WeakMap<
  DurableRegistry,
  (proposed: DurableDescription, decide: Revise) => Promise<boolean>
>()

/**
 * Like `register`, but `decide` chooses what to store, given what is stored. `decide` runs again if another process has
 * written first. It must build its result from `proposed` and the stored description.
 *
 * @internal It is no method, because users would see a method.
 */
export function reviseInstance(
  registry: DurableRegistry,
  proposed: DurableDescription,
  decide: Revise,
): Promise<boolean> {
  return revisers.get(registry)!(proposed, decide)
}

const OPTIONS: OptionNames<DurableRegistryOptions> = {
  maxInstances: true,
  maxBytes: true,
  admitCheck: true,
  format: true,
}

/**
 * Registers instances that outlive this process, with a time to live and checks. Any process can renew or change them. Each
 * write resolves when the catalogue shows it. A method that returns `false` has not found the instance or the check.
 *
 * Guarantees: nothing expires early. Every started registry expires all instances, so one live process is enough. An
 * instance with a critical check stays listed, but is out of service for `ServiceProvider` and Apache Curator.
 *
 * Suspended, and session lost: writes reject with `ConnectionLossError` after three seconds. After the reconnect, every
 * time to live begins anew, because nobody may have been able to renew it.
 *
 * Znodes: those of `ServiceRegistry`, but persistent. Renewals write to `<basePath>.renewals/<serviceName>/<random>`.
 */
export class DurableRegistry {
  readonly #zk: ZooKeeper
  readonly #catalog: ServiceCatalog
  readonly #store: RecordStore
  readonly #expiry: Expiry
  readonly #options: DurableRegistryOptions
  readonly #room: RegistryRoom

  /** The caller starts and closes the catalogue, which must use the same client. */
  constructor(zk: ZooKeeper, catalog: ServiceCatalog, options: DurableRegistryOptions = {}) {
    checkOptions('DurableRegistry', options, OPTIONS)
    this.#zk = zk
    this.#catalog = catalog
    this.#options = options
    this.#room = new RegistryRoom(catalog, options)
    this.#store = new RecordStore(zk, catalog.basePath)
    this.#expiry = new Expiry(zk, catalog, this.#store, instanceFormatOf(options.format))
    revisers.set(this, (proposed, decide) => this.#revise(proposed, decide))
  }

  /** Begins to expire what nobody renews. This process runs no HTTP or TCP checks: see `serveRegistry`. */
  start(): void {
    this.#expiry.start()
  }

  /** Stops expiring. The instances stay. */
  close(): void {
    this.#expiry.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** Adds or replaces an instance, and renews it. Rejects with `UsageError` and `RegistryFullError`. */
  async register(description: DurableDescription): Promise<void> {
    await this.#revise(description, () => ({ description }))
  }

  async #revise(proposed: DurableDescription, decide: Revise): Promise<boolean> {
    checkDurable(proposed)
    checkHost(proposed)
    for (const check of proposed.checks ?? []) this.#options.admitCheck?.(check)
    const { id } = proposed
    const known = this.#catalog.withId(id).find(each => isSameName(each.serviceName, proposed.serviceName))
    const { serviceName } = known ?? proposed
    const path = childPath(childPath(this.#catalog.basePath, serviceName), znodeNameOf(id))
    return this.#room.during(claim => {
      if (known === undefined) this.#room.claimInstance(claim, serviceName)
      return this.#change(`registering ${id}`, path, earlier => {
        const revision = decide(earlier && descriptionOf(earlier), earlier?.maintenance)
        if (revision === undefined) return undefined
        const { description, maintenance, isStatusChange } = revision
        if (description !== proposed) checkDurable(description)
        // Readers add the brackets of an IPv6 address where they need them.
        const address = description.address.replace(/^\[(.*:.*)\]$/, '$1')
        const made = { nowMs: this.#zk.platform.clock.wallMs(), newName: this.#newName }
        const record = {
          ...registered({ ...description, serviceName, address }, earlier, made),
          maintenance: isStatusChange ? maintenance : (earlier?.maintenance ?? maintenance),
          format: this.#options.format,
        }
        return {
          record: this.#room.fit(claim, earlier, record, isStatusChange ? record : undefined),
          renew: renewalsOf(record),
        }
      })
    })
  }

  /** Removes an instance. Like all changes except maintenance, it rejects with `UsageError` if the instance is not durable. */
  deregister(instance: CatalogInstance): Promise<boolean> {
    const { id, path, isDurable } = instance
    return this.#write(`deregistering ${id}`, async signal => {
      if (isDurable)
        await orAborted(
          announceDeparture(this.#zk, parentPath(path), { ...instance, id: baseName(path) }),
          signal,
        )
      return this.#store.change(path, record => record && { record: undefined }, signal)
    })
  }

  /** Begins the instance's time to live anew. This raises no index. */
  renew({ id, path }: CatalogInstance): Promise<boolean> {
    return this.#change(`renewing ${id}`, path, record => record && { record, renew: [record.renewal] })
  }

  /**
   * Sets the result of a check, and begins its time to live anew. The same result again raises no index. A full registry
   * drops an output that does not fit.
   */
  async setCheck(
    { path }: CatalogInstance,
    checkId: string,
    status: CheckStatus,
    output: string = '',
  ): Promise<boolean> {
    checkResult(checkId, status, output)
    return this.#room.during(claim =>
      this.#change(`updating the check ${checkId}`, path, record => {
        const check = record?.checks.find(({ id }) => id === checkId)
        if (check === undefined) return undefined
        const withOutput = (text: string): DurableRecord => withCheckResult(record!, checkId, status, text)
        return {
          record: this.#room.fit(claim, record, withOutput(output), withOutput('')),
          renew: [check.renewal],
        }
      }),
    )
  }

  /** Adds or replaces one check of an instance. */
  async putCheck(
    { serviceName, id, address, path }: CatalogInstance,
    check: CheckDescription,
  ): Promise<boolean> {
    checkDurable({ serviceName, id, address, checks: [check] })
    this.#options.admitCheck?.(check)
    return this.#room.during(claim =>
      this.#change(`registering the check ${check.id}`, path, record => {
        if (record === undefined) return undefined
        const stored = storedCheck(check, record, this.#newName)
        const checks = [...new Map([...record.checks, stored].map(each => [each.id, each])).values()]
        checkDurable({ serviceName, id, address, checks })
        return { record: this.#room.fit(claim, record, { ...record, checks }), renew: [stored.renewal] }
      }),
    )
  }

  /** Removes one check of an instance. */
  removeCheck({ path }: CatalogInstance, checkId: string): Promise<boolean> {
    return this.#change(`deregistering the check ${checkId}`, path, record => {
      if (!record?.checks.some(({ id }) => id === checkId)) return undefined
      return { record: { ...record, checks: record.checks.filter(({ id }) => id !== checkId) } }
    })
  }

  /** Takes any instance out of service, or puts it back with `undefined`. Only a durable instance keeps the reason, if it fits. */
  setMaintenance(instance: CatalogInstance, maintenance: Maintenance | undefined): Promise<boolean> {
    const { serviceName, id, path } = instance
    const what = `changing the maintenance of ${id}`
    if (instance.isDurable) {
      return this.#room.during(claim =>
        this.#change(what, path, record => {
          if (record === undefined) return undefined
          const shorter = { ...record, maintenance: maintenance && { reason: '' } }
          return { record: this.#room.fit(claim, record, { ...record, maintenance }, shorter) }
        }),
      )
    }
    return this.#write(what, async signal => {
      // Without a quorum, the write must not wait for the next connection.
      await this.#zk.sync(path, { signal })
      const registry = new ServiceRegistry(this.#zk, this.#catalog.basePath)
      return orAborted(
        registry.setMaintenance(serviceName, baseName(path), maintenance !== undefined),
        signal,
      )
    })
  }

  #change(what: string, path: string, decide: Decide): Promise<boolean> {
    return this.#write(what, signal => this.#store.change(path, decide, signal))
  }

  #write(what: string, write: (signal: AbortSignal) => Promise<boolean>): Promise<boolean> {
    return withQuorum(this.#zk, what, async signal => {
      const isDone = await write(signal)
      await orAborted(this.#catalog.catchUp(), signal)
      return isDone
    })
  }

  readonly #newName = (): string => Buffer.from(this.#zk.platform.random.bytes(8)).toString('hex')
}

function isSameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase()
}
