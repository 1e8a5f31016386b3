import { deferred } from '@conclave/core'
import type { ShelfAccess } from '../../admin/search/live-sources.ts'
import type { ShelvedView } from '../../admin/search/task-views.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { StoreUnavailableError } from '../../model/errors.ts'
import type { TaskView } from '../../model/messages.ts'
import { isEndedState } from '../../model/task-filter.ts'
import type { ColdTasksOptions } from '../cold/cold-tasks.ts'
import { withinStoreTime } from '../cold/store-time.ts'

/** Reads shelves for searches and bulk actions. A slow store causes a `StoreUnavailableError`. */
export class ShelfReader implements ShelfAccess {
  readonly whileStill: ShelfAccess['whileStill']
  readonly #options: ColdTasksOptions

  constructor(options: ColdTasksOptions) {
    this.#options = options
    this.whileStill = options.whileStill
  }

  /** Resolves to the tasks in the order of their places. See `ShelfAccess`. */
  async read(shelf: Shelf): Promise<readonly ShelvedView[]> {
    const { ledger, cache, objects, clock } = this.#options
    if (!ledger.shelves.has(shelf) || this.problemOf(shelf) !== undefined) return []
    const tasks =
      cache.get(shelf) ?? (await withinStoreTime(cache.read(shelf), objects, clock, [shelf.summary.object]))
    // The object is unusable. Unless the shelf has returned, bringing it back makes the machine report that.
    return tasks ?? this.#untilBack([shelf], () => [])
  }

  /** Asks again if a task lacks its input, because a new leader has not read its loan yet. */
  async withInputs<Answer>(
    ask: () => Promise<Answer>,
    viewsOf: (answer: Answer) => readonly (TaskView | undefined)[],
  ): Promise<Answer> {
    const { machine, objects, clock } = this.#options
    const { loans } = machine.shelving
    if (!loans.isPending) return ask()
    const answer = await ask()
    const lacksInput = (view: TaskView | undefined): boolean =>
      view !== undefined && view.input === undefined && view.state !== 'moved' && !isEndedState(view.state)
    if (!viewsOf(answer).some(lacksInput)) return answer
    await withinStoreTime(new Promise<void>(resolve => loans.whenRead(resolve)), objects, clock)
    return ask()
  }

  problemOf(shelf: Shelf): string | undefined {
    return this.#options.machine.shelving.problemOf(shelf)
  }

  /**
   * Brings the shelves back. It calls `act` as soon as the first shelf is back or proves lost, because its
   * tasks may move to another shelf a moment later.
   */
  async bring<Result>(shelves: readonly (Shelf | undefined)[], act: () => Result): Promise<Result> {
    const { machine, objects } = this.#options
    try {
      return await this.#untilBack(shelves, act)
    } catch (error) {
      // No shelf returns while the servers are behind, and that is no fault of the store.
      if (error instanceof StoreUnavailableError && machine.isBehind && objects.trouble === undefined)
        return act()
      throw error
    }
  }

  async #untilBack<Result>(
    [first, ...others]: readonly (Shelf | undefined)[],
    act: () => Result,
  ): Promise<Result> {
    const { machine, objects, clock, flush } = this.#options
    const acted = deferred<Result>()
    // A refusal must reach the caller, and not the machine.
    const onBack = (): void =>
      void new Promise<Result>(resolve => resolve(act())).then(acted.resolve, acted.reject)
    const withdrawals = first === undefined ? [] : [machine.shelving.bring(first, onBack)]
    for (const shelf of others) withdrawals.push(machine.shelving.bring(shelf!, () => {}))
    flush()
    if (first === undefined) return act()
    return withinStoreTime(acted.promise, objects, clock, [first.summary.object]).catch((error: unknown) => {
      for (const withdraw of withdrawals) withdraw()
      throw error
    })
  }
}
