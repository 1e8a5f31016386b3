import { assert } from '@conclave/core'
import type { Backlog, BacklogSpec } from './backlog.ts'
import { TimeQueue } from './time-queue.ts'

/** A backlog, and what the dispatcher knows about it. */
export interface Entry {
  readonly backlog: Backlog
  /** When the leader's own worker became the only worker that can run the tasks. */
  unableSinceMs: number | undefined
  /** The workers whose tasks an earlier leader has recorded. */
  readonly begunBy: Set<string>
  /** Why no node can run the tasks, as the operator was last told. */
  stalled: string | undefined
  /**
   * New tasks that are planned for this worker of the leader's own node. The commit of their add records that
   * assignment. Set until the next step.
   */
  foreseen?: { readonly workerId: string; readonly indexes: readonly number[] } | undefined
  /**
   * How many further starts may use only idle slots. A lost task may have killed its worker before the worker
   * reported the start.
   */
  cautiousStarts: number
  /** The name of the task in another deployment. */
  otherName?: string
  /**
   * Present while the task may have been renamed. It has the time of the first question for the new name, and
   * that of the next.
   */
  asking?: { readonly sinceMs: number; readonly nextAtMs: number } | undefined
  /** The backlog's `priority` and `turn` when it was last ranked. */
  priority: number
  turn: number
}

interface Listed extends Entry {
  isReady: boolean
  wakeAtMs: number
}

/**
 * The backlogs of a leader, sorted by what they need: a worker or a time. An event visits only the backlogs that it
 * concerns, so waiting backlogs cost nothing.
 */
export class Agenda {
  readonly #entries = new Map<string, Listed>()
  readonly #byQueue = new Map<string, Set<Listed>>()
  readonly #ready: Listed[] = []
  readonly #touched = new Set<Listed>()
  #times = new TimeQueue<string>()
  /** Whether backlogs without an `order` come before the others of their priority. */
  #isEndlessFirst = false
  readonly #onUpdated: (backlogId: string) => void

  /** `onUpdated` gets each backlog that may have changed. */
  constructor(onUpdated: (backlogId: string) => void) {
    this.#onUpdated = onUpdated
  }

  /** The backlogs whose tasks may start now, in the order of the last `rank`. */
  get ready(): readonly Entry[] {
    return this.#ready
  }

  get wakeAtMs(): number {
    return this.#times.nextAtMs
  }

  all(): Entry[] {
    return [...this.#entries.values()].sort(this.compare)
  }

  add(entry: Omit<Entry, 'priority' | 'turn' | 'cautiousStarts'>): Entry {
    const { spec, priority } = entry.backlog
    const { id, queue } = spec
    assert(!this.#entries.has(id), `backlog ${id} is added once`)
    this.#entries.set(id, {
      foreseen: undefined,
      ...entry,
      priority,
      turn: 0,
      cautiousStarts: 0,
      isReady: false,
      wakeAtMs: Infinity,
    })
    if (queue !== undefined)
      this.#byQueue.set(queue, (this.#byQueue.get(queue) ?? new Set<Listed>()).add(this.#entries.get(id)!))
    return this.touch(id)!
  }

  /** Returns all backlogs of a queue. The queue must have at least one. */
  ofQueue(queue: string): ReadonlySet<Entry> {
    return this.#byQueue.get(queue) ?? new Set()
  }

  /** Returns a backlog only for reading. */
  peek(id: string): Entry | undefined {
    return this.#entries.get(id)
  }

  /** Returns a backlog that the caller may change. The next `update` sorts it again. */
  touch(id: string): Entry | undefined {
    const entry = this.#entries.get(id)
    if (entry !== undefined) this.#touched.add(entry)
    return entry
  }

  remove(id: string): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    this.#setReady(entry, false)
    this.#entries.delete(id)
    this.#touched.delete(entry)
    const { queue = '' } = entry.backlog.spec
    if (this.#byQueue.get(queue)?.delete(entry) === true && this.ofQueue(queue).size === 0)
      this.#byQueue.delete(queue)
    // Rebuild the heap when most of its entries belong to removed backlogs. Those would pile up, because a
    // deadline can be days away.
    if (this.#times.size <= 4 * this.#entries.size + 64) return
    this.#times = new TimeQueue()
    for (const [each, { wakeAtMs }] of this.#entries)
      if (wakeAtMs < Infinity) this.#times.push(wakeAtMs, each)
  }

  /** Sorts the backlogs that were touched, or whose time has come. */
  update(nowMs: number): void {
    while (this.#times.nextAtMs <= nowMs) {
      const entry = this.#entries.get(this.#times.shift())
      if (entry === undefined || entry.wakeAtMs > nowMs) continue
      entry.wakeAtMs = Infinity
      this.#touched.add(entry)
    }
    for (const entry of this.#touched) {
      const { backlog } = entry
      const dueAtMs = backlog.advance(nowMs)
      if (dueAtMs < entry.wakeAtMs) this.#times.push((entry.wakeAtMs = dueAtMs), backlog.spec.id)
      this.#setReady(entry, backlog.readyCount(nowMs) > 0)
      this.#onUpdated(backlog.spec.id)
    }
    this.#touched.clear()
  }

  /** Sorts and returns the ready backlogs, the most important first. */
  rank(): readonly Entry[] {
    for (const entry of this.#ready) {
      entry.priority = entry.backlog.priority
      entry.turn = entry.backlog.turn
    }
    return this.#ready.sort(this.compare)
  }

  /** Negative if `a` comes first. */
  readonly compare = (a: Entry, b: Entry): number => {
    if (a.priority !== b.priority) return b.priority - a.priority
    const orderOfA = a.backlog.spec.order
    const orderOfB = b.backlog.spec.order
    if (orderOfA !== undefined && orderOfB !== undefined) return Number(orderOfA - orderOfB)
    if (orderOfA === orderOfB) return a.turn - b.turn
    return (orderOfA === undefined) === this.#isEndlessFirst ? -1 : 1
  }

  /**
   * Call this when a backlog has got workers. Backlogs with and without an `order` alternate, so that neither kind
   * starves.
   */
  passTurn({ order }: BacklogSpec): void {
    this.#isEndlessFirst = order !== undefined
  }

  /** Gives a backlog its turn back, because a worker has returned its tasks without running them. */
  returnTurn({ order }: BacklogSpec): void {
    this.#isEndlessFirst = order === undefined
  }

  #setReady(entry: Listed, isReady: boolean): void {
    if (entry.isReady === isReady) return
    entry.isReady = isReady
    if (isReady) this.#ready.push(entry)
    else this.#ready.splice(this.#ready.indexOf(entry), 1)
  }
}
