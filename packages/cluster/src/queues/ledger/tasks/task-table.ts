import { storedBytes } from '../../../base/tasks/journal-entry.ts'
import type { RunOptions } from '../../../base/tasks/step-request.ts'
import type { TaskId, Ticket } from '../../../base/tasks/task-id.ts'
import { TASK_BYTES } from '../../model/limits.ts'
import type { TaskCommand } from '../../model/messages.ts'
import type { KindEntry, OrderKey } from '../catalogue/catalogue.ts'
import { FIRST_ROW, grown, NONE, type Column, type Row } from '../structures/columns.ts'
import type { History } from './history.ts'
import type { Journal } from './journal.ts'
import { Loans } from './loans.ts'
import { BlockCache } from '../structures/packed-inputs.ts'
import type { Page } from '../structures/page.ts'
import type { OwnPeriods } from '../structures/period-change.ts'
import { RowIndex } from '../structures/row-index.ts'
import type { ShelfSummary } from './shelf.ts'

const FIRST_CAPACITY = 1_024
/** The memory of one `Details` object, not counting its strings. */
const DETAILS_BYTES = 96
const OPTIONS_BYTES = 96
/** The memory of a shelf's summary, and of each of its keys in the indexes. */
const SHELF_BYTES = 256
const SHELVED_KEY_BYTES = 24

/** The optional fields of a task, as plain data. */
export interface Details extends OwnPeriods {
  /** Only for a task of a mixed kind. */
  options?: RunOptions | undefined
  /** `dueAtMs` is a time of the servers' clock that the user has named, and not the end of a delay. */
  hasFixedStart?: true | undefined
  /** No attempt begins from this time on. It goes when the task fails for good, or begins its first step. */
  deadlineAtMs?: number | undefined
  /** When the caller of a durable call gives up. */
  callEndsAtMs?: number | undefined
  /** Only between the records `expire` and `end`. */
  hasExpired?: true | undefined
  key?: string | undefined
  dedupKey?: string | undefined
  dedupUntilMs?: number | undefined
  debounceKey?: string | undefined
  /** The stored order key is only a copy of the `debounceKey`, and the row has none. See `decodeOrderKey`. */
  isUnordered?: true | undefined
  /** The place that a debounced task had before its first retry. */
  firstPlace?: Ticket | undefined
  /** A later task with this dead letter's debounce key, which has succeeded. */
  successorId?: TaskId | undefined
  /** The option `id`. */
  ownId?: string | undefined
  /** Only in a remembered row: when the outcome of its task expires. */
  ownIdUntilMs?: number | undefined
  /** The token of the last `ChangeRequest`. */
  changeToken?: string | undefined
  /** A change, not an attempt, has renewed this debounced task's ticket. So it can still be replaced. */
  isUntried?: true | undefined
  /** How often the task has started afresh. */
  restarts?: number | undefined
  /** How often it has started afresh or from a chosen step. Each time, `map` needs new ids for its jobs. */
  epoch?: number | undefined
  trace?: string | undefined
  /** See `TaskPlacing.inputOwner`. */
  inputOwner?: string | undefined
  /** The size of a large input. It counts towards `maxBytes`, but is not in the leader's memory. */
  inputBytes?: number | undefined
  parentId?: TaskId | undefined
  /** The task is a queue's `failureTask`, or descends from one. So its failure adds no further task. */
  isAfterFailure?: true | undefined
  /** The nearest ancestor that was still in the ledger when the parent left it. */
  guardianId?: TaskId | undefined
  /** The task's first ticket, which gives its order. Absent until the task gets another ticket. */
  place?: Ticket | undefined
  /** How many attempts have failed since its last progress. */
  attempts?: number | undefined
  /** See `AttemptHistory.doubts`. */
  doubts?: number | undefined
  /** The option, and how many losses it has excused since the task's last progress. */
  maxLosses?: number | undefined
  losses?: number | undefined
  /** The ticket of the last `start` record. */
  startedTicket?: number | undefined
  /** The error of the last failed attempt, as JSON. */
  error?: string | undefined
  /** The original of a duplicate from the inbox. The producer knows only the duplicate's id. */
  firstId?: TaskId | undefined
  /** `remembered`: the row holds only an ended task's `dedupKey` and `ownId`, or a `firstId`. */
  state?: 'dead' | 'remembered' | 'shelved' | undefined
  /** Only in the state `shelved`: the row stands for the tasks of a `Shelf`. */
  shelf?: ShelfSummary | undefined
  /**
   * A deferred command, which waits for a shelf. Releases have stored this field, so its name must stay. An
   * `add` is a task that may prove to be a duplicate, and certainly is one if it has `firstId`. Any other
   * command is a remembered row, whose input is the command's value.
   */
  errand?: { readonly type: 'add'; readonly firstId?: TaskId | undefined } | TaskCommand | undefined
  endedAtMs?: number | undefined
  /** Only in a dead letter: its worker has said that no entry of the journal has caused the failure. */
  hasNoCause?: true | undefined
  journal?: Journal | undefined
  history?: History | undefined
}

export interface TaskFields {
  readonly id: TaskId
  readonly ticket: Ticket
  readonly kind: KindEntry
  readonly addedAtMs: number
  readonly dueAtMs: number
  readonly orderKey: string | undefined
  readonly details: Details | undefined
}

/**
 * The live tasks of all queues. Each has a row, which is its index in every column. A million objects would
 * need twice the memory, and the garbage collector would visit each of them.
 */
export class TaskTable {
  ids = new Float64Array(FIRST_CAPACITY) as Column<TaskId>
  tickets = new Float64Array(FIRST_CAPACITY) as Column<Ticket>
  addedAtMs: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** When the task may start, or when a dead letter or a remembered key expires. 0: at once. See `presentDueAtMs`. */
  dueAtMs: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** `undefined` in a free row. */
  readonly kinds: (KindEntry | undefined)[] = []
  readonly orderKeys: (OrderKey | undefined)[] = []
  readonly details: (Details | undefined)[] = []
  readonly loans = new Loans()
  count = 0
  bytes = 0
  /** The size of the tasks that have left a page since the last fold. */
  unpagedBytes = 0
  /** The input, or the page that has it. Both are empty for a lent input. */
  readonly #inputs: (string | Page)[] = []
  /** The position of each task in its page. */
  #positions: Uint16Array = new Uint16Array(FIRST_CAPACITY)
  #sizes: Uint32Array = new Uint32Array(FIRST_CAPACITY)
  readonly #byId = new RowIndex(this.ids)
  readonly #byTicket = new RowIndex(this.tickets)
  readonly #cache = new BlockCache()
  /** The head of the free list, or `NONE`. In a free row, `addedAtMs` points to the next free row. */
  #free: Row = NONE
  /** No row from here on has been used. */
  #unused = FIRST_ROW
  /** All rows whose tasks are in no page. It may also contain free rows and duplicates. */
  #loose: Row[] = []

  get capacity(): number {
    return this.ids.length
  }

  /** Contains each row whose task is in no page, and some other rows. */
  get loose(): readonly Row[] {
    return this.#loose
  }

  /** Returns `NONE` if there is no such task. */
  rowOf(id: TaskId): Row {
    return this.#byId.find(id)
  }

  rowOfTicket(ticket: Ticket): Row {
    return this.#byTicket.find(ticket)
  }

  /** Tasks of one order key run in the order of their places. */
  placeOf(row: Row): Ticket {
    return this.details[row]?.place ?? this.tickets[row]!
  }

  /** Of two tasks with one debounce key, the later change has the higher number. */
  versionOf(row: Row): Ticket {
    return this.details[row]?.firstPlace ?? this.placeOf(row)
  }

  /** Whether the tasks with its order key or its debounce key run one at a time. */
  isSerial(row: Row): boolean {
    return (this.orderKeys[row] ?? this.details[row]?.debounceKey) !== undefined
  }

  /** See `Details.deadlineAtMs`. A deferred add has none until it is confirmed. */
  deadlineOf(row: Row): number {
    const details = this.details[row]
    return details?.deadlineAtMs === undefined || details.errand !== undefined
      ? Infinity
      : details.deadlineAtMs
  }

  /** See `Details.isUnordered`. */
  storedOrderKeyOf(row: Row): string | undefined {
    return this.orderKeys[row]?.text ?? this.details[row]?.debounceKey
  }

  /** Whether a debounced task has had an attempt or an event, so that no add replaces it. */
  hasBegun(row: Row): boolean {
    return this.hasEndedAttempt(row) || this.details[row]?.journal !== undefined
  }

  /** For a debounced task, a new ticket shows that. */
  hasEndedAttempt(row: Row): boolean {
    const { place, isUntried } = this.details[row] ?? {}
    return place !== undefined && isUntried !== true
  }

  fieldsOf(row: Row): TaskFields {
    return {
      id: this.ids[row]!,
      ticket: this.tickets[row]!,
      kind: this.kinds[row]!,
      addedAtMs: this.addedAtMs[row]!,
      dueAtMs: this.dueAtMs[row]!,
      orderKey: this.orderKeys[row]?.text,
      details: this.details[row],
    }
  }

  optionsOf(row: Row): RunOptions {
    return this.details[row]?.options ?? this.kinds[row]!.kind
  }

  /** Returns an empty string for an input whose loan is unread. */
  inputOf(row: Row): string {
    const loan = this.loans.of(row)
    return loan === undefined
      ? this.ownInputOf(row)
      : (loan.content?.inputAt(this.loans.positionOf(row)) ?? '')
  }

  /** Returns an empty string for a lent input. */
  ownInputOf(row: Row): string {
    const input = this.#inputs[row]!
    return typeof input === 'string' ? input : input.inputs.at(this.#positions[row]!, this.#cache)
  }

  inputBytesOf(row: Row): number {
    return this.#sizes[row]! - TASK_BYTES - textBytes(this.orderKeys[row]?.text) - bytesOf(this.details[row])
  }

  sizeOf(row: Row): number {
    return this.#sizes[row]!
  }

  reserve(count: number): void {
    this.#byId.reserve(count)
    this.#byTicket.reserve(count)
    if (count <= this.capacity) return
    const capacity = 2 ** Math.ceil(Math.log2(count))
    this.#byId.keys = this.ids = grown(this.ids, capacity)
    this.#byTicket.keys = this.tickets = grown(this.tickets, capacity)
    this.addedAtMs = grown(this.addedAtMs, capacity)
    this.dueAtMs = grown(this.dueAtMs, capacity)
    this.#positions = grown(this.#positions, capacity)
    this.#sizes = grown(this.#sizes, capacity)
    // Growing by `push` would leave much more garbage.
    this.kinds.length = this.orderKeys.length = this.details.length = this.#inputs.length = capacity
  }

  /** The caller must add the row to its loan, if it has `lentBytes`. */
  add(task: TaskFields, input: string, lentBytes = 0): Row {
    const row = this.#insert(task, lentBytes || Buffer.byteLength(input))
    this.#inputs[row] = input
    this.#loose.push(row)
    return row
  }

  /** Like `add`. */
  addFromPage(task: TaskFields, page: Page, at: number, lentBytes = 0): Row {
    const row = this.#insert(task, lentBytes || page.inputs.bytesAt(at))
    this.moveTo(row, page, at)
    return row
  }

  remove(row: Row): void {
    this.loans.remove(row)
    this.#leavePage(row)
    this.#byId.remove(row)
    this.#byTicket.remove(row)
    this.#countParts(row, -1)
    this.#resize(row, 0)
    const [kind, key] = [this.kinds[row]!, this.orderKeys[row]]
    kind.tasks--
    kind.queue.bytes -= this.details[row]?.inputBytes ?? 0
    if (key !== undefined && --key.tasks === 0) kind.queue.orderKeys.delete(key.text)
    this.kinds[row] = this.orderKeys[row] = this.details[row] = undefined
    this.#inputs[row] = ''
    this.addedAtMs[row] = this.#free
    this.#free = row
    this.count--
  }

  /** Takes the task out of its page, so that the next fold writes it again. */
  unpage(row: Row): void {
    if (typeof this.#inputs[row] === 'string') return
    const input = this.ownInputOf(row)
    this.#leavePage(row)
    this.#inputs[row] = input
    this.#loose.push(row)
    this.unpagedBytes += this.#sizes[row]!
  }

  /** Copies a lent input into the ledger. */
  keepInput(row: Row, input: string): void {
    this.unpage(row)
    this.#inputs[row] = input
    this.loans.remove(row)
  }

  /** Each change of a task goes through here, so that the next fold writes the task again. */
  change(row: Row, change: (details: Details) => void): void {
    this.unpage(row)
    const before = bytesOf(this.details[row])
    const details = (this.details[row] ??= {})
    this.#countParts(row, -1)
    change(details)
    this.#resize(row, this.#sizes[row]! - before + bytesOf(details))
    this.#countParts(row, 1)
  }

  setInput(row: Row, input: string, large: Pick<Details, 'inputOwner' | 'inputBytes'>): void {
    this.change(row, details => {
      this.kinds[row]!.queue.bytes += (large.inputBytes ?? 0) - (details.inputBytes ?? 0)
      Object.assign(details, large)
    })
    this.#resize(row, this.#sizes[row]! - this.inputBytesOf(row) + Buffer.byteLength(input))
    this.#inputs[row] = input
    this.loans.remove(row)
  }

  /** Call this inside `change`. The kind must belong to the same queue. */
  setKind(row: Row, kind: KindEntry): void {
    this.kinds[row]!.tasks--
    this.kinds[row] = kind
    kind.tasks++
  }

  /** Call this inside `change`. */
  setTicket(row: Row, ticket: Ticket): void {
    this.details[row]!.place ??= this.tickets[row]
    this.#byTicket.remove(row)
    this.tickets[row] = ticket
    this.#byTicket.add(row)
  }

  /** Returns the rows whose tasks are in no page. The caller must move each to a page. */
  takeLoose(): Row[] {
    const loose = new Set(
      this.#loose.filter(row => this.kinds[row] !== undefined && typeof this.#inputs[row] === 'string'),
    )
    this.#loose = []
    this.unpagedBytes = 0
    return [...loose]
  }

  moveTo(row: Row, page: Page, at: number): void {
    this.#leavePage(row)
    this.#inputs[row] = page
    this.#positions[row] = at
    page.rows[at] = row
    page.liveRows++
    page.liveBytes += this.#sizes[row]!
  }

  #insert(task: TaskFields, inputBytes: number): Row {
    const { id, ticket, kind, addedAtMs, dueAtMs, orderKey, details } = task
    const row = this.#takeRow()
    this.ids[row] = id
    this.tickets[row] = ticket
    this.addedAtMs[row] = addedAtMs
    this.dueAtMs[row] = dueAtMs
    this.kinds[row] = kind
    this.orderKeys[row] = orderKey === undefined ? undefined : useKey(kind, orderKey)
    this.details[row] = details
    this.#inputs[row] = ''
    this.#byId.add(row)
    this.#byTicket.add(row)
    this.#resize(row, sizeOfTask(task, inputBytes))
    this.#countParts(row, 1)
    kind.tasks++
    kind.queue.bytes += details?.inputBytes ?? 0
    this.count++
    return row
  }

  #takeRow(): Row {
    const row = this.#free === NONE ? (this.#unused++ as Row) : this.#free
    if (row === this.#free) this.#free = (this.addedAtMs[row]! | 0) as Row
    else if (row === this.capacity) this.reserve(row + 1)
    return row
  }

  #leavePage(row: Row): void {
    const page = this.#inputs[row]!
    if (typeof page === 'string') return
    page.rows[this.#positions[row]!] = NONE
    page.liveRows--
    page.liveBytes -= this.#sizes[row]!
  }

  /** Adds the task to the sums of journals, of remembered keys and of deadlines, or takes it out. */
  #countParts(row: Row, sign: 1 | -1): void {
    const details = this.details[row]
    if (details === undefined) return
    const { queue } = this.kinds[row]!
    if ((details.deadlineAtMs ?? details.shelf?.deadlineAtMs) !== undefined)
      this.kinds[row]!.deadlines += sign
    if (details.isAfterFailure && details.state === undefined) this.kinds[row]!.failureTasks += sign
    if (details.journal !== undefined) {
      queue.journals += sign
      queue.journalBytes += sign * details.journal.bytes
    } else if (details.state === 'remembered') {
      queue.rememberedKeys += sign
      queue.rememberedBytes += sign * this.#sizes[row]!
    }
  }

  #resize(row: Row, size: number): void {
    const growth = size - this.#sizes[row]!
    this.#sizes[row] = size
    this.kinds[row]!.queue.bytes += growth
    this.bytes += growth
  }
}

/** Whether the row has a task that is live or a dead letter. */
export function isTask(details: Details | undefined): boolean {
  return details?.state === undefined || details.state === 'dead'
}

export function sizeOfTask({ orderKey, details }: TaskFields, inputBytes: number): number {
  return TASK_BYTES + inputBytes + textBytes(orderKey) + bytesOf(details)
}

function useKey({ queue }: KindEntry, text: string): OrderKey {
  let key = queue.orderKeys.get(text)
  if (key === undefined) queue.orderKeys.set(text, (key = { text, tasks: 0, head: NONE, tail: NONE }))
  key.tasks++
  return key
}

function bytesOf(details: Details | undefined): number {
  if (details === undefined) return 0
  if (details.shelf !== undefined) return bytesOfShelf(details.shelf)
  const { key, dedupKey, debounceKey, ownId, trace, error, journal } = details
  const keys = textBytes(key) + textBytes(dedupKey) + textBytes(debounceKey) + textBytes(ownId)
  const own = details.options === undefined ? DETAILS_BYTES : DETAILS_BYTES + OPTIONS_BYTES
  return (
    own + keys + textBytes(trace) + textBytes(error) + (journal?.bytes ?? 0) + (details.history?.bytes ?? 0)
  )
}

function bytesOfShelf({ entries, keys, failures, keyFilter }: ShelfSummary): number {
  const digest = (keys ?? failures ?? keyFilter) && JSON.stringify([keys, failures, keyFilter])
  return SHELF_BYTES + SHELVED_KEY_BYTES * entries + (digest?.length ?? 0)
}

function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : storedBytes(text)
}
