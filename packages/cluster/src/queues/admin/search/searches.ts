import type { TaskId } from '../../../tasks/task-id.ts'
import { NONE } from '../../ledger/columns.ts'
import { placeOf } from '../../ledger/shelf-digest.ts'
import type { Shelf } from '../../ledger/shelf.ts'
import { sizeOfTask } from '../../ledger/task-table.ts'
import type { Selected, Selection, ShelfTarget, Target } from '../../model/control.ts'
import type { TaskView, TaskViews } from '../../model/messages.ts'
import type { Search } from '../../model/questions.ts'
import { isNarrow } from '../../model/task-filter.ts'
import type { Shelving } from '../../rules/cold/shelving.ts'
import { fits, targetOf } from '../bulk-actions.ts'
import { shelvesToSweep } from '../dead-sweeps.ts'
import { MAX_LIST_BYTES } from '../inspection.ts'
import { MergedSearch, type Reading } from './merged-search.ts'
import type { QueueState } from '../../state/queue-state.ts'
import { inServerTime } from './server-time.ts'
import { hasState, ShelfSieve, type Query } from './shelf-filter.ts'
import { ShelfSurvey, type Topic } from './shelf-aggregate.ts'
import type { Subject } from './task-matching.ts'
import { countInStates, searchRows } from './task-search.ts'
import { fieldsOf, stateOf, subjectOf, viewOf, type ShelvedView } from './task-views.ts'

/** How many tasks a survey or a selection looks at in one slice. */
const SLICE_TASKS = 4_096
/** How many targets one request selects. Shelves whose places overlap are read again for each request. */
const MAX_SELECTED = 5 * SLICE_TASKS
/** How many shelves an action asks for at once. */
const MAX_AHEAD = 3

/** Finds the tasks that have not ended, and dead letters, whether they are rows or on shelves. It changes nothing. */
export class Searches {
  readonly #state: QueueState
  readonly #shelving: Shelving

  constructor(state: QueueState, shelving: Shelving) {
    this.#state = state
    this.#shelving = shelving
  }

  /** Lists tasks in the order of their adds. With `mayCut`, a page that needs many reads ends early. */
  *list(search: Search, mayCut = true): Reading<TaskViews> {
    const state = this.#state
    const { filter, limit } = search
    const merged = new MergedSearch(state, this.#sieveOf(search), { ...search, limit: limit + 1 })
    const views: TaskView[] = []
    for (let [bytes, lastPlace] = [0, 0]; ; yield* merged.pause()) {
      for (const task of merged.nextSlice(limit + 1 - views.length)) {
        bytes +=
          typeof task === 'number'
            ? state.tasks.sizeOf(task)
            : sizeOfTask(task, Buffer.byteLength(task.input))
        if (views.length === limit || bytes > MAX_LIST_BYTES) return { views, next: lastPlace }
        views.push(inServerTime(viewOf(state, task), state.ready.leadMs()))
        lastPlace = placeOf(fieldsOf(state, task))
      }
      // The few running tasks of a long queue are usually in its first slice.
      const found = search.after || isNarrow(filter) ? 0 : views.length
      if (merged.isOver || found >= this.count(search)) return { views, next: undefined }
      if (mayCut && merged.isExhausted) return { views, next: merged.after, isCut: true }
    }
  }

  /** Finds the next targets of an action, in the order of their adds. */
  *select(selection: Selection & { readonly after: number }): Reading<Selected> {
    const state = this.#state
    const search = { ...selection, limit: MAX_SELECTED }
    const merged = new MergedSearch(state, this.#sieveOf(selection), search, task => ({ ...task, input: '' }))
    for (const targets: Target[] = []; ; yield* merged.pause()) {
      for (const task of merged.nextSlice(SLICE_TASKS))
        if (fits(state, selection.action, task)) targets.push(targetOf(state, selection.action, task))
      if (merged.isOver) return { targets }
      if (targets.length >= MAX_SELECTED || merged.isExhausted) return { targets, next: merged.after }
    }
  }

  /** Returns the shelves of which all tasks are known to match. */
  selectShelves(selection: Selection): ShelfTarget[] {
    return this.#sieveOf(selection)
      .candidates()
      .filter(({ shelf, digest }) => digest?.count === shelf.summary.count)
      .map(({ shelf: { row, summary } }) => [this.#state.tasks.ids[row]!, summary.firstId, summary.count])
  }

  /** Visits the matching rows. `survey` has the other tasks. */
  *visitRows(query: Query, visit: (subject: Subject) => void): Reading<void> {
    for (let after: number | undefined = 0; after !== undefined;) {
      const { rows, next } = searchRows(this.#state, { ...query, after, limit: SLICE_TASKS })
      for (const row of rows)
        if (hasState(query, stateOf(this.#state, row)!)) visit(subjectOf(this.#state, row))
      after = next
      if (after !== undefined) yield []
    }
  }

  survey(query: Query, topic: Topic): ShelfSurvey {
    return new ShelfSurvey(this.#state, this.#sieveOf(query), query, topic)
  }

  /** Counts the tasks with the states and the name of this query. */
  count(query: Query): number {
    return countInStates(this.#state, query, state => hasState(query, state))
  }

  /** Like `Inspection.inspect`. The task must not have ended. */
  inspect(task: ShelvedView): TaskView {
    const { journal, history } = task.details ?? {}
    const view = { ...viewOf(this.#state, task), journal: journal?.entries, history: history?.notes }
    return inServerTime(view, this.#state.ready.leadMs())
  }

  /** Returns the first few shelves that have these tasks. The first element is `undefined` if the first task is on none. */
  shelvesWith(ids: readonly TaskId[]): (Shelf | undefined)[] {
    const { ledger } = this.#state
    const found: (Shelf | undefined)[] = []
    const known = new Set<TaskId>()
    for (const id of ledger.shelves.size === 0 ? [] : ids) {
      const shelf = known.has(id) || ledger.tasks.rowOf(id) !== NONE ? undefined : ledger.shelves.withId(id)
      for (const each of shelf?.ids() ?? []) known.add(each)
      const wanted = shelf?.summary.state === 'remembered' ? undefined : shelf
      if ((wanted !== undefined || found.length === 0) && found.push(wanted) === MAX_AHEAD) break
    }
    return found
  }

  /** Returns the first few shelves that must return, so that a sweep of dead letters can go on. */
  shelvesToSweep(queue: string, before: number): Shelf[] {
    return shelvesToSweep(this.#state, this.#shelving, { queue, before }).slice(0, MAX_AHEAD)
  }

  #sieveOf(query: Query): ShelfSieve {
    return new ShelfSieve(this.#state, this.#shelving, query)
  }
}
