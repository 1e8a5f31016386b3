import { baseName } from '@conclave/protocol'
import { originalsOf, type ServiceCatalog } from '../catalog/service-catalog.ts'
import { RegistryFullError } from '../errors.ts'
import { encodeRecord, type DurableRecord } from './durable-record.ts'

/** A list of children must fit into one reply of 1 MB. Half of that is left for other writers. */
const MAX_LIST_BYTES = 512 << 10

export interface RegistryLimits {
  /** Refuses new instances when the registry has this many. Default 20,000. */
  readonly maxInstances?: number | undefined
  /** Refuses new and growing instances when all instances together would exceed this size. Default 128 MiB. */
  readonly maxBytes?: number | undefined
}

/** What a write in flight adds to the registry. */
export interface Reservation {
  instances: number
  bytes: number
}

/** Keeps a registry within its limits. Writes in flight count, because the catalogue does not show them yet. */
export class RegistryRoom {
  readonly #catalog: ServiceCatalog
  readonly #limits: RegistryLimits
  readonly #claimed: Reservation = { instances: 0, bytes: 0 }

  constructor(catalog: ServiceCatalog, limits: RegistryLimits) {
    this.#catalog = catalog
    this.#limits = limits
  }

  /** Releases the reservation when the write has ended. */
  async during<Result>(write: (reservation: Reservation) => Promise<Result>): Promise<Result> {
    const reservation: Reservation = { instances: 0, bytes: 0 }
    try {
      return await write(reservation)
    } finally {
      this.#claimed.instances -= reservation.instances
      this.#claimed.bytes -= reservation.bytes
    }
  }

  /** Throws `RegistryFullError`. */
  claimInstance(reservation: Reservation, serviceName: string): void {
    const { maxInstances = 20_000 } = this.#limits
    if (this.#catalog.size + this.#claimed.instances >= maxInstances)
      throw new RegistryFullError(`the registry has its maximum of ${maxInstances} instances`)
    const { instances } = originalsOf(this.#catalog).service(serviceName)
    if (listBytes(instances, ({ path }) => baseName(path)) > MAX_LIST_BYTES)
      throw new RegistryFullError(
        `ZooKeeper cannot list more instances of ${serviceName}; shorter ids make room`,
      )
    if (
      instances.length === 0 &&
      listBytes(originalsOf(this.#catalog).current.services, ({ name }) => name) > MAX_LIST_BYTES
    )
      throw new RegistryFullError('ZooKeeper cannot list more services; shorter names make room')
    reservation.instances++
    this.#claimed.instances++
  }

  /** Returns `after`. If that does not fit, it returns `shorter`, or throws `RegistryFullError` without it. */
  fit(
    reservation: Reservation,
    before: DurableRecord | undefined,
    after: DurableRecord,
    shorter?: DurableRecord,
  ): DurableRecord {
    const { maxBytes = 128 << 20 } = this.#limits
    // A write decides again if somebody else was faster.
    const more = recordBytes(after) - recordBytes(before) - reservation.bytes
    if (more <= 0) return after
    if (this.#catalog.bytes + this.#claimed.bytes + more > maxBytes) {
      if (shorter !== undefined) return shorter
      throw new RegistryFullError(
        `with ${after.id}, the instances would exceed the registry's maximum of ${maxBytes} bytes`,
      )
    }
    reservation.bytes += more
    this.#claimed.bytes += more
    return after
  }
}

function recordBytes(record: DurableRecord | undefined): number {
  return record === undefined ? 0 : Buffer.byteLength(encodeRecord(record))
}

const listSizes = new WeakMap<object, number>()

/** The lists of the catalogue are immutable, so a burst of registrations measures each only once. */
function listBytes<Item>(items: readonly Item[], nameOf: (item: Item) => string): number {
  const bytes =
    listSizes.get(items) ?? items.reduce((sum, item) => sum + 4 + Buffer.byteLength(nameOf(item)), 0)
  listSizes.set(items, bytes)
  return bytes
}
