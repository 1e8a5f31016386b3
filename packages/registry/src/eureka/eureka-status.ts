import type { CatalogInstance, CheckDescription, DurableDescription, Maintenance } from '@conclave/discovery'
import { Refusal } from '../http/refusal.ts'
import { extrasOf } from './eureka-extras.ts'
import { STATUSES, type EurekaStatus, type StatusState } from './eureka-rules.ts'

// The status that an instance reports is a check. An override is maintenance, so every protocol can see it and end it.

const OVERRIDE = 'Eureka status override: '

export function toStatus(value: unknown): EurekaStatus | undefined {
  return STATUSES.find(each => typeof value === 'string' && each === value.toUpperCase())
}

export function parseStatus(value: unknown, what: string): EurekaStatus {
  const status = toStatus(value)
  if (status !== undefined) return status
  throw new Refusal(400, `${what} must be one of ${STATUSES.join(', ')}, not ${JSON.stringify(value)}`)
}

export function statusCheck(id: string, status: EurekaStatus): CheckDescription {
  const result = { status: status === 'UP' ? 'passing' : 'critical', output: status } as const
  return { id: `eureka:${id}`, name: 'Eureka status', probe: { kind: 'reported' }, ...result }
}

export function overriding(status: EurekaStatus): Maintenance | undefined {
  return status === 'UP' ? undefined : { reason: `${OVERRIDE}${status}` }
}

/** The override that maintenance stands for. `undefined` if another interface has begun the maintenance. */
export function overrideIn({ reason }: Maintenance): EurekaStatus | undefined {
  return STATUSES.find(status => reason === `${OVERRIDE}${status}`)
}

export function stateOf(
  instance: Pick<DurableDescription, 'id' | 'checks' | 'extras'>,
  maintenance: Maintenance | undefined,
): StatusState {
  const overridden = extrasOf(instance)?.overridden
  if (maintenance !== undefined) {
    const override = overrideIn(maintenance)
    if (override !== undefined && overridden?.override === override) return overridden
    return { status: override ?? 'OUT_OF_SERVICE', override: override ?? 'OUT_OF_SERVICE' }
  }
  const failing = instance.checks?.filter(({ status }) => status === 'critical') ?? []
  const reported = failing.find(({ id }) => id === `eureka:${instance.id}`)?.output
  return {
    status:
      failing.length === 0 ? 'UP' : (STATUSES.find(each => each !== 'UP' && each === reported) ?? 'DOWN'),
    override: overridden?.override === 'UP' ? 'UP' : undefined,
  }
}

export function statusOf(instance: CatalogInstance): EurekaStatus {
  return instance.health === 'critical' ? stateOf(instance, instance.maintenance).status : 'UP'
}
