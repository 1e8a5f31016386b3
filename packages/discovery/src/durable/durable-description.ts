import { checkOptions, isCount, isRecord, MAX_TIMER_MS, UsageError, type OptionNames } from '@conclave/core'
import { checkDescription, type ServiceDescription } from '../service-description.ts'

/** The result of a check. Clients still get an instance with a `warning`. */
export type CheckStatus = 'passing' | 'warning' | 'critical'

/** How many results in a row change the status of a check. The first result of a new check counts at once. */
export interface CheckThresholds {
  /** Default 1. */
  readonly successesBeforePassing?: number | undefined
  /** Default: failures cause no warning. */
  readonly failuresBeforeWarning?: number | undefined
  /** Default 1. */
  readonly failuresBeforeCritical?: number | undefined
}

/** How a check gets its status. */
export type CheckProbe =
  /** Becomes critical if nobody calls `setCheck` for `ttlMs`. */
  | { readonly kind: 'ttl'; readonly ttlMs: number }
  /** Only `setCheck` changes it. */
  | { readonly kind: 'reported' }
  | {
      readonly kind: 'http'
      readonly url: string
      readonly method?: string | undefined
      readonly headers?: Readonly<Record<string, readonly string[]>> | undefined
      readonly body?: string | undefined
      readonly skipTlsVerify?: boolean | undefined
      /** The name that the certificate must have. Default: the host. */
      readonly tlsServerName?: string | undefined
      readonly thresholds?: CheckThresholds | undefined
      readonly intervalMs: number
      readonly timeoutMs: number
    }
  | {
      readonly kind: 'tcp'
      readonly host: string
      readonly port: number
      /** Asks gRPC's health service about this name, or with `''` about the server. */
      readonly grpcService?: string | undefined
      /** Default `false`. */
      readonly useTls?: boolean | undefined
      readonly skipTlsVerify?: boolean | undefined
      /** The name that the certificate must have. Default: the host. */
      readonly tlsServerName?: string | undefined
      readonly thresholds?: CheckThresholds | undefined
      readonly intervalMs: number
      readonly timeoutMs: number
    }

/** A check of a durable instance, as its owner describes it. */
export interface CheckDescription {
  /** Unique among the checks of the instance. */
  readonly id: string
  readonly probe: CheckProbe
  /** Default: the id. */
  readonly name?: string | undefined
  readonly notes?: string | undefined
  /** Default: the status of the check that this one replaces, or else `critical`. */
  readonly status?: CheckStatus | undefined
  readonly output?: string | undefined
  /** Removes the instance when this check has been critical for so long. Default: never. */
  readonly removeAfterCriticalMs?: number | undefined
}

/** A check of a durable instance, with its last result. */
export interface CatalogCheck extends CheckDescription {
  readonly name: string
  readonly notes: string
  readonly status: CheckStatus
  readonly output: string
}

/** Why an instance is out of service. */
export interface Maintenance {
  readonly reason: string
}

/** An instance that stays registered when the registering process ends. */
export interface DurableDescription extends Omit<ServiceDescription, 'id' | 'payload' | 'health' | 'status'> {
  /** Unique among the instances of the service. It may contain any character. */
  readonly id: string
  readonly meta?: Readonly<Record<string, string>> | undefined
  /** Clients get the instance unless a check is critical. Default none. */
  readonly checks?: readonly CheckDescription[] | undefined
  /** Removes the instance if nobody calls `renew` for so long. Default: never. */
  readonly ttlMs?: number | undefined
  /** What only one protocol knows, by the name of the protocol. It must be valid JSON. */
  readonly extras?: Readonly<Record<string, unknown>> | undefined
}

const MAX_NAME_LENGTH = 512
const MAX_CHECKS = 16

const FIELDS: OptionNames<DurableDescription> = {
  serviceName: true,
  id: true,
  address: true,
  port: true,
  sslPort: true,
  tags: true,
  zone: true,
  weight: true,
  meta: true,
  checks: true,
  ttlMs: true,
  extras: true,
}

/** Throws `UsageError` for a description that readers would not understand. */
export function checkDurable(description: DurableDescription): void {
  checkOptions('an instance', description, FIELDS)
  const { id, meta = {}, checks = [], ttlMs, extras = {}, ...listed } = description
  checkDescription(listed)
  expect(isName(listed.serviceName), `the name of a service must have at most ${MAX_NAME_LENGTH} characters`)
  expect(isName(id), `the id of an instance must be a string of 1 to ${MAX_NAME_LENGTH} characters`)
  // UTF-8 cannot tell two such ids apart, so they would share a znode.
  expect(!/\p{Surrogate}/u.test(id), `the id ${JSON.stringify(id)} contains half of a surrogate pair`)
  expect(
    isRecord(meta) && Object.values(meta).every(isText),
    `the metadata of ${id} must be an object of texts`,
  )
  expect(isRecord(extras), `the extras of ${id} must be an object`)
  if (ttlMs !== undefined) checkDuration(`the time to live of ${id}`, ttlMs)
  expect(Array.isArray(checks) && checks.length <= MAX_CHECKS, `${id} can have at most ${MAX_CHECKS} checks`)
  for (const check of checks) checkCheck(check)
  expect(
    new Set(checks.map(check => check.id)).size === checks.length,
    `two checks of ${id} have the same id`,
  )
}

/** Throws `UsageError` for an address with a port. Clients would append the instance's port to it, and DNS would leave it out. */
export function checkHost({ id, address }: DurableDescription): void {
  expect(
    !/^(?:\[.*\]|(?:\w+:\/\/)?[^:/]*):\d+\/?$/.test(address),
    `the address of ${id} is ${JSON.stringify(address)}, but it must be only a host: give the port in its own field`,
  )
}

/** Throws `UsageError` unless this is the status and the output of a check. */
export function checkResult(id: string, status: CheckStatus, output: string): void {
  const isStatus = ['passing', 'warning', 'critical'].includes(status)
  expect(isStatus, `the status of the check ${id} must be passing, warning or critical`)
  expect(isText(output), `the output of the check ${id} must be a string`)
}

function checkCheck(check: CheckDescription): void {
  expect(
    isRecord(check) && isName(check.id),
    `the id of a check must have 1 to ${MAX_NAME_LENGTH} characters`,
  )
  const { id, probe, name = '', notes = '', status = 'critical', output = '', removeAfterCriticalMs } = check
  expect(isText(name) && isText(notes), `the name and the notes of the check ${id} must be texts`)
  checkResult(id, status, output)
  if (removeAfterCriticalMs !== undefined)
    checkDuration(`the time until the check ${id} removes its instance`, removeAfterCriticalMs)
  const isKnown = isRecord(probe) && ['ttl', 'reported', 'http', 'tcp'].includes(probe.kind)
  expect(isKnown, `the kind of the check ${id} must be ttl, reported, http or tcp`)
  if (probe.kind === 'reported') return
  if (probe.kind === 'ttl') return checkDuration(`the time to live of the check ${id}`, probe.ttlMs)
  checkDuration(`the interval of the check ${id}`, probe.intervalMs)
  checkDuration(`the timeout of the check ${id}`, probe.timeoutMs)
  const { thresholds = {}, tlsServerName = '' } = probe
  const areCounts = isRecord(thresholds) && Object.values(thresholds).every(each => isCount(each ?? 0))
  expect(areCounts, `the thresholds of the check ${id} must be whole numbers`)
  expect(isText(tlsServerName), `the server name of the check ${id} must be a string`)
  if (probe.kind === 'tcp') {
    const { grpcService = '' } = probe
    expect(
      grpcService === '' || isName(grpcService),
      `the gRPC service of the check ${id} must be a string of at most ${MAX_NAME_LENGTH} characters`,
    )
    const isPort = Number.isInteger(probe.port) && probe.port > 0 && probe.port <= 65_535
    return expect(isName(probe.host) && isPort, `the check ${id} needs a host, and a port from 1 to 65535`)
  }
  const isHttp = URL.canParse(probe.url) && /^https?:$/.test(new URL(probe.url).protocol)
  expect(isHttp, `the check ${id} needs a URL that begins with http:// or https://`)
}

function checkDuration(what: string, ms: number): void {
  expect(typeof ms === 'number' && ms > 0 && ms <= MAX_TIMER_MS, `${what} must be above 0 and below 25 days`)
}

function expect(isValid: boolean, problem: string): void {
  if (!isValid) throw new UsageError(problem)
}

function isText(value: unknown): value is string {
  return typeof value === 'string'
}

function isName(value: unknown): boolean {
  return isText(value) && value.length > 0 && value.length <= MAX_NAME_LENGTH
}
