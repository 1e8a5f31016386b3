// The `Ledger` applies the records of the log (`records.ts`) to its parts. The `Catalogue` has the queues and
// kinds, the `TaskTable` has a row for each task, and `Shelves` indexes the tasks in the store. `fold.ts`
// packs rows and outcomes into pages, so that the log can be deleted. Nothing here does I/O.

import { assert } from '@conclave/core'
import { withBegun } from '../../base/znodes/segment.ts'
import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { ItemStatus, OutcomeStatus } from '../model/messages.ts'
import { Catalogue, type KindEntry, type QueueEntry } from './catalogue/catalogue.ts'
import { NONE, type Row } from './structures/columns.ts'
import type { Scrub } from './structures/compaction.ts'
import { Family } from './tasks/family.ts'
import { addNote } from './tasks/history.ts'
import {
  beginEntry,
  endEntry,
  findEntry,
  markCauses,
  newJournal,
  putEntry,
  receiveEvent,
  reopenEntries,
} from './tasks/journal.ts'
import { extrasOf, keepsInput } from './outcomes/outcome-extras.ts'
import { OutcomeVolumes } from './outcomes/outcome-volumes.ts'
import type { Outcome, OutcomePage } from './outcomes/outcome.ts'
import { isGoneIn, type Page } from './structures/page.ts'
import { RecentOutcomes } from './outcomes/recent-outcomes.ts'
import type { KeptAttempt, LogRecord } from './records.ts'
import { changePeriods, erase, retentionOf } from './outcomes/retention.ts'
import { Shelves } from './shelves/shelves.ts'
import { changeTask, rewindJournal } from './tasks/task-changes.ts'
import { decodeOrderKey, visitTasks, type TaskColumns } from './tasks/task-columns.ts'
import { isTask, TaskTable, type Details } from './tasks/task-table.ts'

/** A producer's last frame, and the answer to it. */
export interface LastFrame {
  readonly number: number
  readonly notes: readonly ItemStatus[]
}

type RecordOf<Type> = Extract<LogRecord, readonly [Type, ...unknown[]]>

/**
 * The durable state of all queues. The leader changes it only by applying the records that it logs. So the
 * next leader gets the same state from the last fold and the log behind it.
 */
export class Ledger {
  readonly catalogue = new Catalogue()
  readonly tasks = new TaskTable()
  readonly family = new Family(this.tasks)
  readonly shelves = new Shelves(this.tasks)
  readonly producers = new Map<number, LastFrame>()
  readonly outcomes = new RecentOutcomes()
  readonly archive = new OutcomeVolumes()
  /** What `keep` records have blocked, and no `pass` record has released. Each has its attempt, if only one worker can have it. */
  readonly keptKeys = new Map<string, KeptAttempt | undefined>()
  /** The queues that the records have changed since somebody has last cleared this set. */
  readonly changedQueues = new Set<QueueEntry>()
  pages: Page[] = []
  /** The oldest first. */
  outcomePages: OutcomePage[] = []
  nextPage = 0
  scrub: Scrub = {}
  nextTicket = 1 as Ticket
  /** The time of the last record. */
  atMs = 0
  /** Set while the manifest or its log names objects of the store. */
  usesStore = false
  /** Outcomes stay at least this long, unless their retention is 0. */
  minRetentionMs = 0
  /** The run time of the last success. */
  #runMs: number | undefined

  /** Returns the row of a task that is live or a dead letter, or `NONE`. A task on a shelf has no row. */
  find(id: TaskId): Row {
    const row = this.tasks.rowOf(id)
    return row !== NONE && isTask(this.tasks.details[row]) ? row : NONE
  }

  /** Returns the row of a task that has not ended, or `NONE`. */
  findLive(id: TaskId): Row {
    const row = this.tasks.rowOf(id)
    return row === NONE || this.tasks.details[row]?.state !== undefined ? NONE : row
  }

  /** Whether the task is live or a dead letter, in the ledger or on a shelf. */
  has(id: TaskId): boolean {
    return this.find(id) !== NONE || (this.shelves.withId(id)?.summary.state ?? 'remembered') !== 'remembered'
  }

  /** Returns a lent input that the outcome will keep. Log it first, because a replay lacks lent inputs. */
  unloggedInputOf(row: Row): string | undefined {
    const { tasks } = this
    return keepsInput(tasks, row) && tasks.loans.of(row)?.isUnread === false ? tasks.inputOf(row) : undefined
  }

  /** Returns the id of the task that this id stands for. See `Details.firstId`. */
  resolve(id: TaskId): TaskId {
    return this.tasks.details[this.tasks.rowOf(id)]?.firstId ?? id
  }

  /** Returns an outcome that no fold has packed yet. The id of a duplicate gets a `moved` outcome. */
  outcomeOf(id: TaskId): Outcome | undefined {
    const firstId = this.resolve(id)
    if (firstId === id) return this.outcomes.get(id)
    const row = this.tasks.rowOf(id)
    const atMs = this.tasks.addedAtMs[row]!
    const times = { addedAtMs: atMs, endedAtMs: atMs, expiresAtMs: Infinity }
    const name = this.tasks.kinds[row]!.kind
    return { id, name, status: 'moved', value: String(firstId), attempts: 0, ...times, flow: undefined }
  }

  apply(record: LogRecord, text: string): void {
    switch (record[0]) {
      case 'add':
        return this.#add(record, text)
      case 'end':
        this.#runMs = record[3] ?? this.#runMs
        return this.#end(this.#rowOf(record[1]), record[2], text)
      case 'time':
        this.atMs = record[1]
        if (record[2] === undefined) return
        this.nextTicket = record[2] as Ticket
        // A new term begins. In data before 0.5.0, its records have no run times.
        this.#runMs = undefined
        return
      case 'frame':
        return void this.producers.set(record[1], { number: record[2], notes: record[3] })
      case 'kind':
        return void this.changedQueues.add(this.catalogue.addKind(record[1], record[2]).queue)
      case 'forgetUnused':
        for (const { tasks, queue } of this.catalogue.kinds.values())
          if (tasks === 0) this.changedQueues.add(queue)
        return this.catalogue.forgetUnused()
      case 'settings': {
        const queue = this.catalogue.queue(record[1])
        const before = queue.settings
        this.changedQueues.add(queue)
        if (record[3]) queue.endHolds(record[3])
        queue.configure(record[2])
        if (record[4] !== undefined) changePeriods(this, queue, before, record[4])
        return
      }
      case 'duplicate':
        return this.#keepOutcome(record[1], this.#kindOf(record[2]), 'moved', String(record[3]))
      case 'remove':
        return this.#remove(this.#rowOf(record[1]))
      case 'shelve':
        return this.#shelve(record, text)
      case 'unshelve': {
        const row = this.#rowOf(record[1])
        this.shelves.remove(this.shelves.at(row)!)
        return this.tasks.remove(row)
      }
      case 'return':
        return this.#return(record, text)
      case 'input':
        return this.tasks.keepInput(this.#rowOf(record[1]), text)
      case 'confirm': {
        const row = this.#rowOf(record[1])
        this.tasks.change(row, details => (details.errand = undefined))
        this.tasks.kinds[row]!.totals.added++
        return this.indexKeys(row)
      }
      case 'note':
        return this.tasks.change(this.#rowOf(record[1]), details =>
          addNote((details.history ??= { notes: [], bytes: 0 }), record[2]),
        )
      case 'change': {
        const [, id, change] = record
        const [row, kind] = [
          this.#rowOf(id),
          change.kind === undefined ? undefined : this.#kindOf(change.kind),
        ]
        return changeTask(this.tasks, row, { ...change, kind, input: text }, atMs => this.#renew(row, atMs))
      }
      case 'removeQueue':
        this.changedQueues.add(this.catalogue.queue(record[1]))
        return this.catalogue.removeQueue(record[1])
      case 'start': {
        const row = this.#rowOf(record[1])
        const { starts, settings } = this.tasks.kinds[row]!.queue
        // The time of the ledger is rounded down.
        starts.add(record[2], this.atMs + 1, settings)
        return this.tasks.change(row, details => (details.startedTicket = this.tasks.tickets[row]))
      }
      case 'keep': {
        const [, name, attempt] = record
        const earlier = this.keptKeys.has(name) ? this.keptKeys.get(name) : attempt
        const isSame = earlier?.nodeId === attempt?.nodeId && earlier?.tenure === attempt?.tenure
        return void this.keptKeys.set(name, isSame ? attempt : undefined)
      }
      case 'pass':
        if (record[3] !== undefined) return void this.keptKeys.set(record[1], record[3])
        return record[2] === undefined ? void this.keptKeys.delete(record[1]) : erase(this, record[2])
      case 'begun': {
        const kind = this.#kindOf(record[1])
        kind.begun = withBegun(
          kind.begun,
          record[2],
          ticket => this.tasks.rowOfTicket(ticket as Ticket) !== NONE,
        )
        return
      }
      default: {
        const row = this.#rowOf(record[1])
        return this.tasks.change(row, details => this.#change(row, details, record, text))
      }
    }
  }

  /** Indexes the keys of an added or loaded task. */
  indexKeys(row: Row): void {
    const { tasks } = this
    const { dedupKey, debounceKey, ownId, errand, state, successorId } = tasks.details[row]!
    const { dedupKeys, debounceKeys, ownIds } = tasks.kinds[row]!.queue
    if (debounceKey !== undefined && state === undefined)
      debounceKeys.addLive(debounceKey, row, each => tasks.placeOf(each))
    else if (debounceKey !== undefined && successorId === undefined) debounceKeys.addDead(debounceKey, row)
    if (errand !== undefined) return
    if (dedupKey !== undefined) dedupKeys.add(dedupKey, row)
    if (ownId === undefined) return
    // An earlier row with this own id has expired, and waits for its removal.
    const other = ownIds.get(ownId)
    if (other === undefined || tasks.placeOf(other) < tasks.placeOf(row)) ownIds.set(ownId, row)
  }

  /** A debounced task has succeeded. The retry of an earlier change must not undo that. */
  #outdateDeadLetters(row: Row, debounceKey: string): void {
    const { tasks } = this
    const { debounceKeys } = tasks.kinds[row]!.queue
    for (const dead of debounceKeys.deadOf(debounceKey)) {
      if (tasks.versionOf(dead) > tasks.versionOf(row)) continue
      tasks.change(dead, details => (details.successorId = tasks.ids[row]))
      debounceKeys.delete(debounceKey, dead)
    }
  }

  #add([, id, number, dueAtMs = 0, storedKey, details, isPicked]: RecordOf<'add'>, input: string): void {
    const kind = this.#kindOf(number)
    const ticket = this.#takeTicket()
    const orderKey = decodeOrderKey(storedKey, details)
    const task = { id, ticket, kind, addedAtMs: this.atMs, dueAtMs, orderKey, details }
    const row = this.tasks.add(task, input)
    if ((details?.state ?? details?.errand ?? isPicked) === undefined) kind.totals.added++
    if (details === undefined) return
    this.indexKeys(row)
  }

  #shelve([, id, number, dueAtMs, shelf]: RecordOf<'shelve'>, header: string): void {
    const { tasks } = this
    const details: Details = { state: 'shelved', shelf }
    const times = { addedAtMs: this.atMs, dueAtMs }
    const task = {
      id,
      kind: this.#kindOf(number),
      ticket: this.#takeTicket(),
      ...times,
      orderKey: undefined,
      details,
    }
    this.usesStore = true
    for (const each of this.shelves.add(tasks.add(task, header)).ids()) {
      // The row is missing only after a damaged record.
      const row = tasks.rowOf(each)
      if (row !== NONE) this.#remove(row)
    }
  }

  #return([, object, number, goneRows]: RecordOf<'return'>, text: string): void {
    const { tasks } = this
    const [kind, columns] = [this.#kindOf(number), JSON.parse(text) as TaskColumns]
    const loan = tasks.loans.open(object, this.atMs)
    visitTasks(columns, { kindOf: () => kind, isGone: isGoneIn(goneRows) }, (task, at) => {
      // The row still exists only after a damaged record.
      if (tasks.rowOf(task.id) !== NONE) return
      const bytes = columns.inputBytes[at]!
      const row = tasks.add(task, '', bytes)
      if (bytes > 0) tasks.loans.add(row, loan, at)
      if (task.details !== undefined) this.indexKeys(row)
    })
  }

  #end(row: Row, status: OutcomeStatus, value: string): void {
    const { tasks } = this
    const id = tasks.ids[row]!
    const kind = tasks.kinds[row]!
    const addedAtMs = tasks.addedAtMs[row]!
    const { dedupKey, dedupUntilMs = 0, debounceKey, ownId, errand, retentionMs } = tasks.details[row] ?? {}
    const ownIdUntilMs = this.atMs + retentionOf(this, kind.queue, status, tasks.details[row])
    const ticket = tasks.placeOf(row)
    this.#keepOutcome(id, kind, status, value, row)
    if (status === 'succeeded' && tasks.details[row]?.parentId !== undefined)
      this.family.onSucceeded(row, value)
    if (status === 'succeeded' && debounceKey !== undefined) this.#outdateDeadLetters(row, debounceKey)
    kind.totals[status === 'moved' ? 'cancelled' : status]++
    this.#remove(row)
    // The names of a deferred command may belong to another task.
    if (errand !== undefined) return void kind.totals.added++
    if (dedupUntilMs <= this.atMs && ownId === undefined) return
    const details: Details = { state: 'remembered' }
    // Without an own id, a further record frees the key of a cancelled task.
    if (dedupUntilMs > this.atMs && (ownId === undefined || status !== 'cancelled'))
      Object.assign(details, { dedupKey, dedupUntilMs })
    if (ownId !== undefined) Object.assign(details, { ownId, ownIdUntilMs, endedAtMs: this.atMs })
    if (retentionMs !== undefined) details.retentionMs = retentionMs
    const dueAtMs = Math.max(details.dedupUntilMs ?? 0, details.ownIdUntilMs ?? 0)
    this.indexKeys(tasks.add({ id, ticket, kind, addedAtMs, dueAtMs, orderKey: undefined, details }, ''))
  }

  #keepOutcome(id: TaskId, kind: KindEntry, status: OutcomeStatus, value: string, row = NONE): void {
    const details = row === NONE ? undefined : this.tasks.details[row]
    const retentionMs = retentionOf(this, kind.queue, status, details)
    const endsAttempt = status === 'succeeded' || (status === 'failed' && details?.hasExpired !== true)
    this.outcomes.add({
      id,
      name: kind.kind,
      status,
      value,
      attempts: (details?.attempts ?? 0) + (endsAttempt ? 1 : 0),
      addedAtMs: row === NONE ? this.atMs : this.tasks.addedAtMs[row]!,
      runMs: status === 'succeeded' ? this.#runMs : undefined,
      endedAtMs: this.atMs,
      expiresAtMs: this.atMs + retentionMs,
      flow: row === NONE || retentionMs === 0 ? undefined : extrasOf(this.tasks, row),
    })
  }

  #remove(row: Row): void {
    if (this.tasks.details[row] !== undefined) {
      this.family.onLeaving(row)
      this.#forgetKeys(row)
    }
    this.tasks.remove(row)
  }

  #forgetKeys(row: Row): void {
    const { dedupKeys, debounceKeys, ownIds } = this.tasks.kinds[row]!.queue
    const { dedupKey, debounceKey, ownId } = this.tasks.details[row]!
    if (ownId !== undefined && ownIds.get(ownId) === row) ownIds.delete(ownId)
    if (dedupKey !== undefined) dedupKeys.delete(dedupKey, row)
    if (debounceKey !== undefined) debounceKeys.delete(debounceKey, row)
  }

  #change(
    row: Row,
    details: Details,
    record: RecordOf<
      'retry' | 'expire' | 'bury' | 'revive' | 'rewind' | 'park' | 'begin' | 'put' | 'settle' | 'event'
    >,
    text: string,
  ): void {
    const { tasks, atMs } = this
    const { totals } = tasks.kinds[row]!
    switch (record[0]) {
      case 'retry': {
        const { attempts, dueAtMs, doubts, dropped, hold } = record[2]
        if (hold !== undefined) tasks.kinds[row]!.queue.hold(hold, dueAtMs)
        Object.assign(details, { attempts, doubts, error: text })
        if (record[2].losses !== undefined) details.losses = record[2].losses
        if (details.journal !== undefined) reopenEntries(details.journal, dropped, [])
        totals.retried++
        return this.#renew(row, dueAtMs)
      }
      case 'expire':
        // The work is still to do, so the dedup key is free at once.
        Object.assign(details, { hasExpired: true, dedupUntilMs: undefined })
        totals.expired = (totals.expired ?? 0) + 1
        return
      case 'bury':
        dropDeadline(details)
        Object.assign(details, {
          state: 'dead',
          error: text,
          endedAtMs: atMs,
          attempts: (details.attempts ?? 0) + 1,
        })
        if (record[3]?.length === 0) details.hasNoCause = true
        else if (record[3] !== undefined) markCauses(details.journal!, record[3])
        totals.failed++
        if (details.debounceKey !== undefined)
          tasks.kinds[row]!.queue.debounceKeys.addDead(details.debounceKey, row)
        return this.#renew(row, record[2])
      case 'revive':
        if (details.hasNoCause) details.hasNoCause = undefined
        this.#forgetKeys(row)
        if (details.debounceKey !== undefined) details.firstPlace ??= details.place
        details.state = details.endedAtMs = details.successorId = undefined
        forgetFailures(details)
        if (details.journal !== undefined) reopenEntries(details.journal, record[2], record[3])
        this.#renew(row, atMs)
        // The task joins at the end. A `place` shows that a debounced task has begun, so no add replaces it.
        details.place = details.debounceKey === undefined ? undefined : tasks.tickets[row]
        return this.indexKeys(row)
      case 'rewind':
        dropDeadline(details)
        forgetFailures(details)
        return rewindJournal(this.family, [row, details], record[2])
      case 'park':
        details.journal!.seen = record[2]
        forgetFailures(details)
        return this.#renew(row, 0)
      case 'begin':
        if (record[3] !== true) dropDeadline(details)
        return beginEntry((details.journal ??= newJournal()), record[2])
      case 'put':
        if (record[3] !== true) dropDeadline(details)
        if (isRetriedRun(record[2], findEntry(details.journal, record[2].name))) totals.retried++
        return putEntry((details.journal ??= newJournal()), record[2])
      case 'settle': {
        if (record[4] !== undefined) findEntry(details.journal, record[4])!.isPassedOn = true
        const entry = findEntry(details.journal, record[2])!
        if (entry.kind === 'step' && record[3] === 'succeeded') forgetFailures(details)
        return endEntry(details.journal!, entry, { status: record[3], value: text, atMs })
      }
      case 'event':
        return receiveEvent((details.journal ??= newJournal()), record[2], text, atMs)
    }
  }

  #renew(row: Row, dueAtMs: number): void {
    this.tasks.setTicket(row, this.#takeTicket())
    this.tasks.dueAtMs[row] = dueAtMs
    const details = this.tasks.details[row]!
    if (details.hasFixedStart) details.hasFixedStart = undefined
    if (details.isUntried) details.isUntried = undefined
  }

  #takeTicket(): Ticket {
    return this.nextTicket++ as Ticket
  }

  #rowOf(id: TaskId): Row {
    const row = this.tasks.rowOf(id)
    assert(row !== NONE, 'a record names a task of the ledger')
    this.changedQueues.add(this.tasks.kinds[row]!.queue)
    return row
  }

  #kindOf(number: number): KindEntry {
    const kind = this.catalogue.kinds.get(number)
    assert(kind !== undefined, 'a record names a kind of the ledger')
    this.changedQueues.add(kind.queue)
    return kind
  }
}

/** Whether a step has failed once more, and will run again. The end of a backoff also replaces the entry. */
function isRetriedRun({ error, attempts = 0 }: JournalEntry, before: JournalEntry | undefined): boolean {
  return error !== undefined && attempts > (before?.attempts ?? 0)
}

/**
 * Removes the deadline of a flow that has begun, or of a dead letter. The flow must not stop half-way, and
 * the dead letter runs again only if a person wants that.
 */
function dropDeadline(details: Details): void {
  if (details.deadlineAtMs !== undefined) details.deadlineAtMs = undefined
}

/** Progress resets the attempts. Otherwise a few restarts would fail a flow that runs for days. */
function forgetFailures(details: Details): void {
  details.attempts = details.doubts = details.error = undefined
  if (details.losses !== undefined) details.losses = undefined
}
