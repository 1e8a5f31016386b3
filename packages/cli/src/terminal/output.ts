import type { FleetTarget, WorkerAbsence, WorkerInfo } from '@conclave/cluster'
import {
  consoleLogger,
  formatEndpoint,
  forOneLine,
  forShell,
  printableJson,
  type LogFields,
  type LogLevel,
} from '@conclave/core'
import { logsJson } from '@conclave/host/base/json-log'
import { count } from '@conclave/host/base/wording'

/** Prints a message as one line on standard error. Standard output is for data. */
export function say(line: string): void {
  sayAt('info', line)
}

/** Like `say`. Only a JSON log shows the level and the fields. */
export function sayAt(level: LogLevel, line: string, fields?: LogFields): void {
  if (logsJson()) consoleLogger().log(level, line, fields)
  else process.stderr.write(`${forOneLine(line)}\n`)
  listener?.(level, line)
}

let listener: ((level: LogLevel, line: string) => void) | undefined

/** Also gives each message to this function. */
export function onSay(next: typeof listener): void {
  listener = next
}

/** Prints a message that begins with `Warning:`, or has that level in a JSON log. */
export function warn(sentence: string): void {
  sayAt('warn', logsJson() ? sentence : `Warning: ${sentence}`)
}

/** Formats zxids and fencing tokens like ZooKeeper's own tools. */
export function hex(value: bigint): string {
  return `0x${value.toString(16)}`
}

/** Formats a value for programs. Zxids, session ids and fencing tokens become hexadecimal text. */
export function toJson(value: unknown, space: number = 2): string {
  const asText = (_key: string, each: unknown): unknown =>
    typeof each === 'bigint' ? hex(BigInt.asUintN(64, each)) : each
  return printableJson(JSON.stringify(value, asText, space))
}

/** Formats a value without zxids as one line of JSON. */
export function jsonLine(value: unknown): string {
  return printableJson(JSON.stringify(value ?? null))
}

/** Formats the target size of a fleet: `4 nodes`, `2 to 20 replicas`. */
export function describeTarget({ min, max }: FleetTarget, noun: 'node' | 'replica'): string {
  return min === max ? count(max, noun) : `${min} to ${count(max, noun)}`
}

/** Says that a worker gets no tasks, and why. */
export function describeUnreachable({ nodeId, address, port, unreachable, absence }: WorkerInfo): string {
  if (port === 0)
    return absence === undefined
      ? `${nodeId} gets no tasks: ${unreachable}`
      : `${describeAbsence(absence)} (${unreachable})`
  const place = formatEndpoint({ host: address, port })
  const since = absence === undefined ? '' : `; ${describeAbsence(absence)}`
  return `the leader cannot reach ${nodeId} at ${place}: ${unreachable} (if that address is wrong, start the node with another --host)${since}`
}

/** `web-3 has been absent since 2030-01-01T00:00:00Z, and its work moves by 2030-01-01T00:00:15Z`. */
export function describeAbsence(absence: WorkerAbsence): string {
  return `${absence.workerId} has been absent since ${timeOf(absence.sinceMs)}, and ${describeMove(absence)}`
}

export function describeMove({ movesAtMs }: WorkerAbsence): string {
  return movesAtMs === undefined
    ? 'its work, if any, moves as soon as another worker can run it'
    : `its work moves by ${timeOf(movesAtMs)}`
}

/** The command that ends the wait for an absent worker. It lacks `--force`, so that its warning comes first. */
export function declareDeadLine(nodeId: string, cluster: string): string {
  return `conclave declare-dead ${forShell(nodeId)}${cluster === 'default' ? '' : ` --cluster ${forShell(cluster)}`}`
}

export function timeOf(atMs: number): string {
  return new Date(atMs).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'never'
}
