// Spring Cloud ZooKeeper reads Curator's records, but ignores `enabled`, and fails on a whole service if one payload has another
// class than its own. Other readers of Curator fail on Spring's class. So the writer must choose.

import { formatEndpoint, isRecord, UsageError } from '@conclave/core'
import { metadataOf, type Metadata } from './facts.ts'

/**
 * The Java programs for which an instance's znode is written: those with plain Apache Curator, or those with Spring Cloud
 * ZooKeeper. Conclave reads both formats.
 */
export type InstanceFormat = 'curator' | 'spring'

const CLASS = 'org.springframework.cloud.zookeeper.discovery.ZookeeperInstance'
const STATUS = 'instance_status'
const OUT_OF_SERVICE = 'OUT_OF_SERVICE'

/** The fields of a record that Spring's format touches. */
export interface SpringFields {
  readonly address: string
  readonly port: number | null
  readonly sslPort: number | null
  readonly payload: unknown
  readonly enabled: boolean
  readonly uriSpec: unknown
  /** What the owner has given, in a record that Conclave has translated. */
  readonly given?: { readonly payload: unknown; readonly port: number | null }
  /** The owner's `instance_status`, while maintenance hides it. */
  readonly ownStatus?: string | undefined
}

/** Applies the default. Throws `UsageError`. @internal */
export function instanceFormatOf(format: unknown = 'curator'): InstanceFormat {
  if (format === 'curator' || format === 'spring') return format
  throw new UsageError(`the format of instances must be 'curator' or 'spring', not ${JSON.stringify(format)}`)
}

/** Whether Spring can read the status and the metadata in this payload. @internal */
export function isSpringPayload(payload: unknown): payload is Record<string, unknown> {
  return isRecord(payload) && payload['@class'] === CLASS
}

/** Whether Spring's load balancer calls an instance with this payload. */
export function isUpForSpring(payload: unknown): boolean {
  return !isSpringPayload(payload) || /^(\s*|up)$/i.test(metadataOf(payload)[STATUS] ?? '')
}

/** Translates a record. The payload keeps its own fields, because other readers do not know `given`. */
export function forSpring(record: SpringFields, metadata: Metadata): SpringFields {
  const { port, sslPort, payload } = record
  // Spring's class reads these two fields as strings.
  const own = Object.entries(isRecord(payload) ? payload : {}).filter(
    ([key, value]) => typeof value !== 'object' || (key !== 'id' && key !== 'name'),
  )
  return withSpringStatus({
    ...record,
    // Spring fails on an instance without any port.
    port: port ?? (sslPort === null ? 0 : null),
    payload: { ...Object.fromEntries(own), '@class': CLASS, metadata },
    uriSpec: uriSpecOf(record),
    given: { payload, port },
  })
}

/** Lets `instance_status` follow `enabled`. An owner that has written another status than `UP` stays out of service. */
export function withSpringStatus(record: SpringFields): SpringFields {
  const { payload, enabled, given } = record
  if (!isSpringPayload(payload)) return record
  const metadata = isRecord(payload['metadata']) ? payload['metadata'] : {}
  const withStatus = (status: string): object => ({ ...payload, metadata: { ...metadata, [STATUS]: status } })
  if (given !== undefined)
    return { ...record, payload: withStatus(enabled && isUpForSpring(given.payload) ? 'UP' : OUT_OF_SERVICE) }
  if (!enabled && isUpForSpring(payload))
    return { ...record, payload: withStatus(OUT_OF_SERVICE), ownStatus: 'UP' }
  if (!enabled || record.ownStatus === undefined) return record
  return { ...record, payload: withStatus(record.ownStatus), ownStatus: undefined }
}

/** The source of Spring's `getUri()`. Spring fails on an address that Java cannot parse. */
function uriSpecOf({ address, port, sslPort }: SpringFields): object | null {
  const endpoint = formatEndpoint({ host: address, port: sslPort ?? port ?? 80 })
  const value = `${sslPort === null ? 'http' : 'https'}://${endpoint}`
  return /^[\w.:-]+$/.test(address) && URL.canParse(value) ? { parts: [{ value, variable: false }] } : null
}
