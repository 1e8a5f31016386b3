import type { TaskError } from '../../../base/tasks/task-error.ts'
import { formatTaskId } from '../../../base/tasks/task-id.ts'
import { shelfTargetOf } from '../../admin/bulk-actions.ts'
import { aggregate } from '../../admin/search/aggregate.ts'
import { liveSource } from '../../admin/search/live-sources.ts'
import { MAX_READS, Merge, type MergeLimits } from '../../admin/search/merge.ts'
import { countInStates } from '../../admin/search/row-source.ts'
import { aggregateLive, type Aggregated } from '../../admin/search/shelf-aggregate.ts'
import { ShelfFilter } from '../../admin/search/shelf-filter.ts'
import type { Cursor, Group, Source, Topic } from '../../admin/search/source.ts'
import type { Query } from '../../admin/search/task-matching.ts'
import { viewOf, type LiveTask, type SearchState, type Subject } from '../../admin/search/task-views.ts'
import { absenceOfKey } from '../../admin/search/waits.ts'
import type { Outcome } from '../../ledger/outcomes/outcome.ts'
import { placeOf } from '../../ledger/shelves/shelf-digest.ts'
import { Shelf } from '../../ledger/tasks/shelf.ts'
import type { RemovedOutcomes, Selected, Selection, ShelfTarget, Target } from '../../model/control.ts'
import { inParallel, READS_IN_FLIGHT } from '../../../base/znodes/in-parallel.ts'
import type { FailureGroup, KeyBacklog } from '../../model/insights.ts'
import type { TaskView, TaskViews } from '../../model/messages.ts'
import { UNFINISHED, type Search, type Unfinished } from '../../model/questions.ts'
import { isAboutOutcomes, isNarrow } from '../../model/task-filter.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'
import { OutcomeSources } from './outcome-sources.ts'
import type { ShelfReader } from './shelf-reader.ts'

const MAX_LIST_BYTES = 4 * 1024 * 1024
/** How many objects of outcomes one request for a list reads. */
const MAX_OUTCOME_READS = 16
/** How many tasks one request selects. Each request reads the shelves whose places overlap again. */
const MAX_SELECTED = 20_480
const MAX_FAILURE_GROUPS = 100

type LastFailure = Pick<Subject, 'id' | 'error'>

/** Lists, counts and groups tasks, wherever they are stored. Each method throws `StoreUnavailableError`. */
export class Searches {
  readonly #state: SearchState
  readonly #archive: OutcomeArchive
  readonly #shelves: ShelfReader
  /** By shelf and place. The last tasks of the groups may lie on more shelves than the cache holds. */
  readonly #lastFailures = new WeakMap<Shelf, Map<number, LastFailure>>()

  constructor(state: SearchState, archive: OutcomeArchive, shelves: ShelfReader) {
    this.#state = state
    this.#archive = archive
    this.#shelves = shelves
  }

  list(search: Search): Promise<TaskViews> {
    return isAboutOutcomes(search.filter) ? this.#listEnded(search) : this.#listLive(search)
  }

  /** A task may end during the search, so the outcomes come last. */
  async findByKey(key: string, limit: number): Promise<TaskView[]> {
    const search = { queue: undefined, filter: { key }, isNewestFirst: true, limit }
    // Indexes rule out almost all objects without the key, so the limit bounds the reads.
    const live = await this.#listLive(search, Infinity)
    const views = [...live.views, ...(await this.#listEnded(search, Infinity)).views]
    const timeOf = ({ endedAtMs, addedAtMs }: TaskView): number => endedAtMs ?? addedAtMs
    return [...new Map(views.map(view => [view.id, view])).values()]
      .sort((a, b) => timeOf(b) - timeOf(a))
      .slice(0, limit)
  }

  /** Finds the next targets of an action, in the order of their adds. */
  async select(selection: Selection, targetOf: (task: LiveTask) => Target | undefined): Promise<Selected> {
    const search = { ...selection, limit: MAX_SELECTED }
    const limits = { bytes: Infinity, reads: MAX_READS, parallelReads: READS_IN_FLIGHT }
    const merge = new Merge(this.#state, search, limits, (task, { bytes }) => ({
      target: targetOf(task as LiveTask),
      bytes,
    }))
    const { items, next } = await merge.run([liveSource(this.#state, this.#shelves, search, merge)])
    const targets = items.map(({ target }) => target).filter(target => target !== undefined)
    return { targets, next: next?.id, bytes: items.reduce((sum, { bytes }) => sum + bytes, 0) }
  }

  /** Finds the next outcomes, the newest first. */
  selectOutcomes(
    given: Query & Search,
  ): Promise<{ items: Pick<Outcome, 'id' | 'status'>[]; next: RemovedOutcomes['next'] }> {
    const search = { ...given, isNewestFirst: true }
    const limits = { bytes: Infinity, reads: MAX_OUTCOME_READS, parallelReads: 1 }
    const merge = new Merge(this.#state, search, limits, task => {
      const { id, status } = task as Outcome
      return { id, status }
    })
    return this.#archive.reading(async () => {
      const { items, next } = await merge.run(
        new OutcomeSources(this.#state, this.#archive, search, merge).all(),
      )
      return { items, next: next && { after: next.id, afterMs: next.atMs } }
    })
  }

  /** Returns the shelves whose tasks are all known to match. Only a read tells their own ids. */
  selectShelves(selection: Selection, { needsOwnIds }: { readonly needsOwnIds: boolean }): ShelfTarget[] {
    return new ShelfFilter(this.#state, this.#shelves, selection)
      .candidates()
      .filter(({ shelf, digest }) => digest?.count === shelf.summary.count)
      .filter(({ shelf }) => !needsOwnIds || shelf.mostKeys.names === 0)
      .map(({ shelf }) => shelfTargetOf(this.#state, shelf))
  }

  async count(query: Query): Promise<number | Unfinished> {
    if (!readsOutcomes(query) && !isNarrow({ ...query.filter, task: undefined }))
      return countInStates(this.#state, query)
    const found = await this.#aggregate(query, 'count', 1)
    return found === undefined ? UNFINISHED : (found.groups[0]?.count ?? 0)
  }

  async failureGroups(query: Query): Promise<FailureGroup[] | Unfinished> {
    const { groups, isEstimate } = (await this.#aggregate(query, 'failures', MAX_FAILURE_GROUPS)) ?? {}
    const lasts = await inParallel(groups ?? [], group => this.#lastOf(group))
    if (groups === undefined || lasts.includes(undefined)) return UNFINISHED
    return groups.map(({ task, name, count, firstAtMs, lastAtMs }, at) => {
      const [lastId, lastError] = [formatTaskId(lasts[at]!.id), JSON.parse(lasts[at]!.error!) as TaskError]
      return { task, errorPattern: name, count, firstAtMs, lastAtMs, lastId, lastError, isEstimate }
    })
  }

  async backlogByKey(queue: string, limit: number): Promise<KeyBacklog[] | Unfinished> {
    const { groups, isEstimate } = (await this.#aggregate({ queue, filter: {} }, 'keys', limit)) ?? {}
    if (groups === undefined) return UNFINISHED
    return groups.map(group => {
      const { name, waiting, delayed, running, firstAtMs } = group
      const absence = absenceOfKey(this.#state, queue, name)
      return { key: name, waiting, delayed, running, oldestAddedAtMs: firstAtMs, isEstimate, absence }
    })
  }

  #listLive(given: Search, reads = MAX_READS): Promise<TaskViews> {
    // The place 0 stands for the start in both orders.
    const search = { ...given, after: given.after || undefined }
    const limits = { bytes: MAX_LIST_BYTES, reads, parallelReads: READS_IN_FLIGHT }
    const ask = (): Promise<TaskViews> =>
      this.#page(search, limits, cursor => [liveSource(this.#state, this.#shelves, search, cursor)])
    return this.#shelves.withInputs(ask, ({ views }) => views)
  }

  #listEnded(search: Search, reads = MAX_OUTCOME_READS): Promise<TaskViews> {
    const limits = { bytes: MAX_LIST_BYTES, reads, parallelReads: 1 }
    return this.#archive.reading(() =>
      this.#page(search, limits, cursor =>
        new OutcomeSources(this.#state, this.#archive, search, cursor).all(),
      ),
    )
  }

  async #page(
    search: Search,
    limits: MergeLimits,
    sourcesOf: (cursor: Cursor) => Source[],
  ): Promise<TaskViews> {
    const merge = new Merge(this.#state, search, limits, (task, { id, atMs }) => ({
      view: viewOf(this.#state, task),
      position: { after: id, afterMs: atMs },
    }))
    const { items, next, ...cut } = await merge.run(sourcesOf(merge))
    const [views, positions] = [items.map(({ view }) => view), items.map(({ position }) => position)]
    return { views, positions, next: next?.id, nextAtMs: next?.atMs, ...cut }
  }

  async #aggregate(query: Query, topic: Topic, limit: number): Promise<Aggregated | undefined> {
    if (!readsOutcomes(query)) return aggregateLive(this.#state, this.#shelves, query, { topic, limit })
    const groups = await this.#archive.reading(() =>
      aggregate(this.#state, { topic, maxBytes: this.#archive.stored?.scanBytes }, cursor =>
        new OutcomeSources(this.#state, this.#archive, { ...query, topic }, cursor).all(),
      ),
    )
    return { groups: groups.slice(0, limit) }
  }

  /** Resolves to `undefined` if the shelf has returned meanwhile, or has a problem. */
  async #lastOf({ last, lastPlace }: Group): Promise<LastFailure | undefined> {
    if (!(last instanceof Shelf)) return last
    const known = this.#lastFailures.get(last) ?? new Map<number, LastFailure>()
    this.#lastFailures.set(last, known)
    if (!known.has(lastPlace)) {
      const task = (await this.#shelves.read(last)).find(each => placeOf(each) === lastPlace)
      if (task !== undefined) known.set(lastPlace, { id: task.id, error: task.details?.error })
    }
    return known.get(lastPlace)
  }
}

/** No action applies to an outcome. */
function readsOutcomes({ filter, action }: Query): boolean {
  return action === undefined && isAboutOutcomes(filter)
}
