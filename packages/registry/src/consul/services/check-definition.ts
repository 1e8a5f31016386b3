import type { CheckDescription, CheckProbe, CheckStatus, CheckThresholds } from '@conclave/discovery'
import { Refusal } from '../../http/refusal.ts'
import { isEmpty, type Fields } from '../api/fields.ts'

/** Consul's default and minimums. */
const DEFAULT_TIMEOUT_MS = 10_000
const MIN_INTERVAL_MS = 1_000
const MIN_REMOVE_AFTER_MS = 60_000

const COMMAND_FIELDS = ['Args', 'ScriptArgs', 'Script', 'DockerContainerID']

/** Reads a check, and refuses the fields that are left. */
export function checkOf(
  fields: Fields,
  defaults: { readonly id: string; readonly name: string },
): CheckDescription {
  if (COMMAND_FIELDS.some(name => !isEmpty(fields.take(name)))) {
    throw new Refusal(400, 'Conclave never runs a command as a check: use HTTP, TCP, GRPC or TTL')
  }
  const removeAfterMs = fields.durationMs('DeregisterCriticalServiceAfter')
  const description = {
    id: fields.text('CheckID') ?? defaults.id,
    name: fields.text('Name') ?? defaults.name,
    notes: fields.text('Notes') ?? '',
    status: statusOf(fields),
    removeAfterCriticalMs: removeAfterMs ? Math.max(removeAfterMs, MIN_REMOVE_AFTER_MS) : undefined,
  }
  const probes = probesOf(fields)
  fields.refuseRest()
  if (probes.length !== 1) throw new Refusal(400, 'A check needs exactly one of HTTP, TCP, GRPC and TTL')
  return { ...description, probe: probes[0]! }
}

export function statusOf(fields: Fields): CheckStatus | undefined {
  const status = fields.text('Status')
  if (status === undefined || status === 'passing' || status === 'warning' || status === 'critical')
    return status
  throw fields.mistake('Status', 'must be passing, warning or critical')
}

function probesOf(fields: Fields): CheckProbe[] {
  const ttlMs = fields.durationMs('TTL')
  const url = fields.text('HTTP')
  const target = fields.text('TCP')
  const grpc = fields.text('GRPC')
  const intervalMs = fields.durationMs('Interval')
  if (!intervalMs && (url ?? target ?? grpc) !== undefined) {
    throw fields.mistake('Interval', 'must be above 0 for an HTTP, TCP or gRPC check')
  }
  const timing = {
    intervalMs: Math.max(intervalMs ?? 0, MIN_INTERVAL_MS),
    timeoutMs: fields.durationMs('Timeout') || DEFAULT_TIMEOUT_MS,
    thresholds: thresholdsOf(fields),
  }
  const request = {
    method: fields.text('Method'),
    headers: fields.listsByName('Header'),
    body: fields.text('Body'),
  }
  const trust = {
    skipTlsVerify: fields.boolean('TLSSkipVerify'),
    tlsServerName: fields.text('TLSServerName'),
  }
  const [tcpTls, grpcTls] = ['TCPUseTLS', 'GRPCUseTLS'].map(
    name => fields.boolean(name) && { useTls: true, ...trust },
  )
  const probes: CheckProbe[] = []
  if (ttlMs) probes.push({ kind: 'ttl', ttlMs })
  if (url !== undefined) probes.push({ kind: 'http', url, ...request, ...trust, ...timing })
  if (target !== undefined)
    probes.push({ kind: 'tcp', ...endpointOf(fields, 'TCP', target), ...tcpTls, ...timing })
  if (grpc !== undefined) {
    const [server = '', ...service] = grpc.split('/')
    probes.push({
      kind: 'tcp',
      ...endpointOf(fields, 'GRPC', server),
      grpcService: service.join('/'),
      ...grpcTls,
      ...timing,
    })
  }
  return probes
}

/** As in Consul, they mean nothing for a check with a time to live. */
function thresholdsOf(fields: Fields): CheckThresholds | undefined {
  const count = (name: string): number | undefined => fields.count(name, Number.MAX_SAFE_INTEGER)
  const thresholds = {
    successesBeforePassing: count('SuccessBeforePassing'),
    failuresBeforeWarning: count('FailuresBeforeWarning'),
    failuresBeforeCritical: count('FailuresBeforeCritical'),
  }
  return isEmpty(thresholds) ? undefined : thresholds
}

function endpointOf(fields: Fields, name: string, target: string): { host: string; port: number } {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]*)):(\d{1,5})$/.exec(target) ?? []
  if (port === undefined) throw fields.mistake(name, `must be HOST:PORT, not "${target}"`)
  return { host: bracketed ?? (plain || 'localhost'), port: Number(port) }
}
