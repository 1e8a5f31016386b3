import { onNextTurn } from '@conclave/core'
import type { Search } from '../../model/questions.ts'
import { startOf, type Cursor, type Position, type Source } from './source.ts'
import { measure, type FoundTask, type SearchState } from './task-views.ts'

/** After this many reads of shelves, a request answers with what it has. */
export const MAX_READS = 64

export interface MergeLimits {
  /** The page ends at this size, even if it has fewer tasks than were asked for. */
  readonly bytes: number
  readonly reads: number
  readonly parallelReads: number
}

type Measures = Position & { readonly bytes: number }

/** Merges sources into one page of a list. */
export class Merge<Item> implements Cursor {
  readonly from: Position
  readonly isNewestFirst: boolean
  readonly #state: SearchState
  readonly #limits: MergeLimits & { readonly tasks: number }
  readonly #itemOf: (task: FoundTask, measures: Measures) => Item
  /** The page so far, in order. An entry has its `task` only until it gets its `item`. */
  #entries: (Measures & { task?: FoundTask | undefined; item?: Item })[] = []
  /** The first known match that does not fit into the page. */
  #end: Position | undefined

  constructor(
    state: SearchState,
    search: Search,
    limits: MergeLimits,
    itemOf: (task: FoundTask, measures: Measures) => Item,
  ) {
    const { after, afterMs = 0, isNewestFirst = false } = search
    this.from = after === undefined ? startOf(isNewestFirst) : { id: after, atMs: afterMs }
    this.isNewestFirst = isNewestFirst
    this.#state = state
    this.#limits = { ...limits, tasks: search.limit }
    this.#itemOf = itemOf
  }

  wants(bound: Position): boolean {
    return this.#end === undefined || this.#compare(bound, this.#end) < 0
  }

  add(tasks: readonly FoundTask[]): void {
    const added = tasks
      .map(task => ({ ...measure(this.#state, task), task }))
      .filter(entry => this.#compare(entry, this.from) > 0 && this.wants(entry))
    // A task that moves between a row and a shelf can arrive twice, but it keeps its place.
    this.#entries = [...this.#entries, ...added]
      .sort((a, b) => this.#compare(a, b))
      .filter(({ id }, at, all) => id !== all[at + 1]?.id)
    let room = this.#limits.bytes
    const count = this.#entries.findIndex(({ bytes }, at) => at === this.#limits.tasks || (room -= bytes) < 0)
    if (count > 0) this.#end = this.#entries.splice(count)[0]
    // An item may need a packed input, so only the entries that fit get one.
    for (const entry of this.#entries)
      if (entry.task !== undefined) [entry.item, entry.task] = [this.#itemOf(entry.task, entry), undefined]
  }

  /** Always scans the source that may have the next task. `isCut`: the limit of reads has ended the page. */
  async run(
    sources: readonly Source[],
  ): Promise<{ items: Item[]; next?: Position | undefined; isCut?: true }> {
    const { reads: maxReads, parallelReads } = this.#limits
    let [open, reads, ruledOut] = [[...sources], 0, 0]
    while (open.length > 0) {
      const first = open.sort((a, b) => this.#compare(a.bound, b.bound))[0]!
      let batch = [first]
      if (first.bytes !== undefined) {
        // The next request must get further: it begins later, or it has fewer sources.
        const hasMoved = this.#compare(first.bound, this.from) > 0
        if ((hasMoved ? reads : ruledOut) >= maxReads) {
          const next = hasMoved ? first.bound : this.from
          const sure = this.#entries.filter(entry => this.#compare(entry, next) <= 0)
          if (this.#end !== undefined && sure.length === this.#entries.length) break
          return { items: sure.map(({ item }) => item!), next, isCut: true }
        }
        // The first object often has the whole page, so the batches begin small.
        batch = open.filter(({ bytes }) => bytes !== undefined).slice(0, Math.min(parallelReads, reads || 1))
        reads += batch.length
      }
      const further = await Promise.all(batch.map(async source => source.scan()))
      ruledOut += batch.filter(({ isRuledOut }) => isRuledOut).length
      const left = new Set(open.filter(source => !batch.includes(source)).concat(...further))
      open = [...left].filter(({ bound }) => this.wants(bound))
      if (open.length > 0) await new Promise<void>(onNextTurn)
    }
    return { items: this.#entries.map(({ item }) => item!), next: this.#end && this.#entries.at(-1) }
  }

  #compare(a: Position, b: Position): number {
    return this.isNewestFirst ? b.atMs - a.atMs || b.id - a.id : a.id - b.id
  }
}
