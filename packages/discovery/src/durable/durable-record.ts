import { isRecord } from '@conclave/core'
import { pathProblem } from '@conclave/protocol'
import { factsFromConsul } from '../facts.ts'
import { encodeInstance, isInMaintenanceRecord, toInstance } from '../service-instance.ts'
import { isSpringPayload, type InstanceFormat } from '../spring-record.ts'
import {
  checkDurable,
  type CatalogCheck,
  type CheckDescription,
  type CheckStatus,
  type DurableDescription,
  type Maintenance,
} from './durable-description.ts'

/** The format version of the field `durable`. docs/reference/rules/formats.md lists the versions. */
const FORMAT = 1
const MAX_OUTPUT_LENGTH = 4_096

export interface StoredCheck extends CatalogCheck {
  /** The name of the znode that each renewal of a `ttl` check writes. */
  readonly renewal?: string | undefined
  /** How often the status has changed. It tells one period of failure from the next. */
  readonly changes: number
}

/** All that the znode of a durable instance contains. */
export interface DurableRecord extends DurableDescription {
  readonly registeredAtMs: number
  readonly checks: readonly StoredCheck[]
  readonly maintenance: Maintenance | undefined
  /**
   * The name of the znode that each renewal of the instance writes. It also tells this registration from a later one. Records from
   * before 0.5.0 have it only with a time to live.
   */
  readonly renewal: string | undefined
  /** Later writes keep it, whichever process makes them. Default `curator`. */
  readonly format?: InstanceFormat | undefined
}

/** The name of an instance's znode. It escapes what a name cannot hold, as in `pg%2Fp1`. */
export function znodeNameOf(id: string): string {
  const escape = (text: string): string =>
    Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&')
  if (id === '.' || id === '..') return escape(id)
  return id.replace(/[%/]|[^ -~]/gu, char => (char === '%' || pathProblem(`/${char}a`) ? escape(char) : char))
}

export function healthOf({ checks, maintenance }: DurableRecord): CheckStatus {
  if (maintenance !== undefined || checks.some(({ status }) => status === 'critical')) return 'critical'
  return checks.some(({ status }) => status === 'warning') ? 'warning' : 'passing'
}

/** The names of all znodes that renewals of this record write. */
export function renewalsOf(record: DurableRecord | undefined): readonly string[] {
  return [record, ...(record?.checks ?? [])].flatMap(each => each?.renewal ?? [])
}

/** A registration with this description changes nothing. */
export function descriptionOf(record: DurableRecord): DurableDescription {
  const {
    registeredAtMs: _at,
    maintenance: _maintenance,
    renewal: _renewal,
    format: _format,
    ...description
  } = record
  return description
}

/** The record after a registration. Maintenance and the results of checks outlast it. */
export function registered(
  description: DurableDescription,
  earlier: DurableRecord | undefined,
  { nowMs, newName }: { readonly nowMs: number; readonly newName: () => string },
): DurableRecord {
  return {
    ...description,
    registeredAtMs: earlier?.registeredAtMs ?? nowMs,
    checks: (description.checks ?? []).map(check => storedCheck(check, earlier, newName)),
    maintenance: earlier?.maintenance,
    renewal: earlier?.renewal ?? newName(),
  }
}

export function storedCheck(
  { id, probe, name = id, notes = '', status, output, removeAfterCriticalMs }: CheckDescription,
  record: DurableRecord | undefined,
  newName: () => string,
): StoredCheck {
  const earlier = record?.checks.find(check => check.id === id)
  const renewal = probe.kind === 'ttl' ? (earlier?.renewal ?? newName()) : undefined
  const result = {
    status: earlier?.status ?? 'critical',
    output: earlier?.output ?? '',
    changes: earlier?.changes ?? 0,
  }
  const check = { id, name, notes, probe, removeAfterCriticalMs, renewal, ...result }
  return withResult(check, status ?? check.status, output ?? check.output)
}

/** The record with a new result of one check. */
export function withCheckResult(
  record: DurableRecord,
  id: string,
  status: CheckStatus,
  output: string,
): DurableRecord {
  return {
    ...record,
    checks: record.checks.map(check => (check.id === id ? withResult(check, status, output) : check)),
  }
}

function withResult(check: StoredCheck, status: CheckStatus, output: string): StoredCheck {
  const changes = check.changes + (status === check.status ? 0 : 1)
  return { ...check, status, output: output.slice(0, MAX_OUTPUT_LENGTH), changes }
}

/** Apache Curator's JSON, in which a failing instance is not `enabled`. Curator ignores the field `durable`. */
export function encodeRecord(record: DurableRecord): string {
  const { serviceName, id, address, port = null, sslPort = null, tags = [], zone = null, weight = 1 } = record
  const { registeredAtMs, meta, checks, maintenance, ttlMs, renewal, extras } = record
  const isFailing = checks.some(({ status }) => status === 'critical')
  const listed = {
    serviceName,
    id: znodeNameOf(id),
    address,
    port,
    sslPort,
    tags,
    zone,
    weight,
    registeredAtMs,
  }
  const json = encodeInstance(
    // Curator casts the payload to a class of the reader's choice, which only `null` survives.
    {
      ...listed,
      payload: null,
      meta,
      status: isFailing ? 'outOfService' : 'up',
      isFailing: isFailing || undefined,
    },
    { serviceType: 'PERMANENT', isInMaintenance: maintenance !== undefined, format: record.format },
  )
  const durable = { format: FORMAT, id, meta, checks, reason: maintenance?.reason, ttlMs, renewal, extras }
  return JSON.stringify({ ...(JSON.parse(json) as object), meta: undefined, durable })
}

/** Returns `undefined` for other instances, for a damaged record, and for a newer format. Nobody then changes the znode. */
export function toDurableRecord(json: unknown): DurableRecord | undefined {
  const listed = toInstance(json)
  const durable = isRecord(json) ? json['durable'] : undefined
  if (listed === undefined || !isRecord(durable) || durable['format'] !== FORMAT) return undefined
  const { id, meta, checks, reason, ttlMs, renewal, extras } = durable as unknown as DurableRecord &
    Maintenance
  const { serviceName, address, port, sslPort, tags, zone, weight, registeredAtMs } = listed
  const ports = { port: port ?? undefined, sslPort: sslPort ?? undefined }
  const description = {
    serviceName,
    id,
    address,
    ...ports,
    tags,
    zone: zone ?? undefined,
    weight,
    meta,
    checks,
    ttlMs,
    extras,
  }
  try {
    checkDurable(description)
  } catch {
    return undefined
  }
  if (!Array.isArray(checks) || znodeNameOf(id) !== listed.id) return undefined
  const maintenance = isInMaintenanceRecord(json)
    ? { reason: typeof reason === 'string' ? reason : '' }
    : undefined
  // Releases before 0.5.0 have left these facts in the metadata.
  const stated = extras?.['consul'] === undefined ? undefined : factsFromConsul(description)
  const record: DurableRecord = {
    ...description,
    sslPort: sslPort ?? stated?.sslPort,
    zone: zone ?? stated?.zone,
    registeredAtMs,
    maintenance,
    renewal,
    format: isRecord(json) && isSpringPayload(json['payload']) ? 'spring' : 'curator',
  }
  return renewalsOf(record).every(name => /^\w+$/.test(name)) ? record : undefined
}
