import type { Shelf } from '../../ledger/tasks/shelf.ts'
import type { Search } from '../../model/questions.ts'
import { isNarrow } from '../../model/task-filter.ts'
import type { Shelving } from '../../rules/cold/shelving.ts'
import { countInStates, RowSource } from './row-source.ts'
import { ShelfFilter, type Candidate } from './shelf-filter.ts'
import type { Cursor, Source } from './source.ts'
import type { Query } from './task-matching.ts'
import type { SearchState, ShelvedView } from './task-views.ts'

/** What a search needs to know about shelves. */
export interface ShelfAccess extends Pick<Shelving, 'problemOf'> {
  /** Resolves to no tasks if the shelf has returned, or if its object is lost. */
  read(shelf: Shelf): Promise<readonly ShelvedView[]>
  /** Runs the work while no shelf comes or goes. The work must not read a shelf. */
  whileStill<Result>(work: () => Result | Promise<Result>): Promise<Result>
}

/**
 * Returns the source of a list of rows and shelved tasks. Tasks move during a search. So each slice of rows
 * also names the new shelves of that moment, and a shelf that has returned rewinds the scan of the rows.
 */
export function liveSource(
  state: SearchState,
  shelves: ShelfAccess,
  search: Query & Search,
  cursor: Cursor,
): Source {
  const filter = new ShelfFilter(state, shelves, search)
  const rows = new RowSource(state, search, cursor)
  const sign = cursor.isNewestFirst ? -1 : 1
  const seen = new Set<Shelf>()
  // The few running tasks of a long queue are usually in its first slice. Their count ends the scan there.
  let isCountKnown = !search.after && search.action === undefined && !isNarrow(search.filter)
  const ledger: Source = {
    get bound() {
      return rows.bound
    },
    scan() {
      const added = filter.candidates().flatMap(each => (seen.has(each.shelf) ? [] : sourceOf(each)))
      const isOver = rows.scan().length === 0 || (isCountKnown && rows.found >= countInStates(state, search))
      return isOver ? added : [ledger, ...added]
    },
  }

  function sourceOf({ shelf, digest = shelf.summary }: Candidate): Source | [] {
    const [first, last] =
      sign > 0 ? [digest.firstPlace, digest.lastPlace] : [digest.lastPlace, digest.firstPlace]
    if (sign * last <= sign * rows.bound.id) return []
    seen.add(shelf)
    const source: Source = {
      bound: { id: sign * Math.max(sign * first - 1, sign * cursor.from.id), atMs: 0 },
      bytes: shelf.summary.bytes,
      async scan() {
        const tasks = await shelves.read(shelf)
        if (state.ledger.shelves.has(shelf)) {
          cursor.add(filter.matchesOn(shelf, tasks))
          source.isRuledOut = filter.hasRuledOut(shelf)
          return []
        }
        if (sign * source.bound.id < sign * rows.bound.id) rows.bound = source.bound
        isCountKnown = false
        return [ledger]
      },
    }
    return source
  }

  return ledger
}
