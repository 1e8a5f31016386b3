import { placeOf } from '../../ledger/shelf-digest.ts'
import type { Shelf } from '../../ledger/shelf.ts'
import type { Search } from '../../model/questions.ts'
import type { QueueState } from '../../state/queue-state.ts'
import type { Candidate, ShelfSieve } from './shelf-filter.ts'
import { searchRows } from './task-search.ts'
import type { FoundTask, ShelvedView } from './task-views.ts'

/** How many objects a request reads at once. */
export const PARALLEL_READS = 8
/** After this many reads, a request answers with what it has. */
export const MAX_READS = 64

/** Work in slices. Between two slices, it names the shelves whose tasks it needs, and gets them. */
export type Reading<Result> = Generator<readonly Shelf[], Result, readonly (readonly ShelvedView[])[]>

/**
 * Finds rows and tasks on shelves in the order of their places. Each slice looks at the ledger of one moment, and ends before the first shelf
 * that has not been read. A task keeps its place when it moves, so no task is found twice or missed.
 *
 * A rank is a place, which is negated if the newest come first.
 */
export class MergedSearch {
  /** Where the next slice begins. */
  after: number
  isOver = false
  readonly #state: QueueState
  readonly #sieve: ShelfSieve
  readonly #search: Search
  readonly #sign: 1 | -1
  readonly #keep: (task: ShelvedView) => ShelvedView
  /** The next matches of the shelves in `#read`, in order. They have all whose rank is below `#picksEnd`. */
  #picks: ShelvedView[] = []
  #picksEnd = Infinity
  readonly #read = new Set<Shelf>()
  #unread: readonly Shelf[] = []
  #reads = 0
  #fruitlessReads = 0
  #hasFound = false

  /** It keeps up to `search.limit` tasks of shelves, as `keep` returns them. */
  constructor(
    state: QueueState,
    sieve: ShelfSieve,
    search: Search,
    keep: (task: ShelvedView) => ShelvedView = task => task,
  ) {
    this.#state = state
    this.#sieve = sieve
    this.#search = search
    this.#sign = search.isNewestFirst === true ? -1 : 1
    this.#keep = keep
    this.after = search.after ?? 0
  }

  /** Whether the request has cost enough, and the next request would get further. The sieve remembers the fruitless reads. */
  get isExhausted(): boolean {
    return (this.#hasFound ? this.#reads : this.#fruitlessReads) >= MAX_READS
  }

  /** Returns up to `limit` further tasks. They are valid until the ledger changes. */
  nextSlice(limit: number): FoundTask[] {
    const [{ shelves }, sign, from] = [this.#state.ledger, this.#sign, this.#from]
    if (this.#picksEnd <= from + 1) {
      this.#picksEnd = Infinity
      this.#read.clear()
    }
    this.#picks = this.#picks.filter(task => shelves.has(task.shelf) && this.#rankOf(task) > from)
    const { rows, next } = searchRows(this.#state, { ...this.#search, after: this.after, limit })
    let end = Math.min(next === undefined ? Infinity : sign * next + 1, this.#picksEnd)
    const unread = this.#sieve
      .candidates()
      .map(candidate => this.#ranksOf(candidate))
      .filter(({ shelf, first, last }) => last > from && first < end && !this.#read.has(shelf))
      .sort((a, b) => a.first - b.first)
    end = Math.min(end, Math.max(from + 1, unread[0]?.first ?? Infinity))
    const found = [...rows, ...this.#picks].filter(task => this.#rankOf(task) < end)
    if (this.#picks.length > 0) found.sort((a, b) => this.#rankOf(a) - this.#rankOf(b))
    if (found.length > limit) end = this.#rankOf(found.splice(limit)[0]!)
    // The first shelf often has the whole page.
    const count =
      (unread[0]?.first ?? Infinity) > end ? 0 : Math.min(PARALLEL_READS, Math.max(1, this.#reads))
    this.#unread = unread.slice(0, count).map(({ shelf }) => shelf)
    this.#hasFound ||= found.length > 0
    if (end === Infinity) this.isOver = true
    else this.after = sign * (end - 1)
    return found
  }

  /** Call this between two slices. */
  *pause(): Reading<void> {
    const shelves = this.#unread
    const contents = yield shelves
    for (const [at, shelf] of shelves.entries()) this.#pick(shelf, this.#sieve.sift(shelf, contents[at]!))
  }

  #pick(shelf: Shelf, tasks: readonly ShelvedView[]): void {
    const [from, { limit }] = [this.#from, this.#search]
    this.#read.add(shelf)
    this.#reads++
    if (tasks.length === 0 && this.#sieve.hasRuledOut(shelf)) this.#fruitlessReads++
    const own = new Set(
      tasks.filter(task => this.#rankOf(task) > from && this.#rankOf(task) < this.#picksEnd),
    )
    const picks = [...this.#picks, ...own].sort((a, b) => this.#rankOf(a) - this.#rankOf(b))
    if (picks.length > limit) this.#picksEnd = this.#rankOf(picks.splice(limit)[0]!)
    this.#picks = picks.map(task => (own.has(task) ? this.#keep(task) : task))
  }

  get #from(): number {
    return this.after === 0 ? -Infinity : this.#sign * this.after
  }

  #rankOf(task: FoundTask): number {
    return this.#sign * (typeof task === 'number' ? this.#state.tasks.placeOf(task) : placeOf(task))
  }

  #ranksOf({ shelf, digest }: Candidate): { shelf: Shelf; first: number; last: number } {
    const { firstPlace, lastPlace }: { firstPlace: number; lastPlace: number } = digest ?? shelf.summary
    return this.#sign > 0
      ? { shelf, first: firstPlace, last: lastPlace }
      : { shelf, first: -lastPlace, last: -firstPlace }
  }
}
