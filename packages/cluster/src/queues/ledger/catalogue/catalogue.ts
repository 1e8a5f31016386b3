import type { Begun } from '../../../base/znodes/segment.ts'
import type { TaskKind } from '../../../base/tasks/step-request.ts'
import { kindIdOf } from '../../model/kind-id.ts'
import { DEFAULT_SETTINGS, type QueueSettings } from '../../model/queue-settings.ts'
import type { Row } from '../structures/columns.ts'
import { DebounceKeys } from './debounce-keys.ts'
import { DedupKeys } from './dedup-keys.ts'
import type { PeriodChanges } from '../structures/period-change.ts'
import { RecentStarts, type StoredStarts } from './recent-starts.ts'

/** The totals of one task name in one queue. */
export interface Totals {
  added: number
  succeeded: number
  failed: number
  cancelled: number
  retried: number
  /** A part of `failed`. Absent while it is 0. */
  expired?: number
}

/** Shared by the tasks of an order key. `ReadyTasks` owns `head` and `tail`, which are not stored. */
export interface OrderKey {
  readonly text: string
  /** How many rows have this key. */
  tasks: number
  /** The first and the last live task. */
  head: Row
  tail: Row
}

/** A pseudo-key for all tasks of a queue. Real keys are never empty. */
export const WHOLE_QUEUE = ''

export interface EndedHolds {
  /** A key or `WHOLE_QUEUE`. Absent: all holds. */
  readonly key?: string | undefined
}

export class QueueEntry {
  readonly name: string
  /** The settings that differ from the defaults. */
  stored: Partial<QueueSettings> = {}
  settings: QueueSettings = DEFAULT_SETTINGS
  /** Each change replaces the object. */
  periodChanges: PeriodChanges = {}
  /** The size of its rows and of their large inputs. The next two sizes are parts of it. */
  bytes = 0
  journalBytes = 0
  rememberedBytes = 0
  /** The size of its tasks on shelves. */
  shelvedBytes = 0
  /** How many tasks have a journal. */
  journals = 0
  /** How many dedup keys and own ids outlast their tasks. */
  rememberedKeys = 0
  readonly totals = new Map<string, Totals>()
  /** When the hold of a `RetryLaterError` ends, by key or `WHOLE_QUEUE`. Folds drop expired holds. */
  readonly holds = new Map<string, number>()
  starts = new RecentStarts()
  readonly orderKeys = new Map<string, OrderKey>()
  readonly dedupKeys = new DedupKeys()
  readonly debounceKeys = new DebounceKeys()
  readonly ownIds = new Map<string, Row>()

  constructor(name: string) {
    this.name = name
  }

  /** What counts towards `maxBytes`. The default only protects the servers, so it ignores shelves. */
  get countedBytes(): number {
    return this.stored.maxBytes === undefined ? this.bytes : this.bytes + this.shelvedBytes
  }

  /** No task of this key starts before that time. */
  hold(key: string, untilMs: number): void {
    this.holds.set(key, Math.max(untilMs, this.holds.get(key) ?? 0))
  }

  /** Ends the hold of this key, or all holds. */
  endHolds({ key }: EndedHolds): void {
    if (key === undefined) this.holds.clear()
    else this.holds.delete(key)
  }

  configure(stored: Partial<QueueSettings>): void {
    this.stored = stored
    this.settings = { ...DEFAULT_SETTINGS, ...stored }
  }
}

export interface KindEntry {
  /** Never reused. Records and pages name the kind by it. */
  readonly number: number
  /** See `kindIdOf`. */
  readonly id: string
  readonly kind: TaskKind
  readonly queue: QueueEntry
  readonly totals: Totals
  /** How many rows have this kind. */
  tasks: number
  /** How many of them have a deadline, or stand for a shelf with one. */
  deadlines: number
  /** How many of its live tasks report a failure, or descend from such a task. */
  failureTasks: number
  begun: readonly Begun[]
}

/** The catalogue as plain data. */
export interface StoredCatalogue {
  readonly holds?: readonly [queue: string, key: string, untilMs: number][]
  readonly periodChanges?: readonly (readonly [queue: string, changes: PeriodChanges])[]
  readonly starts?: readonly (readonly [queue: string, starts: StoredStarts])[]
  readonly nextKind: number
  readonly queues: readonly [name: string, settings: Partial<QueueSettings>, totals: [string, Totals][]][]
  readonly kinds: readonly [number: number, kind: TaskKind, begun: Begun | null, ...others: Begun[]][]
}

function familyOf({ queue, task, needs = [] }: TaskKind): string {
  return needs.length === 0 ? `${queue}/${task}` : `${queue}/${task}/${JSON.stringify(needs)}`
}

/** Tells the backlogs of queues from those of jobs, whose ids contain no slash. */
export function isKindId(backlogId: string): boolean {
  return backlogId.includes('/')
}

/** The queues of a cluster, and the kinds of their tasks. */
export class Catalogue {
  readonly queues = new Map<string, QueueEntry>()
  readonly kinds = new Map<number, KindEntry>()
  readonly #byId = new Map<string, KindEntry>()
  /** How many kinds differ only in their `RunOptions`, by `familyOf`. */
  readonly #variants = new Map<string, number>()
  nextKind = 0

  /** Creates the queue if necessary. */
  queue(name: string): QueueEntry {
    if (!this.queues.has(name)) this.queues.set(name, new QueueEntry(name))
    return this.queues.get(name)!
  }

  findKind(id: string): KindEntry | undefined {
    return this.#byId.get(id)
  }

  /** Counts the kinds with the same queue, task name and labels. */
  variantsOf(kind: TaskKind): number {
    return this.#variants.get(familyOf(kind)) ?? 0
  }

  addKind(number: number, kind: TaskKind): KindEntry {
    const queue = this.queue(kind.queue)
    const totals = queue.totals.get(kind.task) ?? {
      added: 0,
      succeeded: 0,
      failed: 0,
      cancelled: 0,
      retried: 0,
    }
    queue.totals.set(kind.task, totals)
    const entry = {
      number,
      id: kindIdOf(kind),
      kind,
      queue,
      totals,
      tasks: 0,
      deadlines: 0,
      failureTasks: 0,
      begun: [],
    }
    this.kinds.set(number, entry)
    this.#byId.set(entry.id, entry)
    this.#variants.set(familyOf(kind), this.variantsOf(kind) + 1)
    this.nextKind = Math.max(this.nextKind, number + 1)
    return entry
  }

  /** Forgets the kinds without tasks and their totals, and then the queues without kinds and settings. */
  forgetUnused(): void {
    for (const entry of this.kinds.values()) if (entry.tasks === 0) this.forgetKind(entry)
    const used = new Set([...this.kinds.values()].map(({ totals }) => totals))
    for (const [name, queue] of this.queues) {
      for (const [task, totals] of queue.totals) if (!used.has(totals)) queue.totals.delete(task)
      if (queue.totals.size === 0 && Object.keys(queue.stored).length === 0) this.queues.delete(name)
    }
  }

  /** Keeps a queue that still has rows. That happens only if a damaged commit has lost their removal. */
  removeQueue(name: string): void {
    const kinds = [...this.kinds.values()].filter(({ queue }) => queue.name === name)
    if (kinds.some(({ tasks }) => tasks > 0)) return
    for (const entry of kinds) this.forgetKind(entry)
    this.queues.delete(name)
  }

  forgetHolds(nowMs: number): void {
    for (const { holds } of this.queues.values())
      for (const [key, untilMs] of holds) if (untilMs <= nowMs) holds.delete(key)
  }

  forgetStarts(nowMs: number): void {
    for (const { starts, settings } of this.queues.values()) starts.forgetOld(nowMs, settings)
  }

  store(): StoredCatalogue {
    const starts = [...this.queues]
      .map(([name, queue]) => [name, queue.starts.store()] as const)
      .filter(([, stored]) => stored.length > 0)
    const holds = [...this.queues.values()].flatMap(queue =>
      [...queue.holds].map(([key, untilMs]): [string, string, number] => [queue.name, key, untilMs]),
    )
    const periodChanges = [...this.queues]
      .map(([name, queue]) => [name, queue.periodChanges] as const)
      .filter(([, changes]) => Object.keys(changes).length > 0)
    return {
      ...(holds.length > 0 && { holds }),
      ...(periodChanges.length > 0 && { periodChanges }),
      ...(starts.length > 0 && { starts }),
      nextKind: this.nextKind,
      queues: [...this.queues.values()].map(({ name, stored, totals }) => [name, stored, [...totals]]),
      kinds: [...this.kinds.values()].map(({ number, kind, begun, tasks }) => [
        number,
        kind,
        tasks === 0 ? null : (begun[0] ?? null),
        ...(tasks === 0 ? [] : begun.slice(1)),
      ]),
    }
  }

  restore({ nextKind, queues, kinds, holds = [], starts = [], periodChanges = [] }: StoredCatalogue): void {
    this.nextKind = nextKind
    for (const [queue, key, untilMs] of holds) this.queue(queue).hold(key, untilMs)
    for (const [name, settings, totals] of queues) {
      const queue = this.queue(name)
      queue.configure(settings)
      for (const [task, each] of totals) queue.totals.set(task, each)
    }
    for (const [queue, stored] of starts) this.queue(queue).starts = new RecentStarts(stored)
    for (const [queue, changes] of periodChanges) this.queue(queue).periodChanges = changes
    for (const [number, kind, ...begun] of kinds)
      this.addKind(number, kind).begun = begun.filter(each => each !== null)
  }

  /** The kind must have no rows. Its totals stay. */
  forgetKind({ number, id, kind }: KindEntry): void {
    if (this.variantsOf(kind) === 1) this.#variants.delete(familyOf(kind))
    else this.#variants.set(familyOf(kind), this.variantsOf(kind) - 1)
    this.kinds.delete(number)
    this.#byId.delete(id)
  }
}
