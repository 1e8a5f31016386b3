import { isRecord } from '@conclave/core'
import type { CatalogInstance } from '@conclave/discovery'
import type { Caller } from '../api/caller.ts'

/** What a registration through Consul's API has beside the fields of all instances. */
export interface ConsulExtras {
  /** `Caller.host` of the client that has registered the instance. Release 0.3.0 did not store it. */
  readonly host?: string | undefined
  /** Absent if the registration had no `Weights`. */
  readonly warningWeight?: number | undefined
  readonly enableTagOverride?: boolean | undefined
  readonly taggedAddresses?: unknown
}

/** `undefined` for an instance that has registered in another way. */
export function consulExtrasOf(instance: CatalogInstance): ConsulExtras | undefined {
  const extras = instance.extras['consul']
  return isRecord(extras) ? extras : undefined
}

/** The instances that the caller's agent would have. Nomad removes those of them that it does not know. */
export function registeredBy(caller: Caller, instances: readonly CatalogInstance[]): CatalogInstance[] {
  return instances.filter(instance => {
    const extras = consulExtrasOf(instance)
    return extras !== undefined && (extras.host ?? caller.host) === caller.host
  })
}
