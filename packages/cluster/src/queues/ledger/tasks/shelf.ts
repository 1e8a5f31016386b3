import type { TaskId, Ticket } from '../../../base/tasks/task-id.ts'
import type { KindEntry } from '../catalogue/catalogue.ts'
import type { Row } from '../structures/columns.ts'
import type { Bounds, Digest } from '../structures/digest-fields.ts'
import { FINGERPRINT_BYTES, IDS_PER_RANGE, type Fingerprint } from '../catalogue/fingerprints.ts'

/** The state of a shelf's tasks when they left the ledger. */
export type ShelfState = 'waiting' | 'delayed' | 'dead' | 'remembered'

/** What the row of a shelf says about its tasks. It is plain data. */
export interface ShelfSummary extends Digest, Bounds {
  /** The name of its object in the store. */
  readonly object: string
  readonly state: ShelfState
  /** The size that the tasks would have in the ledger. */
  readonly bytes: number
  /** The lowest id. */
  readonly firstId: TaskId
  readonly firstAddedAtMs: number
  readonly lastAddedAtMs: number
  /** When the first task was due, is due, or expires. For `remembered`: when the last expires. */
  readonly dueAtMs: number
  /** The first deadline of its tasks. The shelf returns then. */
  readonly deadlineAtMs?: number | undefined
  /** The highest priority. */
  readonly priority: number
  /** How many key queues have tasks here. Releases have stored this field, so its name must stay. */
  readonly lines: number
  /** Set if only some waiting tasks have an order key: the number of the others. Absent up to 0.5.0. */
  readonly unordered?: number | undefined
  /** How many entries the indexes of the leader need. */
  readonly entries: number
  /** Set if the object has tasks that have left the shelf. The shelf returns by then, which erases them. */
  readonly rewriteAtMs?: number | undefined
}

/** A key, and the place of its first task on the shelf. */
export type KeyEntry = readonly [fingerprint: Fingerprint, place: Ticket]

export const KEY_TYPES = ['orders', 'keys', 'names'] as const
export type KeyType = (typeof KEY_TYPES)[number]

/** Tasks of one kind in one object of the store. One row stands for them, with the header as its input. */
export class Shelf {
  readonly row: Row
  readonly kind: KindEntry
  readonly summary: ShelfSummary
  /** An upper limit for the entries of each type. */
  readonly mostKeys: Readonly<Record<KeyType, number>>
  /** The first part of the header. */
  readonly #ids: Uint8Array

  constructor(row: Row, kind: KindEntry, summary: ShelfSummary, header: string) {
    this.row = row
    this.kind = kind
    this.summary = summary
    this.#ids = new Uint8Array(Buffer.from(header.slice(0, header.indexOf(' ')), 'base64'))
    const mostOf = (type: KeyType): number =>
      Math.floor((0.75 * partOf(header, type).length) / (FINGERPRINT_BYTES + 1))
    this.mostKeys = { orders: mostOf('orders'), keys: mostOf('keys'), names: mostOf('names') }
  }

  /** Whether its tasks have not ended. */
  get isLive(): boolean {
    return this.summary.state === 'waiting' || this.summary.state === 'delayed'
  }

  /** Yields the ids in ascending order. It omits tasks of the object that have stayed in the ledger. */
  *ids(): Generator<TaskId> {
    const runs: number[] = []
    this.#visitRuns((first, last) => void runs.push(first, last))
    for (let at = 0; at < runs.length; at += 2)
      for (let id = runs[at]!; id <= runs[at + 1]!; id++) yield id as TaskId
  }

  has(id: TaskId): boolean {
    let isFound = false
    this.#visitRuns((first, last) => void (isFound ||= first <= id && id <= last))
    return isFound
  }

  /** Visits the `rangeFingerprint` of the ids, each once. */
  visitRanges(visit: (fingerprint: Fingerprint) => void): void {
    let next = -Infinity
    this.#visitRuns((first, last) => {
      for (next = Math.max(next, Math.floor(first / IDS_PER_RANGE)); next * IDS_PER_RANGE <= last; next++)
        visit(next as Fingerprint)
    })
  }

  #visitRuns(visit: (first: number, last: number) => void): void {
    const numbers = new NumberReader(this.#ids)
    for (let last: number = this.summary.firstId; numbers.hasMore;) {
      const step = numbers.next()
      const first = last + Math.floor(step / 2)
      last = step % 2 === 0 ? first : first + numbers.next()
      visit(first, last)
    }
  }
}

/**
 * A header has four parts in base64: the runs of consecutive ids, and the entries of each `KeyType`. Numbers
 * are differences to their predecessor, with seven bits in each byte. The ids must be sorted, and the entries
 * in the order of their places.
 */
export function encodeShelfHeader(
  ids: readonly TaskId[],
  keys: Readonly<Record<KeyType, readonly KeyEntry[]>>,
  firstPlace: Ticket,
): string {
  const runs: number[] = []
  for (let start = 0, end = 0; start < ids.length; start = ++end) {
    while (ids[end + 1] === ids[end]! + 1) end++
    writeNumber(runs, 2 * (ids[start]! - ids[Math.max(0, start - 1)]!) + (end > start ? 1 : 0))
    if (end > start) writeNumber(runs, end - start)
  }
  const parts = KEY_TYPES.map(type => {
    const bytes: number[] = []
    let last = firstPlace
    for (const [fingerprint, place] of keys[type]) {
      for (let at = 0; at < FINGERPRINT_BYTES; at++) bytes.push(Math.floor(fingerprint / 256 ** at) % 256)
      writeNumber(bytes, place - last)
      last = place
    }
    return bytes
  })
  return [runs, ...parts].map(bytes => Buffer.from(bytes).toString('base64')).join(' ')
}

/** Reads the entries of one type from a header. It allocates nothing, because a takeover reads millions. */
export class KeyReader {
  fingerprint = 0 as Fingerprint
  place: number
  readonly #numbers: NumberReader

  constructor(header: string, type: KeyType, firstPlace: Ticket) {
    this.#numbers = new NumberReader(Buffer.from(partOf(header, type), 'base64'))
    this.place = firstPlace
  }

  /** Moves to the next entry. Returns `false` at the end. */
  next(): boolean {
    if (!this.#numbers.hasMore) return false
    this.fingerprint = this.#numbers.nextFingerprint()
    this.place += this.#numbers.next()
    return true
  }
}

function partOf(header: string, type: KeyType): string {
  let start = 0
  for (let left = KEY_TYPES.indexOf(type); left >= 0; left--) start = header.indexOf(' ', start) + 1
  const end = header.indexOf(' ', start)
  return header.slice(start, end < 0 ? undefined : end)
}

function writeNumber(bytes: number[], number: number): void {
  for (; number >= 128; number = Math.floor(number / 128)) bytes.push(128 + (number % 128))
  bytes.push(number)
}

class NumberReader {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length
  }

  next(): number {
    let number = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0
      number += (byte & 127) * factor
      if (byte < 128) return number
    }
  }

  nextFingerprint(): Fingerprint {
    const [bytes, at] = [this.#bytes, this.#at]
    this.#at += FINGERPRINT_BYTES
    const low = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16)
    return (low + (bytes[at + 3]! | (bytes[at + 4]! << 8)) * 2 ** 24) as Fingerprint
  }
}
