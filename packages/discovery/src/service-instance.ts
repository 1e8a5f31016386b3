import { isCount, isRecord, parseJson } from '@conclave/core'
import { factsIn, metadataOf, metadataWith, stringFieldsOf, type Metadata } from './facts.ts'
import {
  forSpring,
  isSpringPayload,
  isUpForSpring,
  withSpringStatus,
  type InstanceFormat,
  type SpringFields,
} from './spring-record.ts'

/** Whether clients should use an instance. Apache Curator writes it as `enabled`. */
export type ServiceStatus = 'up' | 'outOfService'

/** One running replica of a service. */
export interface ServiceInstance<Payload = unknown> {
  readonly serviceName: string
  /** Unique among the instances of the service. */
  readonly id: string
  readonly address: string
  readonly port: number | null
  /** The port for TLS. */
  readonly sslPort: number | null
  /** More data for the users of the service. It must be valid JSON. */
  readonly payload: Payload
  /** Labels that clients use to select instances, such as a version. */
  readonly tags: readonly string[]
  /** Where the instance runs, such as a data centre. */
  readonly zone: string | null
  /** The share of requests that the instance can take, compared with others. Greater than 0. */
  readonly weight: number
  /** The time of the registration by the instance's wall clock, in milliseconds since the epoch. */
  readonly registeredAtMs: number
  readonly status: ServiceStatus
  /** Present if a durable instance is out of service only because a check fails. */
  readonly isFailing?: true | undefined
  /** Present if its agent does not consider the instance ready. Such an instance is listed only while no instance is ready. */
  readonly isFallback?: true | undefined
  /** Present if the instance has registered metadata through Consul, Eureka or Spring Cloud ZooKeeper. */
  readonly meta?: Readonly<Record<string, string>> | undefined
}

/**
 * The fields that Apache Curator's `JsonInstanceSerializer` writes. Curator ignores unknown fields, so the optional ones do
 * not break Java programs.
 */
interface InstanceRecord extends SpringFields {
  readonly name: string
  readonly id: string
  readonly registrationTimeUTC: number
  readonly serviceType: 'DYNAMIC' | 'STATIC' | 'PERMANENT'
  readonly meta?: Metadata | undefined
  readonly tags?: readonly string[]
  readonly zone?: string
  readonly weight?: number
  readonly maintenance?: true
  readonly failing?: true
  readonly fallback?: true
}

interface EncodingOptions {
  /** Only `DYNAMIC` instances have ephemeral znodes. Default `DYNAMIC`. */
  readonly serviceType?: InstanceRecord['serviceType']
  /** Whether somebody other than the owner has taken the instance out of service. Default `false`. */
  readonly isInMaintenance?: boolean
  /** Default `curator`. */
  readonly format?: InstanceFormat | undefined
}

type UncheckedRecord = Partial<Record<keyof InstanceRecord, unknown>>

/** The data of an instance's znode. */
export function encodeInstance(
  instance: ServiceInstance,
  { serviceType = 'DYNAMIC', isInMaintenance = false, format }: EncodingOptions = {},
): string {
  const { sslPort, tags, zone, weight } = instance
  const record: InstanceRecord = {
    name: instance.serviceName,
    id: instance.id,
    address: instance.address,
    port: instance.port,
    sslPort,
    payload: instance.payload,
    registrationTimeUTC: instance.registeredAtMs,
    serviceType,
    uriSpec: null,
    enabled: instance.status === 'up' && !isInMaintenance,
    ...(tags.length === 0 ? {} : { tags }),
    ...(zone === null ? {} : { zone }),
    ...(weight === 1 ? {} : { weight }),
    ...(isInMaintenance ? { maintenance: true } : {}),
    ...(instance.isFailing ? { failing: true } : {}),
    ...(instance.isFallback ? { fallback: true } : {}),
    meta: instance.meta,
  }
  if (format !== 'spring') return JSON.stringify(withSpringStatus(record))
  const metadata = metadataWith({ zone, weight, tags }, instance.meta ?? metadataOf(instance.payload))
  return JSON.stringify(forSpring(record, metadata))
}

/**
 * Decodes the instance from the znode named `id`. Returns `undefined` for data of other programs, and if the
 * data describe an instance with another id.
 */
export function decodeInstance(data: Uint8Array | null, id: string): ServiceInstance | undefined {
  const instance = toInstance(parseJson(data))
  return instance?.id === id ? instance : undefined
}

/** Whether the data say that somebody other than the owner has taken the instance out of service. */
export function isInMaintenance(data: Uint8Array | null): boolean {
  return isInMaintenanceRecord(parseJson(data))
}

export function isInMaintenanceRecord(record: unknown): boolean {
  return isRecord(record) && record['maintenance'] === true
}

/**
 * Takes an instance out of service, or puts it back, and keeps fields that only other programs know. Returns
 * `undefined` if the data do not describe the instance.
 */
export function withMaintenance(
  data: Uint8Array | null,
  id: string,
  isInMaintenance: boolean,
): string | undefined {
  if (decodeInstance(data, id) === undefined) return undefined
  const record = parseJson(data) as InstanceRecord
  const changed = {
    ...record,
    // A durable instance with a critical check stays out of service.
    enabled: !isInMaintenance && record.failing !== true,
    maintenance: isInMaintenance ? true : undefined,
  }
  return JSON.stringify(withSpringStatus(changed))
}

/** Returns `undefined` if the parsed value does not describe an instance. */
export function toInstance(record: unknown): ServiceInstance | undefined {
  if (!isRecord(record)) return undefined
  const { name, id, address, sslPort = null, given } = record as UncheckedRecord
  const { port = null, payload = null } =
    isRecord(given) && isSpringPayload(record['payload']) ? given : record
  const { registrationTimeUTC, enabled, tags, zone, weight, failing, maintenance } = record as UncheckedRecord
  if (typeof name !== 'string' || typeof id !== 'string' || typeof address !== 'string') return undefined
  if (!isPort(port) || !isPort(sslPort)) return undefined
  const ofSpring = isSpringPayload(payload) ? stringFieldsOf(payload['metadata']) : undefined
  const stated = factsIn(ofSpring ?? {})
  const meta = ofSpring ?? stringFieldsOf((isRecord(record['durable']) ? record['durable'] : record)['meta'])
  return {
    serviceName: name,
    id,
    address,
    port,
    sslPort,
    payload,
    tags: Array.isArray(tags) ? tags.filter(tag => typeof tag === 'string') : (stated.tags ?? []),
    zone: typeof zone === 'string' ? zone : (stated.zone ?? null),
    weight: isWeight(weight) ? weight : (stated.weight ?? 1),
    registeredAtMs: typeof registrationTimeUTC === 'number' ? registrationTimeUTC : 0,
    status: enabled === false || !isUpForSpring(payload) ? 'outOfService' : 'up',
    ...(enabled === false && failing === true && maintenance !== true ? { isFailing: true } : {}),
    ...(record['fallback'] === true ? { isFallback: true } : {}),
    ...(Object.keys(meta).length === 0 ? {} : { meta }),
  }
}

/** Whether a value can be the port of an instance. */
export function isPort(port: unknown): port is number | null {
  return port === null || (isCount(port) && port <= 65_535)
}

/** Whether a value can be the weight of an instance. */
export function isWeight(weight: unknown): weight is number {
  return typeof weight === 'number' && weight > 0 && weight < Infinity
}
