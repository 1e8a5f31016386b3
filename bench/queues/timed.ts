import { appendFileSync } from 'node:fs'
import { join } from 'node:path'

/** A write for each task would cost as much as the task. */
const FLUSH_MS = 250

/** The input of the task `timed`. */
export interface TimedEvent {
  /** By `machineMs`. */
  readonly addedAtMs: number
  /** Each worker appends the starts of its tasks to a file in this folder. */
  readonly folder: string
  readonly padding: string
  /** How long the handler waits, as for a database. */
  readonly waitMs?: number | undefined
}

/** A clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

let pending: number[] = []

/** Notes the times of its add and of its start. */
export function timed({ addedAtMs, folder, waitMs }: TimedEvent): Promise<void> | undefined {
  if (pending.length === 0) setTimeout(flush, FLUSH_MS, folder)
  pending.push(addedAtMs, machineMs())
  return waitMs === undefined ? undefined : new Promise(resolve => setTimeout(resolve, waitMs))
}

function flush(folder: string): void {
  appendFileSync(join(folder, String(process.pid)), new Uint8Array(Float64Array.from(pending).buffer))
  pending = []
}
