import { isRecord } from '@conclave/core'
import { factsIn, type DurableDescription } from '@conclave/discovery'
import { Refusal } from '../http/refusal.ts'
import { TEXTS, type EurekaExtras } from './eureka-extras.ts'
import type { StatusState } from './eureka-rules.ts'
import { parseStatus, statusCheck, toStatus } from './eureka-status.ts'

const DEFAULT_LEASE_S = 90
const DEFAULT_RENEWAL_S = 30

type Fields = Readonly<Record<string, unknown>>

export interface EurekaRegistration {
  readonly description: DurableDescription
  /** The status and the override that the instance brings along. */
  readonly reported: StatusState
}

/** Translates the body of `POST apps/APP`. */
export function parseRegistration(app: string, body: unknown): EurekaRegistration {
  const fields = isRecord(body) ? body['instance'] : undefined
  if (!isRecord(fields)) throw new Refusal(400, 'the body must be an object with the field instance')
  const texts: EurekaExtras['texts'] = Object.fromEntries(TEXTS.map(name => [name, text(fields, name)]))
  const { hostName, vipAddress } = texts
  if (hostName === undefined) throw new Refusal(400, 'the instance needs a hostName')
  const named = text(fields, 'app') ?? app
  if (named.toLowerCase() !== app.toLowerCase())
    throw new Refusal(400, `the instance names the app ${named}, but the path names ${app}`)
  const dataCenter = record(fields, 'dataCenterInfo')
  const dataCenterMeta = textsOf(dataCenter, 'metadata')
  const id = text(fields, 'instanceId') ?? dataCenterMeta['instance-id'] ?? hostName
  const [port, securePort] = [portOf(fields, 'port', true), portOf(fields, 'securePort', false)]
  const lease = record(fields, 'leaseInfo')
  const meta = textsOf(fields, 'metadata')
  const eureka: EurekaExtras = {
    texts,
    port: port.number,
    securePort: securePort.number,
    dataCenter: text(dataCenter, 'name') ?? 'MyOwn',
    dataCenterMeta,
    renewalIntervalInSecs: count(lease, 'renewalIntervalInSecs') || DEFAULT_RENEWAL_S,
    lastDirtyTimestamp: count(fields, 'lastDirtyTimestamp'),
  }
  const status = parseStatus(fields['status'] ?? 'UP', 'status')
  const description = {
    // Clients send the app in capitals. The virtual address usually has the spelling that its owner has chosen.
    serviceName: vipAddress?.toLowerCase() === app.toLowerCase() ? vipAddress : app.toLowerCase(),
    id,
    address: text(fields, 'ipAddr') ?? hostName,
    port: port.isEnabled ? port.number : undefined,
    sslPort: securePort.isEnabled ? securePort.number : undefined,
    zone: dataCenterMeta['availability-zone'],
    ...factsIn(meta),
    meta,
    checks: [statusCheck(id, status)],
    ttlMs: 1_000 * (count(lease, 'durationInSecs') || DEFAULT_LEASE_S),
    extras: { eureka },
  }
  // Python's client and Eureka's older codec use lower case. `UNKNOWN` stands for no override.
  const override = toStatus(fields['overriddenStatus'] ?? fields['overriddenstatus']) ?? 'UNKNOWN'
  return { description, reported: { status, override: override === 'UNKNOWN' ? undefined : override } }
}

/** The same registration with more metadata. */
export function withMetadata(
  stored: DurableDescription,
  more: Readonly<Record<string, string>>,
): DurableDescription {
  return { ...stored, ...factsIn(more), meta: { ...stored.meta, ...more } }
}

/** A port is a number, or `{"$": 80, "@enabled": "true"}`. */
function portOf(
  fields: Fields,
  name: string,
  isEnabledByDefault: boolean,
): { number: number; isEnabled: boolean } {
  const value = fields[name]
  const number = count({ [name]: isRecord(value) ? value['$'] : value }, name)
  if (number !== undefined && number > 65_535)
    throw new Refusal(400, `${name} must be at most 65535, not ${number}`)
  const enabled = (isRecord(value) ? value['@enabled'] : undefined) ?? isEnabledByDefault
  return { number: number ?? 0, isEnabled: number !== undefined && (enabled === true || enabled === 'true') }
}

function text(fields: Fields, name: string): string | undefined {
  const value = fields[name] ?? ''
  if (typeof value !== 'string')
    throw new Refusal(400, `${name} must be a string, not ${JSON.stringify(value)}`)
  return value === '' ? undefined : value
}

/** Java sends some numbers as texts. */
function count(fields: Fields, name: string): number | undefined {
  const value = fields[name] ?? undefined
  if (value === undefined) return undefined
  if ((typeof value === 'string' || typeof value === 'number') && /^\d{1,15}$/.test(String(value)))
    return Number(value)
  throw new Refusal(400, `${name} must be a whole number from 0, not ${JSON.stringify(value)}`)
}

function record(fields: Fields, name: string): Fields {
  const value = fields[name] ?? {}
  if (!isRecord(value)) throw new Refusal(400, `${name} must be an object, not ${JSON.stringify(value)}`)
  return value
}

/** Java adds `@class` to an empty map. */
function textsOf(fields: Fields, name: string): Record<string, string> {
  const entries = Object.entries(record(fields, name)).filter(
    ([key, value]) => key !== '@class' && value !== null,
  )
  return Object.fromEntries(
    entries.map(([key, value]) => [key, typeof value === 'string' ? value : JSON.stringify(value)]),
  )
}
