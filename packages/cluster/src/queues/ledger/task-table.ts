import { TASK_BYTES } from '../model/limits.ts'
import type { KindEntry, OrderKey } from './catalogue.ts'
import { grown, NONE } from './columns.ts'
import type { Journal } from './journal.ts'
import { BlockCache } from './packed-inputs.ts'
import type { Page } from './page.ts'
import { SlotIndex } from './slot-index.ts'

const FIRST_CAPACITY = 1_024
/** What an object of details needs besides its texts. */
const DETAILS_BYTES = 96

/** What only some tasks have. It is plain data. */
export interface Details {
  key?: string | undefined
  dedupKey?: string | undefined
  dedupUntilMs?: number | undefined
  debounceKey?: string | undefined
  trace?: string | undefined
  /** See `TaskPlacing.inputOwner`. */
  inputOwner?: string | undefined
  /** The size of a large input. It counts towards its queue's `maxBytes`, but takes none of the leader's memory. */
  inputBytes?: number | undefined
  parentId?: number | undefined
  /** The first ticket, which orders the task. Absent while that is its ticket. */
  place?: number | undefined
  /** How many attempts have failed since its last progress. */
  attempts?: number | undefined
  /** Set if the task was lost with a worker, which it may have killed: how often that was in its last attempt, beside others. */
  doubts?: number | undefined
  /** The error of the last failed attempt, as JSON. */
  error?: string | undefined
  /** `remembered`: the task has ended, and only its `dedupKey` lasts. */
  state?: 'dead' | 'remembered' | undefined
  endedAtMs?: number | undefined
  journal?: Journal | undefined
}

export interface TaskRow {
  readonly id: number
  readonly ticket: number
  readonly kind: KindEntry
  readonly addedAtMs: number
  readonly dueAtMs: number
  readonly orderKey: string | undefined
  readonly details: Details | undefined
}

/**
 * The live tasks of all queues. Each has a slot, which is its index in every column. A million objects would need twice the
 * memory, and the garbage collector would visit each of them.
 */
export class TaskTable {
  ids: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** Workers know a task by its ticket. It gets a new ticket after each attempt, so a late result never counts. */
  tickets: Float64Array = new Float64Array(FIRST_CAPACITY)
  addedAtMs: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** When the task may start, or when a dead letter or a remembered key expires. 0: at once. */
  dueAtMs: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** `undefined` in a free slot. */
  readonly kinds: (KindEntry | undefined)[] = []
  readonly orderKeys: (OrderKey | undefined)[] = []
  readonly details: (Details | undefined)[] = []
  count = 0
  bytes = 0
  /** The size of the tasks that have left a page since the last fold. */
  unpagedBytes = 0
  /** The input, or the page that has it. */
  readonly #inputs: (string | Page)[] = []
  #rows: Uint16Array = new Uint16Array(FIRST_CAPACITY)
  #sizes: Uint32Array = new Uint32Array(FIRST_CAPACITY)
  readonly #byId = new SlotIndex(this.ids)
  readonly #byTicket = new SlotIndex(this.tickets)
  readonly #cache = new BlockCache()
  /** The slot that was freed last, or `NONE`. In a free slot, `addedAtMs` is the slot that was freed before it. */
  #free: number = NONE
  /** No slot from here on has been used. */
  #unused = 0
  /** Contains each slot whose task is in no page. It also contains slots that were freed, and some slots twice. */
  #loose: number[] = []

  get capacity(): number {
    return this.ids.length
  }

  /** Returns `NONE` if there is no such task. */
  slotOf(id: number): number {
    return this.#byId.find(id)
  }

  slotOfTicket(ticket: number): number {
    return this.#byTicket.find(ticket)
  }

  /** Tasks of one order key run in the order of their places. */
  placeOf(slot: number): number {
    return this.details[slot]?.place ?? this.tickets[slot]!
  }

  inputOf(slot: number): string {
    const input = this.#inputs[slot]!
    return typeof input === 'string' ? input : input.inputs.at(this.#rows[slot]!, this.#cache)
  }

  sizeOf(slot: number): number {
    return this.#sizes[slot]!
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
    this.#rows = grown(this.#rows, capacity)
    this.#sizes = grown(this.#sizes, capacity)
    // Growing by `push` would leave much more garbage.
    this.kinds.length = this.orderKeys.length = this.details.length = this.#inputs.length = capacity
  }

  add(row: TaskRow, input: string): number {
    const slot = this.#insert(row, Buffer.byteLength(input))
    this.#inputs[slot] = input
    this.#loose.push(slot)
    return slot
  }

  addFromPage(row: TaskRow, page: Page, at: number): number {
    const slot = this.#insert(row, page.inputs.bytesAt(at))
    this.moveTo(slot, page, at)
    return slot
  }

  remove(slot: number): void {
    this.#leavePage(slot)
    this.#byId.remove(slot)
    this.#byTicket.remove(slot)
    this.#resize(slot, 0)
    const [kind, key] = [this.kinds[slot]!, this.orderKeys[slot]]
    kind.tasks--
    kind.queue.bytes -= this.details[slot]?.inputBytes ?? 0
    if (key !== undefined && --key.tasks === 0) kind.queue.orderKeys.delete(key.text)
    this.kinds[slot] = this.orderKeys[slot] = this.details[slot] = undefined
    this.#inputs[slot] = ''
    this.addedAtMs[slot] = this.#free
    this.#free = slot
    this.count--
  }

  /** Each change of a task goes through here, so that the next fold writes the task again. */
  change(slot: number, change: (details: Details) => void): void {
    if (typeof this.#inputs[slot] !== 'string') {
      const input = this.inputOf(slot)
      this.#leavePage(slot)
      this.#inputs[slot] = input
      this.#loose.push(slot)
      this.unpagedBytes += this.#sizes[slot]!
    }
    const before = bytesOf(this.details[slot])
    const details = (this.details[slot] ??= {})
    change(details)
    this.#resize(slot, this.#sizes[slot]! - before + bytesOf(details))
  }

  /** Call this inside `change`. */
  setTicket(slot: number, ticket: number): void {
    this.details[slot]!.place ??= this.tickets[slot]
    this.#byTicket.remove(slot)
    this.tickets[slot] = ticket
    this.#byTicket.add(slot)
  }

  /** Returns the slots whose tasks are in no page. The caller must move each to a page. */
  takeLoose(): number[] {
    const loose = new Set(
      this.#loose.filter(slot => this.kinds[slot] !== undefined && typeof this.#inputs[slot] === 'string'),
    )
    this.#loose = []
    this.unpagedBytes = 0
    return [...loose]
  }

  moveTo(slot: number, page: Page, at: number): void {
    this.#leavePage(slot)
    this.#inputs[slot] = page
    this.#rows[slot] = at
    page.slots[at] = slot
    page.liveRows++
    page.liveBytes += this.#sizes[slot]!
  }

  #insert({ id, ticket, kind, addedAtMs, dueAtMs, orderKey, details }: TaskRow, inputBytes: number): number {
    const slot = this.#takeSlot()
    this.ids[slot] = id
    this.tickets[slot] = ticket
    this.addedAtMs[slot] = addedAtMs
    this.dueAtMs[slot] = dueAtMs
    this.kinds[slot] = kind
    this.orderKeys[slot] = orderKey === undefined ? undefined : useKey(kind, orderKey)
    this.details[slot] = details
    this.#inputs[slot] = ''
    this.#byId.add(slot)
    this.#byTicket.add(slot)
    this.#resize(slot, TASK_BYTES + inputBytes + textBytes(orderKey) + bytesOf(details))
    kind.tasks++
    kind.queue.bytes += details?.inputBytes ?? 0
    this.count++
    return slot
  }

  #takeSlot(): number {
    const slot = this.#free === NONE ? this.#unused++ : this.#free
    if (slot === this.#free) this.#free = this.addedAtMs[slot]! | 0
    else if (slot === this.capacity) this.reserve(slot + 1)
    return slot
  }

  #leavePage(slot: number): void {
    const page = this.#inputs[slot]!
    if (typeof page === 'string') return
    page.slots[this.#rows[slot]!] = NONE
    page.liveRows--
    page.liveBytes -= this.#sizes[slot]!
  }

  #resize(slot: number, size: number): void {
    const growth = size - this.#sizes[slot]!
    this.#sizes[slot] = size
    this.kinds[slot]!.queue.bytes += growth
    this.bytes += growth
  }
}

function useKey({ queue }: KindEntry, text: string): OrderKey {
  let key = queue.orderKeys.get(text)
  if (key === undefined) queue.orderKeys.set(text, (key = { text, tasks: 0, head: NONE, tail: NONE }))
  key.tasks++
  return key
}

function bytesOf(details: Details | undefined): number {
  if (details === undefined) return 0
  const { key, dedupKey, debounceKey, trace, error, journal } = details
  const keys = textBytes(key) + textBytes(dedupKey) + textBytes(debounceKey)
  return DETAILS_BYTES + keys + textBytes(trace) + textBytes(error) + (journal?.bytes ?? 0)
}

/** An estimate for the budget. Counting the bytes of a million keys would slow a takeover. */
function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : text.length
}
