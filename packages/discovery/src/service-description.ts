import { UsageError, uuid, type Platform } from '@conclave/core'
import type { HealthOptions } from './health/health-monitor.ts'
import { isWeight, type ServiceInstance, type ServiceStatus } from './service-instance.ts'

/** An instance of a service, as its owner describes it. */
export interface ServiceDescription<Payload = null> {
  readonly serviceName: string
  /** Unique among the instances of the service. Default a random UUID. */
  readonly id?: string | undefined
  readonly address: string
  readonly port?: number | undefined
  /** The port for TLS. `ServiceProvider.fetch` prefers it. */
  readonly sslPort?: number | undefined
  /** More data for the users of the service. It must be valid JSON. Default `null`. */
  readonly payload?: Payload | undefined
  /** Labels that clients use to select instances, such as a version. Default none. */
  readonly tags?: readonly string[] | undefined
  /** Where the instance runs, such as a data centre. Users can prefer their own zone. */
  readonly zone?: string | undefined
  /** The share of requests that the instance can take, compared with others. Greater than 0. Default 1. */
  readonly weight?: number | undefined
  /** The instance is listed only while these checks pass. Default: always. */
  readonly health?: HealthOptions | undefined
  /** Default `up`. */
  readonly status?: ServiceStatus | undefined
}

/** Applies the defaults. Throws `UsageError` for an id or a weight that cannot work. */
export function describeInstance<Payload>(
  description: ServiceDescription<Payload>,
  { random, clock }: Pick<Platform, 'random' | 'clock'>,
): ServiceInstance<Payload> {
  const { id = uuid(random), weight = 1 } = description
  if (id === '' || id.includes('/')) {
    throw new UsageError(`${JSON.stringify(id)} cannot be the id of an instance`)
  }
  if (!isWeight(weight)) {
    throw new UsageError(`the weight of an instance must be a number greater than 0`)
  }
  return {
    serviceName: description.serviceName,
    id,
    address: description.address,
    port: description.port ?? null,
    sslPort: description.sslPort ?? null,
    payload: (description.payload ?? null) as Payload,
    tags: description.tags ?? [],
    zone: description.zone ?? null,
    weight,
    registeredAtMs: clock.wallMs(),
    status: description.status ?? 'up',
  }
}
