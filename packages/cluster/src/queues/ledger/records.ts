import type { Begun } from '../../base/znodes/segment.ts'
import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { TaskEnd } from '../../base/tasks/outcome.ts'
import type { TaskKind } from '../../base/tasks/step-request.ts'
import { taskIdAt, type TaskId } from '../../base/tasks/task-id.ts'
import type { Tenure } from '../../base/tasks/tenure.ts'
import type { ItemStatus, OutcomeStatus } from '../model/messages.ts'
import type { Note } from '../model/notes.ts'
import type { QueueSettings } from '../model/queue-settings.ts'
import type { EndedHolds } from './catalogue/catalogue.ts'
import type { ShelfSummary } from './tasks/shelf.ts'
import type { Rewind, TaskChange } from './tasks/task-changes.ts'
import type { Details } from './tasks/task-table.ts'

/** One change of the ledger. In the log, it is one line: the record as JSON, a tab, and its text. */
export type LogRecord =
  /** The servers' time for the next records. A term's first `time` record also advances the tickets. */
  | readonly [type: 'time', atMs: number, nextTicket?: number]
  | readonly [type: 'kind', number: number, kind: TaskKind]
  | readonly [type: 'forgetUnused']
  /**
   * Data before 0.5.0 lack the last two fields. With `sinceMs`, new periods also apply to
   * the ended tasks that had not expired at that time. Without it, no expiry changes.
   */
  | readonly [
      type: 'settings',
      queue: string,
      settings: Partial<QueueSettings>,
      ended?: EndedHolds | null,
      sinceMs?: number,
    ]
  /** The producer's last frame, and the answer to it. */
  | readonly [type: 'frame', producer: number, number: number, notes: readonly ItemStatus[]]
  /** The text is the input. */
  | readonly [
      type: 'add',
      id: TaskId,
      kind: number,
      dueAtMs?: number,
      orderKey?: string | null,
      details?: Details,
      /** The task comes from a shelf, and leaves in the same commit. */
      isPicked?: true,
    ]
  | readonly [type: 'duplicate', id: TaskId, kind: number, firstId: TaskId]
  /** The text is the value of the outcome. A success without `runMs` has that of the success before it. */
  | readonly [type: 'end', id: TaskId, status: OutcomeStatus, runMs?: number]
  /** The text is the error. The entries of `dropped` leave the journal. */
  | readonly [type: 'retry', id: TaskId, retry: Retry]
  /** The task becomes a dead letter. The text is the error. A retry repeats the entries of `causes`. */
  | readonly [type: 'bury', id: TaskId, untilMs: number, causes?: readonly string[]]
  | readonly [type: 'revive', id: TaskId, dropped: readonly string[], pending: readonly string[]]
  /** The task has missed its deadline, and its `end` follows. */
  | readonly [type: 'expire', id: TaskId]
  /** The text of `change` is the new input. */
  | readonly [type: 'change', id: TaskId, change: TaskChange]
  | readonly [type: 'rewind', id: TaskId, rewind: Rewind]
  | readonly [type: 'removeQueue', queue: string]
  /** Removes a dead letter or a remembered key. */
  | readonly [type: 'remove', id: TaskId]
  | readonly [type: 'park', id: TaskId, seen: number]
  /** An entry lifts the task's deadline, unless its step has only failed. */
  | readonly [type: 'begin', id: TaskId, entry: JournalEntry, keepsDeadline?: true]
  /** Adds or replaces an open entry. */
  | readonly [type: 'put', id: TaskId, entry: JournalEntry, keepsDeadline?: true]
  /** Ends an entry of the journal. The text is its value. `from` is the wait that had this event first. */
  | readonly [type: 'settle', id: TaskId, name: string, status: TaskEnd, from?: string]
  /** The text is the event's value. */
  | readonly [type: 'event', id: TaskId, event: string]
  /** Adds to the task's history. */
  | readonly [type: 'note', id: TaskId, note: Note]
  /** An attempt has begun under a long rate limit. */
  | readonly [type: 'start', id: TaskId, key: string | null]
  /** `keep` blocks an order key until `pass`, as a cancelled attempt may still run. Data up to 0.9.0 lack `attempt`. */
  | readonly [type: 'keep', key: string, attempt?: KeptAttempt]
  | readonly [type: 'pass', key: string]
  /** Removes outcomes. The stored format has this as a form of `pass`. */
  | readonly [type: 'pass', key: '', erased: readonly TaskId[]]
  /**
   * Keeps a cancelled attempt's share of the concurrency limits, until a plain `pass` of this name.
   */
  | readonly [type: 'pass', name: string, erased: readonly [], kept: KeptAttempt]
  /** The text of `shelve` is the header, whose tasks lose their rows. */
  | readonly [type: 'shelve', id: TaskId, kind: number, dueAtMs: number, summary: ShelfSummary]
  | readonly [type: 'unshelve', id: TaskId]
  /** A deferred add has proved not to be a duplicate. */
  | readonly [type: 'confirm', id: TaskId]
  /** A shelf's tasks, except `goneRows`, get rows again. The text has their columns, but no inputs. */
  | readonly [type: 'return', object: string, kind: number, goneRows: string]
  /** The text is an input that was lent. */
  | readonly [type: 'input', id: TaskId]
  | readonly [type: 'begun', kind: number, begun: Begun]

/** The aborted attempt for which a `keep` record waits. */
export interface KeptAttempt {
  readonly nodeId: string
  readonly tenure: Tenure
  /** Set if the record keeps the attempt's share of the concurrency limits. Its name then contains no slash, and is no order key. */
  readonly share?: { readonly queue: string; readonly key?: string | undefined }
}

export interface Retry {
  readonly attempts: number
  readonly dueAtMs: number
  readonly doubts: number | undefined
  /** Absent if the number stays. */
  readonly losses?: number | undefined
  readonly dropped: readonly string[]
  /** This key, or the `WHOLE_QUEUE`, waits until `dueAtMs`. */
  readonly hold?: string | undefined
}

/**
 * Returns the start of a line, before its tab. It is empty if the record is the previous record of its commit
 * with the next id. That holds for most adds and ends, and JSON would cost more than all else that the leader
 * does with them.
 */
export function encodeRecord(record: LogRecord, previous: LogRecord | undefined): string {
  const isNext =
    isPlain(record) &&
    previous?.length === 3 &&
    record[0] === previous[0] &&
    record[1] === previous[1] + 1 &&
    record[2] === previous[2]
  return isNext ? '' : JSON.stringify(record)
}

/** Reads the lines of one commit. Throws `SyntaxError`. */
export function* decodeRecords(lines: readonly string[]): Generator<[record: LogRecord, text: string]> {
  let record: LogRecord | undefined
  for (const line of lines) {
    const tab = line.indexOf('\t')
    record =
      tab === 0 && record !== undefined && isPlain(record)
        ? ([record[0], taskIdAt(record[1], 1), record[2]] as LogRecord)
        : (JSON.parse(line.slice(0, tab)) as LogRecord)
    yield [record, line.slice(tab + 1)]
  }
}

function isPlain(record: LogRecord): record is Extract<LogRecord, readonly ['add' | 'end', ...unknown[]]> {
  return record.length === 3 && (record[0] === 'add' || record[0] === 'end')
}
