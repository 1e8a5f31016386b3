import { crc32 } from 'node:zlib'
import type { OutcomeStatus } from '../../model/messages.ts'
import { decodeLines } from '../../model/stored-lines.ts'
import {
  awaitableUntilMs,
  parseNumbers,
  type Outcome,
  type OutcomeExtras,
  type OutcomeHeader,
} from './outcome.ts'

/** How many outcomes have this name and this status. */
export interface Tally {
  readonly name: Outcome['name']
  readonly status: OutcomeStatus
  count: number
}

/** Lets a search skip or count some outcomes without reading them. */
export interface Summary {
  readonly tallies: readonly Tally[]
  /** When the first and the last task have ended. */
  readonly firstMs: number
  readonly lastMs: number
  readonly firstExpiresAtMs: number
  readonly expiresAtMs: number
  /** Whether any outcome has a key, an error or a history. */
  readonly hasExtras: boolean
}

export interface ScannedPage extends Summary {
  readonly ids: readonly number[]
  readonly keyHashes: readonly number[]
  /** Absent if the outcomes of the page belong to different classes. */
  readonly retentionClass: number | undefined
}

/** Stored indexes depend on this function. */
export function hashKey(key: string): number {
  return crc32(key)
}

/** The retentions of one class differ by less than a factor of two. */
export function retentionClassOf(retentionMs: number): number {
  return Math.floor(Math.log2(retentionMs || 1))
}

/** Reads a page without making an object of each outcome. Throws like `readOutcomes`. */
export function scanOutcomes(data: Buffer, path: string): ScannedPage {
  const { header, lines } = decodeLines<OutcomeHeader>(data, path)
  const tallies = header.names.map((): Partial<Record<OutcomeStatus, Tally>> => ({}))
  const keyHashes: number[] = []
  let [firstMs, lastMs, firstExpiresAtMs, expiresAtMs] = [Infinity, -Infinity, Infinity, -Infinity]
  let [shortestMs, longestMs, hasExtras] = [Infinity, 0, false]
  let tally: Tally | undefined
  for (const line of lines) {
    const tab = line.indexOf('\t')
    if (tab > 0) {
      const { nameAt, status, endedAtMs, keptMs } = parseNumbers(line, header)
      const { queue, task } = header.names[nameAt]!
      tally = tallies[nameAt]![status] ??= { name: { queue, task }, status, count: 0 }
      firstMs = Math.min(firstMs, endedAtMs)
      lastMs = Math.max(lastMs, endedAtMs)
      firstExpiresAtMs = Math.min(firstExpiresAtMs, endedAtMs + keptMs)
      expiresAtMs = Math.max(expiresAtMs, awaitableUntilMs({ endedAtMs, expiresAtMs: endedAtMs + keptMs }))
      shortestMs = Math.min(shortestMs, keptMs)
      longestMs = Math.max(longestMs, keptMs)
      hasExtras ||= status === 'failed'
    }
    tally!.count++
    const extrasAt = line.indexOf('\t', tab + 1)
    if (extrasAt < 0) continue
    hasExtras = true
    const { key, orderKey, debounceKey, ownId } = JSON.parse(line.slice(extrasAt + 1)) as OutcomeExtras
    for (const each of [key, orderKey, debounceKey, ownId])
      if (each !== undefined) keyHashes.push(hashKey(each))
  }
  const retentionClass = retentionClassOf(shortestMs)
  return {
    tallies: tallies.flatMap(own => Object.values(own)),
    firstMs,
    lastMs,
    firstExpiresAtMs,
    expiresAtMs,
    hasExtras,
    ids: header.ids,
    keyHashes,
    retentionClass: retentionClass === retentionClassOf(longestMs) ? retentionClass : undefined,
  }
}

export function joinSummaries(parts: readonly Summary[]): Summary {
  const tallies = new Map<string, Tally>()
  for (const { name, status, count } of parts.flatMap(part => part.tallies)) {
    const key = `${status} ${name.queue} ${name.task}`
    tallies.set(key, { name, status, count: count + (tallies.get(key)?.count ?? 0) })
  }
  return {
    tallies: [...tallies.values()],
    firstMs: Math.min(...parts.map(part => part.firstMs)),
    lastMs: Math.max(...parts.map(part => part.lastMs)),
    firstExpiresAtMs: Math.min(...parts.map(part => part.firstExpiresAtMs)),
    expiresAtMs: Math.max(...parts.map(part => part.expiresAtMs)),
    hasExtras: parts.some(part => part.hasExtras),
  }
}

export function countOf(tallies: readonly Tally[]): number {
  return tallies.reduce((sum, { count }) => sum + count, 0)
}
