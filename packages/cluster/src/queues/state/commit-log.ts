import { mapPacked, assert } from '@conclave/core'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import type { Row } from '../ledger/structures/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { encodeRecord, type LogRecord } from '../ledger/records.ts'
import { BATCH_BYTES } from '../model/limits.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import type { Commit, QueueEffect } from './effects.ts'

/** The size that counts for a record whose head is omitted. A replay has the same work with it. */
const IMPLIED_BYTES = 24
/** A replay parses only the head of a record, so the further bytes of a long one count a quarter. */
const FULLY_COUNTED_BYTES = 192
/** How long an outcome that nobody awaits may wait for another record. Its worker keeps the result meanwhile. */
export const OUTCOME_WAIT_MS = 20

/** A commit, and what must wait until it is durable. */
export interface PendingCommit extends Commit {
  /** Counts from 1 in each term. */
  readonly serial: number
  readonly lines: string[]
  ticket: number
  queues: readonly string[]
  bytes: number
  needsZxid: boolean
  needsServerTime: boolean
  /** The rows that wait for this commit. */
  readonly held: Row[]
  /** The attempts that workers may forget. Two arrays cost the garbage collector less than an object each. */
  readonly released: Map<KindEntry, { readonly tickets: Ticket[]; readonly workerIds: string[] }>
  /** The outcomes that somebody watches. */
  readonly ended: { readonly id: TaskId; readonly status: OutcomeStatus; readonly value: string }[]
  readonly effects: QueueEffect[]
}

/** Where a new leader continues the log. */
export interface LogPosition {
  /** No znode of this generation exists yet. */
  readonly generation: number
  /** The size of the log behind the last fold. */
  readonly commits: number
  readonly bytes: number
  /** No earlier term has used this ticket or a higher one, even if a restore has removed its records. */
  readonly firstTicket?: number | undefined
}

/**
 * Applies records to the ledger, and gathers them into commits. While one commit is in flight, the next gathers. The ledger is
 * ahead of the servers, so nobody may learn of a change before its commit is durable.
 */
export class CommitLog {
  readonly #ledger: Ledger
  readonly #now: () => number
  /** The oldest first. Only the first can be in flight. */
  readonly #sealed: PendingCommit[] = []
  #open: PendingCommit
  readonly #firstTicket: number
  #previous: LogRecord | undefined
  #runMs: number | undefined
  #isWriting = false
  #durableSerial = 0
  #groupDepth = 0
  /** When the open commit must be written, unless something waits for it. */
  #openUntilMs = Infinity
  /** The size of the log behind the last fold. */
  commits: number
  bytes: number
  /** Like `bytes`, but weighted by the time that a replay needs. */
  replayBytes: number
  unwrittenBytes = 0
  /** Sees each record before the ledger applies it. */
  onRecord: ((record: LogRecord, text: string) => void) | undefined = undefined

  constructor(
    ledger: Ledger,
    { generation, commits, bytes, firstTicket = 0 }: LogPosition,
    now: () => number,
  ) {
    this.#ledger = ledger
    this.#now = now
    this.#firstTicket = firstTicket
    this.#open = newCommit(1, generation, 0)
    this.commits = commits
    this.replayBytes = this.bytes = bytes
  }

  /** The commit of the next record. */
  get open(): PendingCommit {
    return this.#open
  }

  /** The commit whose end makes the ledger's present state durable. */
  get last(): PendingCommit | undefined {
    return this.#open.lines.length > 0 ? this.#open : this.#sealed.at(-1)
  }

  /** Whether `nextCommit` would return the open commit. */
  get isOpenNext(): boolean {
    return this.#sealed.length === 0 && this.#isOpenDue
  }

  /** When `nextCommit` has a commit, if nothing else happens. */
  get dueAtMs(): number {
    return this.#isWriting ? Infinity : this.#openUntilMs
  }

  isDurable(serial: number): boolean {
    return serial <= this.#durableSerial
  }

  /** Call this before each group of records that must be in one commit. */
  beginGroup(): void {
    // Skip to this term's first ticket now, because a rule may derive a child's id from it before it writes.
    if (this.#ledger.nextTicket < this.#firstTicket) this.stamp()
    if (this.#groupDepth === 0 && this.#open.bytes >= BATCH_BYTES) this.#seal(this.#open.generation)
  }

  /** All records of `work` join the open group, even if its rules begin groups of their own. */
  inOneGroup<Result>(work: () => Result): Result {
    this.#groupDepth++
    try {
      return work()
    } finally {
      this.#groupDepth--
    }
  }

  write(record: LogRecord, text = ''): void {
    this.stamp()
    this.#append(record, text)
  }

  /** Writes a record that may wait for the commit of a later one. At ordinary load, this halves the number of commits. */
  writeLazily(record: LogRecord, text: string): void {
    const untilMs = this.#openUntilMs === Infinity ? this.#now() + OUTCOME_WAIT_MS : this.#openUntilMs
    this.write(record, text)
    this.#openUntilMs = untilMs
  }

  /** Whether the next `end` record may omit this run time. A commit never depends on an earlier commit. */
  impliesRunMs(runMs: number): boolean {
    return this.#open.lines.length > 0 && this.#runMs === runMs
  }

  /** Writes a record with an earlier time. A frame of the inbox counts from the time at which it was written. */
  writeAt(atMs: number | undefined, record: LogRecord, text: string): void {
    if (atMs === undefined) return this.write(record, text)
    if (atMs !== this.#ledger.atMs) this.#append(['time', atMs], '')
    this.#append(record, text)
  }

  /** The attempts after the open commit get a higher fencing token, even if no task changes. */
  raiseFencingToken(): void {
    this.stamp()
    if (this.#open.lines.length === 0) this.#append(['time', this.#ledger.atMs], '')
    this.#open.needsZxid = true
  }

  /** Brings the time of the ledger up to date. */
  stamp(): void {
    const atMs = Math.floor(this.#now())
    if (this.#ledger.nextTicket < this.#firstTicket)
      this.#append(['time', Math.max(atMs, this.#ledger.atMs), this.#firstTicket], '')
    else if (atMs > this.#ledger.atMs) this.#append(['time', atMs], '')
  }

  /** Later records go into a new generation. Returns its number. */
  nextGeneration(): number {
    const generation = this.#open.generation + 1
    if (this.#open.lines.length > 0) this.#seal(generation)
    else this.#open = newCommit(this.#open.serial, generation, 0)
    this.commits = this.bytes = this.replayBytes = 0
    return generation
  }

  /** Returns the commit to write now, if there is one. */
  nextCommit(): Commit | undefined {
    if (this.#isWriting) return undefined
    if (this.isOpenNext) this.#seal(this.#open.generation)
    this.#isWriting = this.#sealed.length > 0
    return this.#sealed[0]
  }

  /** The commit in flight is durable. */
  confirm(): PendingCommit {
    assert(this.#isWriting, 'a commit was in flight')
    const commit = this.#sealed.shift()!
    this.#isWriting = false
    this.#durableSerial = commit.serial
    this.unwrittenBytes -= commit.bytes
    return commit
  }

  get #isOpenDue(): boolean {
    const { lines, effects, ended, held } = this.#open
    if (lines.length === 0) return false
    return effects.length + ended.length + held.length > 0 || this.#openUntilMs <= this.#now()
  }

  #append(record: LogRecord, text: string): void {
    this.#openUntilMs = -Infinity
    // The ledger keeps parts of the record and changes them later, so encode it first.
    const head = encodeRecord(record, this.#open.lines.length > 0 ? this.#previous : undefined)
    const bytes = (head === '' ? IMPLIED_BYTES : Buffer.byteLength(head)) + Buffer.byteLength(text) + 2
    this.#previous = record
    if (record[0] === 'end' && record[3] !== undefined) this.#runMs = record[3]
    else if (this.#open.lines.length === 0) this.#runMs = undefined
    if (this.#open.lines.length === 0) {
      this.#open.ticket = this.#ledger.nextTicket
      this.#ledger.changedQueues.clear()
    }
    this.#open.lines.push(`${head}\t${text}`)
    this.#open.bytes += bytes
    this.bytes += bytes
    this.replayBytes += Math.min(bytes, FULLY_COUNTED_BYTES + (bytes - FULLY_COUNTED_BYTES) / 4)
    this.unwrittenBytes += bytes
    this.onRecord?.(record, text)
    this.#ledger.apply(record, text)
  }

  #seal(nextGeneration: number): void {
    const { serial, generation, index } = this.#open
    this.#open.queues = mapPacked([...this.#ledger.changedQueues], ({ name }) => name)
    this.#sealed.push(this.#open)
    this.#open = newCommit(serial + 1, nextGeneration, nextGeneration === generation ? index + 1 : 0)
    this.#openUntilMs = Infinity
    this.commits++
  }
}

function newCommit(serial: number, generation: number, index: number): PendingCommit {
  return {
    serial,
    generation,
    index,
    lines: [],
    ticket: 0,
    queues: [],
    bytes: 0,
    needsZxid: false,
    needsServerTime: false,
    held: [],
    released: new Map(),
    ended: [],
    effects: [],
  }
}
