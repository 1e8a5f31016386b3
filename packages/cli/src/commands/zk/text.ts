import type { Stat, WatchedEvent } from '@conclave/client'
import { hex, toJson } from '../../terminal/output.ts'
import type { Answer } from './operation.ts'

/** `json` is for programs. */
export type OutputFormat = 'json' | 'text'

export function describeAnswer({ value, text }: Answer, format: OutputFormat): string {
  if (format === 'json') return value === undefined ? '' : toJson(value, 0)
  return text
}

export function describeEvent({ type, path }: WatchedEvent, format: OutputFormat): string {
  if (format === 'json') return toJson({ event: type, path }, 0)
  return `event: ${type} ${path}`
}

/** A stat as `zkCli` prints it. */
export function describeStat(stat: Stat): string {
  return [
    `cZxid = ${hex(stat.czxid)}`,
    `ctime = ${describeTime(stat.ctime)}`,
    `mZxid = ${hex(stat.mzxid)}`,
    `mtime = ${describeTime(stat.mtime)}`,
    `pZxid = ${hex(stat.pzxid)}`,
    `cversion = ${stat.cversion}`,
    `dataVersion = ${stat.version}`,
    `aclVersion = ${stat.aversion}`,
    `ephemeralOwner = ${hex(BigInt.asUintN(64, stat.ephemeralOwner))}`,
    `dataLength = ${stat.dataLength}`,
    `numChildren = ${stat.numChildren}`,
  ].join('\n')
}

/** Local time in the notation of Java's `Date`: `Thu Dec 17 11:24:17 UTC 2026`. */
function describeTime(timeMs: number): string {
  const parts = new Intl.DateTimeFormat('en-US', {
    weekday: 'short',
    month: 'short',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
    timeZoneName: 'short',
    year: 'numeric',
  }).formatToParts(timeMs)
  const part = (type: string): string => parts.find(each => each.type === type)?.value ?? ''
  const time = `${part('hour')}:${part('minute')}:${part('second')}`
  return `${part('weekday')} ${part('month')} ${part('day')} ${time} ${part('timeZoneName')} ${part('year')}`
}

/** Data as text, or `undefined` if it is not valid UTF-8. */
export function asText(data: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data)
  } catch {
    return undefined
  }
}

/** Formats data for display: text as it is, other bytes in hexadecimal. */
export function describeData(data: Uint8Array | null): string {
  if (data === null) return 'null'
  return asText(data) ?? `0x${Buffer.from(data).toString('hex')}`
}

/** Converts data for JSON output. */
export function dataAsJson(data: Uint8Array | null): {
  readonly data: string | null
  readonly encoding: 'utf8' | 'base64'
} {
  const text = data === null ? null : asText(data)
  if (text !== undefined) return { data: text, encoding: 'utf8' }
  return { data: Buffer.from(data!).toString('base64'), encoding: 'base64' }
}

/** A list as `zkCli` prints it. */
export function describeList(names: readonly string[]): string {
  return `[${names.join(', ')}]`
}
