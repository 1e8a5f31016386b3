import type { Agenda } from './agenda.ts'
import type { Backlog } from './backlog.ts'
import type { DispatchEffect } from './dispatch-events.ts'
import type { Confirmation } from './group-commit.ts'
import { recallStrictly } from './assignment/recalls.ts'
import type { WorkerLoad } from './worker-load.ts'
import type { WorkerTable } from './worker-table.ts'

type Emit = (effect: DispatchEffect<never>) => void

type ReleaseOptions = Pick<
  Extract<DispatchEffect<never>, { readonly type: 'release' }>,
  'isLost' | 'awaitsCommit'
>

/** The effects about tasks that workers already have: which to release, drop, return or record. */
export class WorkerNotices {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #emit: Emit

  /** `emit` appends an effect to those of the machine's current step. */
  constructor(agenda: Agenda, table: WorkerTable, emit: Emit) {
    this.#agenda = agenda
    this.#table = table
    this.#emit = emit
  }

  /** Returns the backlog if it still needs results. Otherwise, tells the worker to drop its tasks. */
  wanted(backlogId: string, workerId: string): Backlog | undefined {
    const backlog = this.#agenda.touch(backlogId)?.backlog
    if (backlog !== undefined && backlog.state !== 'cancelled') return backlog
    this.#emit({ type: 'drop', workerId, backlogId, isLost: backlog === undefined || undefined })
    return undefined
  }

  release(
    workerId: string,
    backlogId: string,
    indexes: readonly number[],
    { isLost, awaitsCommit }: ReleaseOptions = {},
  ): void {
    if (indexes.length > 0)
      this.#emit({ type: 'release', workerId, backlogId, indexes, isLost, awaitsCommit })
  }

  /** Releases each result at every worker that has or had its task, and each failure at the worker that has reported it. */
  confirm(backlogId: string, { results, failures }: Omit<Confirmation, 'isOver'>): void {
    const { workers } = this.#table
    const byWorker = new Map<string, number[]>()
    const tell = (workerId: string, index: number): unknown =>
      byWorker.get(workerId)?.push(index) ?? byWorker.set(workerId, [index])
    for (const { workerId, index } of results) tell(workerId, index)
    // Skip a worker that holds the task again. After a new link, such a worker reports its failure once more.
    for (const { workerId, index } of failures)
      if (workers.get(workerId)?.has(backlogId, index) === false) tell(workerId, index)
    const cancelling = new Set<string>()
    for (const { index, workerId } of results) {
      for (const worker of this.#table.holders.of(backlogId, index)) {
        worker.remove(backlogId, index)
        if (worker.workerId === workerId) continue
        if (workerId === '') tell(worker.workerId, index)
        else if (worker.linked) this.release(worker.workerId, backlogId, [index], { isLost: true })
        if (workerId === '' && worker.linked) cancelling.add(worker.workerId)
      }
    }
    for (const [workerId, indexes] of byWorker)
      if (workers.get(workerId)?.linked === true) this.release(workerId, backlogId, indexes)
    // Ask these workers for an answer, which proves that they have dropped the cancelled tasks.
    for (const workerId of cancelling)
      this.#emit({ type: 'recall', workerId, backlogIds: [], isStrict: true })
  }

  /**
   * Records the tasks that the worker still has. With the old record, the next leader would count the other
   * tasks as lost.
   */
  shortenBegun(worker: WorkerLoad, backlog: Backlog): void {
    const { id, hasOneAttempt } = backlog.spec
    const hasRecord = this.#agenda.peek(id)!.begunBy.has(worker.workerId)
    if (!worker.isSelf && !hasOneAttempt && !hasRecord) return
    const begun = worker.begunOf(id)
    const starts = hasRecord ? backlog.startsOf?.(begun.items) : undefined
    this.#emit({ type: 'keepBegun', backlogId: id, begun: starts?.length ? { ...begun, starts } : begun })
  }

  recallIfPaused({ state, placement, spec }: Backlog, workers: Iterable<WorkerLoad>): void {
    if (state !== 'paused' || !placement.isMovable) return
    for (const recall of recallStrictly(workers, [spec.id])) this.#emit(recall)
  }

  /** Tells the workers that the backlog has a limit. A queue can get its limit while its tasks run. */
  tellLimit(backlogId: string, workers: Iterable<WorkerLoad>): void {
    if (this.#agenda.peek(backlogId)?.backlog.isLimited !== true) return
    for (const worker of workers)
      if (worker.linked && worker.hasTasksOf(backlogId))
        this.#emit({ type: 'limit', workerId: worker.workerId, backlogId })
  }

  dropEverywhere(backlogId: string): void {
    for (const worker of this.#table.workers.values()) {
      worker.removeBacklog(backlogId)
      // Tell workers without tasks in flight, too: they may keep results that will not be written now.
      if (worker.linked) this.#emit({ type: 'drop', workerId: worker.workerId, backlogId })
    }
  }
}
