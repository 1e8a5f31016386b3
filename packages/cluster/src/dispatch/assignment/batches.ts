import { mapPacked } from '@conclave/core'
import { LAZY_RESULTS_MS } from '../../base/link/messages.ts'
import type { Entry } from '../agenda.ts'
import type { Backlog, Item } from '../backlog.ts'
import type { Assignment } from '../dispatch-events.ts'
import type { WorkerLoad } from '../worker-load.ts'

/**
 * Tasks that together take less than this time may share one message and one priority, because separate
 * messages would cost more. If the worker cannot interleave messages, they may also lose their order.
 */
const SMALL_BATCH_MS = 10

interface Batch {
  readonly entry: Entry
  readonly worker: WorkerLoad
  readonly priority: number
  readonly timeoutMs: number | undefined
  readonly items: Item[]
  /** For each item of a queue, how many queued tasks the worker has got before it. */
  readonly sequence: number[]
  /** The place among all batches. */
  readonly index: number
  /** Whether the worker has no earlier batch of this backlog. */
  readonly isFirst: boolean
}

/** The queued tasks that one worker gets. */
interface Delivery {
  count: number
  last: Batch
  /** Whether a task has joined an earlier batch than the last. */
  isInterleaved: boolean
}

/** Starts tasks on workers, and gathers them into few assignments. */
export class Batches {
  readonly #batches: Batch[] = []
  /** The last batch of each backlog on each worker. */
  readonly #open = new Map<Entry, Map<WorkerLoad, Batch>>()
  readonly #deliveries = new Map<WorkerLoad, Delivery>()
  /** For each backlog, the workers that get an at-most-once task. Their assignments must be recorded first. */
  readonly #recorded = new Map<Entry, Set<WorkerLoad>>()
  readonly #nowMs: number
  /**
   * The backlog of the last start. `fromIndex` is its first batch since another backlog last started a task.
   */
  #current: { readonly entry: Entry; readonly fromIndex: number } | undefined

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  start(entry: Entry, worker: WorkerLoad, index: number): void {
    const { backlog } = entry
    const { priority = 0, timeoutMs } = backlog.optionsOf(index)
    const item = itemOf(index, backlog.start(index, this.#nowMs))
    if (worker.inFlightCount < worker.slots) worker.progressAtMs = this.#nowMs
    if (worker.inFlightCount === 0) worker.reportedAtMs = this.#nowMs
    worker.put(backlog.spec, item, priority, worker.inFlightCount < worker.slots || worker.isLending)
    if (backlog.spec.hasOneAttempt && backlog.isAtMostOnce(index))
      this.#recorded.set(entry, (this.#recorded.get(entry) ?? new Set<WorkerLoad>()).add(worker))
    if (entry.cautiousStarts > 0) entry.cautiousStarts--
    worker.assignedAtMs = this.#nowMs
    const batch = this.#batchFor(entry, worker, priority, timeoutMs)
    batch.items.push(item)
    if (!canInterleave(entry)) return
    let delivery = this.#deliveries.get(worker)
    if (delivery === undefined)
      this.#deliveries.set(worker, (delivery = { count: 0, last: batch, isInterleaved: false }))
    if (batch.index < delivery.last.index) delivery.isInterleaved = true
    else delivery.last = batch
    batch.sequence.push(delivery.count++)
  }

  /** Call this once, after the last `start`. */
  toAssignments(): Assignment[] {
    return mapPacked(this.#batches, ({ entry, worker, priority, timeoutMs, items, sequence, isFirst }) => {
      const { spec, fencingToken } = entry.backlog
      const { workerId } = worker
      // Only the first batch carries the record. The later batches wait for it too, because a worker gets its
      // messages in order.
      const isRecorded = worker.isSelf || this.#recorded.get(entry)?.has(worker) === true
      const needsRecord = isFirst && isRecorded && !this.#isForeseen(entry, worker)
      const begun = needsRecord ? worker.begunOf(spec.id) : undefined
      worker.isLazy = mayReportLazily(entry.backlog, worker, items)
      const isLazy = worker.isLazy || undefined
      const isPaced = (entry.backlog.isPaced && spec.queue !== undefined) || undefined
      const delivery = this.#deliveries.get(worker)
      const isInterleaved = delivery?.isInterleaved === true && sequence.length > 0
      return {
        type: 'assign',
        workerId,
        spec,
        priority,
        timeoutMs,
        fencingToken,
        items,
        begun,
        isLazy,
        isPaced,
        isLimited: entry.backlog.isLimited === true || undefined,
        hasDeadlines: entry.backlog.hasDeadlines === true || undefined,
        interleaving: isInterleaved ? { sequence, total: delivery.count } : undefined,
      }
    })
  }

  /** Whether the log has already recorded all tasks of this backlog that the worker gets in these batches. */
  #isForeseen(entry: Entry, worker: WorkerLoad): boolean {
    const { foreseen } = entry
    if (foreseen?.workerId !== worker.workerId) return false
    return this.#batches.every(
      batch =>
        batch.entry !== entry ||
        batch.worker !== worker ||
        batch.items.every(([index]) => foreseen.indexes.includes(index)),
    )
  }

  #batchFor(entry: Entry, worker: WorkerLoad, priority: number, timeoutMs: number | undefined): Batch {
    const index = this.#batches.length
    if (this.#current?.entry !== entry) this.#current = { entry, fromIndex: index }
    const last = this.#open.get(entry)?.get(worker)
    if (last !== undefined && last.timeoutMs === timeoutMs) {
      const isNewest = last.index >= this.#current.fromIndex
      const isSame = last.priority === priority
      if (isSame && (isNewest || canInterleave(entry))) return last
      if ((isSame || isNewest) && (last.items.length + 1) * entry.backlog.averageRunMs < SMALL_BATCH_MS)
        return last
    }
    const batch: Batch = {
      entry,
      worker,
      priority,
      timeoutMs,
      items: [],
      sequence: [],
      index,
      isFirst: last === undefined,
    }
    this.#batches.push(batch)
    this.#open.set(entry, (this.#open.get(entry) ?? new Map<WorkerLoad, Batch>()).set(worker, batch))
    return batch
  }
}

/**
 * Creates an item without an array literal. After one large assignment, V8 would allocate each further array
 * of that literal in the old generation of the heap.
 */
function itemOf(...item: Item): Item {
  return item
}

function canInterleave({ backlog }: Entry): boolean {
  return backlog.spec.queue !== undefined
}

/**
 * Whether the worker may delay these results. A task keeps its slot until it is reported, so the worker needs
 * spare slots. Only short tasks gain from the delay.
 */
function mayReportLazily(backlog: Backlog, worker: WorkerLoad, items: readonly Item[]): boolean {
  if (2 * worker.inFlightCount > worker.slots || backlog.averageRunMs >= LAZY_RESULTS_MS) return false
  return items.every(([index]) => backlog.isAwaited?.(index) === false)
}
