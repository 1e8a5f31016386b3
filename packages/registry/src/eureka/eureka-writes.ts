import {
  reviseInstance,
  type CatalogInstance,
  type DurableDescription,
  type DurableRegistry,
  type Maintenance,
} from '@conclave/discovery'
import { extrasOf } from './eureka-extras.ts'
import type { EurekaRegistration } from './eureka-registration.ts'
import { afterEndOfOverride, afterOverride, afterRegistration, type StatusState } from './eureka-rules.ts'
import { overrideIn, overriding, parseStatus, stateOf, statusCheck } from './eureka-status.ts'

/** Stores a registration, with the status that Eureka's rules give it. */
export async function register(
  registry: DurableRegistry,
  { description, reported }: EurekaRegistration,
): Promise<void> {
  await reviseInstance(registry, description, (stored, maintenance) => {
    // A client retries on other servers, so an old registration can arrive after a newer one.
    if (stored !== undefined && (dirtyAtOf(stored) ?? 0) > (dirtyAtOf(description) ?? Infinity))
      return { description: stored }
    const state = afterRegistration(stored && stateOf(stored, maintenance), reported)
    return { description: withState(description, state), maintenance: maintenanceOf(state) }
  })
}

/** `PUT …/status`. */
export function beginOverride(
  registry: DurableRegistry,
  instance: CatalogInstance,
  query: URLSearchParams,
): Promise<boolean> {
  const status = parseStatus(query.get('value'), 'the parameter value')
  if (extrasOf(instance) === undefined) return registry.setMaintenance(instance, overriding(status))
  return changeState(registry, instance, query, before => afterOverride(before, status))
}

/** `DELETE …/status`. */
export function endOverride(
  registry: DurableRegistry,
  instance: CatalogInstance,
  query: URLSearchParams,
): Promise<boolean> {
  const status = query.has('value') ? parseStatus(query.get('value'), 'the parameter value') : undefined
  const isOfOtherInterface =
    instance.maintenance !== undefined && overrideIn(instance.maintenance) === undefined
  if (extrasOf(instance) === undefined || (isOfOtherInterface && status === undefined))
    return registry.setMaintenance(instance, undefined)
  return changeState(registry, instance, query, before => afterEndOfOverride(before, status))
}

function changeState(
  registry: DurableRegistry,
  { serviceName, id }: CatalogInstance,
  query: URLSearchParams,
  change: (before: StatusState) => StatusState,
): Promise<boolean> {
  const givenAt = Number(query.get('lastDirtyTimestamp'))
  return reviseInstance(registry, { serviceName, id, address: '' }, (stored, maintenance) => {
    if (stored === undefined) return undefined
    const before = stateOf(stored, maintenance)
    const state = change(before)
    if (state === before) return { description: stored, maintenance, isStatusChange: true }
    const isNewer = Number.isSafeInteger(givenAt) && givenAt > (dirtyAtOf(stored) ?? Infinity)
    const description = withState(stored, state, isNewer ? givenAt : undefined)
    return { description, maintenance: maintenanceOf(state), isStatusChange: true }
  })
}

/** During maintenance the check keeps the instance's own status, which counts again if another interface ends it. */
function withState(
  description: DurableDescription,
  state: StatusState,
  lastDirtyTimestamp: number | undefined = dirtyAtOf(description),
): DurableDescription {
  const own = statusCheck(description.id, state.status)
  const { checks = [], extras } = description
  const eureka = { ...extrasOf(description), lastDirtyTimestamp, overridden: state.override && state }
  return {
    ...description,
    checks: maintenanceOf(state) === undefined ? [own, ...checks.filter(({ id }) => id !== own.id)] : checks,
    extras: { ...extras, eureka },
  }
}

function maintenanceOf({ override }: StatusState): Maintenance | undefined {
  return override && overriding(override)
}

function dirtyAtOf(description: DurableDescription): number | undefined {
  return extrasOf(description)?.lastDirtyTimestamp
}
