import { parseJson } from '@conclave/core'
import { baseName, type Stat } from '@conclave/protocol'
import type { CatalogCheck, CheckStatus, Maintenance } from '../durable/durable-description.ts'
import { healthOf, toDurableRecord, type DurableRecord } from '../durable/durable-record.ts'
import { metadataOf } from '../facts.ts'
import { toInstance, type ServiceInstance } from '../service-instance.ts'
import { isUpForSpring } from '../spring-record.ts'

/** An instance in a `ServiceCatalog`, whoever has registered it. The object is replaced when the instance changes. */
export interface CatalogInstance extends ServiceInstance {
  /** The instance's znode. */
  readonly path: string
  /** Whether a `DurableRegistry` has registered it. Other instances belong to a session or to an import. */
  readonly isDurable: boolean
  /** For an instance that is not durable, the text fields of its payload. */
  readonly meta: Readonly<Record<string, string>>
  readonly checks: readonly CatalogCheck[]
  readonly maintenance: Maintenance | undefined
  /** The worst status of its checks. `critical` in maintenance. */
  readonly health: CheckStatus
  /** The instance is removed if nobody renews it for this long. */
  readonly ttlMs: number | undefined
  /** What only one protocol knows, by the name of the protocol. */
  readonly extras: Readonly<Record<string, unknown>>
  /** The zxid of the registration. */
  readonly createIndex: number
  /** The zxid of the last change. */
  readonly modifyIndex: number
}

const records = new WeakMap<CatalogInstance, DurableRecord>()
const contradictory = new WeakSet<CatalogInstance>()
const sizes = new WeakMap<CatalogInstance, number>()

/** Returns `undefined` if the znode describes no instance. */
export function toCatalogInstance(
  path: string,
  data: Buffer | null,
  stat: Stat,
): CatalogInstance | undefined {
  const json = parseJson(data)
  const listed = toInstance(json)
  if (listed?.id !== baseName(path)) return undefined
  const record = stat.ephemeralOwner === 0n ? toDurableRecord(json) : undefined
  const isUp = listed.status === 'up'
  const instance: CatalogInstance = {
    ...listed,
    // The path decides, because Curator's clients find an instance by its path.
    serviceName: path.split('/').at(-2)!,
    id: record?.id ?? listed.id,
    path,
    isDurable: record !== undefined,
    meta: record?.meta ?? metadataOf(listed.payload),
    checks: record?.checks ?? [],
    maintenance: record === undefined ? (isUp ? undefined : { reason: '' }) : record.maintenance,
    health: record === undefined ? (isUp ? 'passing' : 'critical') : healthOf(record),
    ttlMs: record?.ttlMs,
    extras: record?.extras ?? {},
    createIndex: Number(stat.czxid),
    modifyIndex: Number(stat.mzxid),
  }
  if (record !== undefined) records.set(instance, record)
  if (record !== undefined && contradicts(record, listed, json)) contradictory.add(instance)
  sizes.set(instance, stat.dataLength)
  return instance
}

/** The stored form of a durable instance. */
export function recordOf(instance: CatalogInstance): DurableRecord | undefined {
  return records.get(instance)
}

/** The size of the instance's znode. */
export function bytesOf(instance: CatalogInstance): number {
  return sizes.get(instance) ?? 0
}

/**
 * Whether ZooKeeper's clients read other facts than the durable record has. Earlier releases leave it so when they change
 * maintenance, and when Consul's metadata name TLS or a zone.
 */
export function isContradictory(instance: CatalogInstance): boolean {
  return contradictory.has(instance)
}

function contradicts(record: DurableRecord, listed: ServiceInstance, json: unknown): boolean {
  const isUp = healthOf(record) !== 'critical'
  if (record.format === 'spring' && isUpForSpring((json as ServiceInstance).payload) !== isUp) return true
  if (listed.status === 'up' && !isUp) return true
  return listed.sslPort !== (record.sslPort ?? null) || listed.zone !== (record.zone ?? null)
}
