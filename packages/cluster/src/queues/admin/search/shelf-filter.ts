import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { Digest } from '../../ledger/structures/digest-fields.ts'
import { keyFingerprint, nameFingerprint, orderFingerprint } from '../../ledger/catalogue/fingerprints.ts'
import { mayContain } from '../../ledger/shelves/key-filter.ts'
import { digestOf } from '../../ledger/shelves/shelf-digest.ts'
import type { Shelf, ShelfSummary } from '../../ledger/tasks/shelf.ts'
import type { Shelves } from '../../ledger/shelves/shelves.ts'
import { isNarrow, type Filter } from '../../model/task-filter.ts'
import type { Shelving } from '../../rules/cold/shelving.ts'
import { hasName, hasState, matches, overlaps, type Query } from './task-matching.ts'
import { stateOf, subjectOf, type LiveState, type SearchState, type ShelvedView } from './task-views.ts'

/** How many filters have their digests cached for each shelf. */
const MAX_LEARNED = 8

/** A shelf that may have matching tasks. */
export interface Candidate {
  readonly shelf: Shelf
  /** Absent while only some of its delayed tasks are due. */
  readonly state: LiveState | undefined
  /** The tasks that match, in whatever state. Absent until somebody has read the shelf for this filter. */
  readonly digest: Digest | undefined
}

/** By the JSON of a filter. `null`: no task matches. A shelf never changes, so this stays true. */
const learned = new WeakMap<Shelf, Map<string, Digest | null>>()

/** Returns a test for the shelves with this key, order key or own id. False positives are rare. */
export function keyTestOf(
  { indexes, orders }: Shelves,
  kind: KindEntry,
  key: string,
): (shelf: Shelf) => boolean {
  const fingerprint = orderFingerprint(kind.queue, key)
  const rows = new Set<Row>([
    ...indexes.keys.all(keyFingerprint(kind, key)),
    ...orders.all(fingerprint),
    ...indexes.names.all(nameFingerprint(kind.queue, 'ownId', key)),
  ])
  return ({ row, summary: { keyFilter } }) =>
    rows.has(row) || (keyFilter !== undefined && mayContain(keyFilter, fingerprint))
}

/** Tells which shelves may match a query. It caches what each read shows, so a repeat reads little. */
export class ShelfFilter {
  readonly #state: SearchState
  readonly #shelving: Pick<Shelving, 'problemOf'>
  readonly #query: Query

  constructor(state: SearchState, shelving: Pick<Shelving, 'problemOf'>, query: Query) {
    this.#state = state
    this.#shelving = shelving
    this.#query = query
  }

  /** A shelf whose object is missing or damaged is no candidate. */
  candidates(): Candidate[] {
    const { shelves } = this.#state.ledger
    const { filter } = this.#query
    const nowMs = this.#state.ports.now()
    const found: Candidate[] = []
    for (const [entry, { all }] of shelves.byKind) {
      if (!hasName(this.#query, entry.kind)) continue
      const hasKey = filter.key === undefined ? undefined : keyTestOf(shelves, entry, filter.key)
      for (const shelf of all) {
        const { summary } = shelf
        if (summary.state === 'remembered' || this.#shelving.problemOf(shelf) !== undefined) continue
        const state = summary.state === 'delayed' ? stateOfDelayed(summary, nowMs) : summary.state
        if (!this.#mayHaveState(summary, state, nowMs) || hasKey?.(shelf) === false) continue
        const digest = this.#digestOf(shelf)
        if (digest !== null) found.push({ shelf, state, digest })
      }
    }
    return found
  }

  /** Returns the matching tasks of a shelf, and caches their digest. */
  matchesOn(shelf: Shelf, tasks: readonly ShelvedView[]): readonly ShelvedView[] {
    const rest = this.#restOf(shelf.summary)
    const matching = isNarrow(rest)
      ? tasks.filter(task => matches(rest, subjectOf(this.#state, task)))
      : tasks
    // A shelf that could not be read has no tasks, and may be repaired later.
    if (tasks.length > 0 && this.#digestOf(shelf) === undefined) {
      const digests = learned.get(shelf) ?? new Map<string, Digest | null>()
      if (digests.size === MAX_LEARNED) digests.delete(digests.keys().next().value!)
      learned.set(shelf, digests.set(this.#nameOf(rest), matching.length === 0 ? null : digestOf(matching)))
    }
    return matching.filter(task => hasState(this.#query, stateOf(this.#state, task)))
  }

  /** Whether no later search with this filter needs the shelf. */
  hasRuledOut(shelf: Shelf): boolean {
    return this.#digestOf(shelf) === null
  }

  #mayHaveState({ lastDueAtMs }: ShelfSummary, state: LiveState | undefined, nowMs: number): boolean {
    const query = this.#query
    if (query.action === 'runNow' && lastDueAtMs + this.#state.ready.leadMs() <= nowMs) return false
    return state === undefined
      ? hasState(query, 'waiting') || hasState(query, 'delayed')
      : hasState(query, state)
  }

  #digestOf(shelf: Shelf): Digest | null | undefined {
    const { summary } = shelf
    if (!isNarrow(this.#query.filter)) return summary
    const rest = this.#restOf(summary)
    if (!isNarrow(rest)) return summary
    if (!overlaps(rest, ...this.#periodOf(summary))) return null
    if ((rest.error ?? rest.errorPattern) !== undefined && summary.hasErrors !== true) return null
    if (rest.errorPattern !== undefined) {
      const { largest = [], otherSize } = summary.failures ?? {}
      const group = largest.find(([pattern]) => pattern === rest.errorPattern)
      if (group === undefined && otherSize === undefined) return null
      if (group !== undefined && !isNarrow({ ...rest, errorPattern: undefined })) {
        const [, count, firstPlace] = group
        return { count, firstPlace, lastPlace: summary.lastPlace, failures: { largest: [group] } }
      }
    }
    return learned.get(shelf)?.get(this.#nameOf(rest))
  }

  /** Drops the conditions that the whole shelf meets. A sliding period then still hits the cache. */
  #restOf(summary: ShelfSummary): Filter {
    const { key, matchOwnIds, since = -Infinity, until = Infinity, error, errorPattern } = this.#query.filter
    const [firstMs, lastMs] = this.#periodOf(summary)
    const [commonKey, count] = summary.keys?.largest[0] ?? []
    return {
      key: key === commonKey && count === summary.count ? undefined : key,
      matchOwnIds,
      since: since > firstMs ? since : undefined,
      until: until <= lastMs ? until : undefined,
      error,
      errorPattern,
    }
  }

  /** By the servers' clock, like a filter. */
  #periodOf(summary: ShelfSummary): [firstMs: number, lastMs: number] {
    const { firstAddedAtMs, lastAddedAtMs, firstEndedAtMs, lastEndedAtMs } = summary
    const leadMs = this.#state.ready.leadMs()
    return [(firstEndedAtMs ?? firstAddedAtMs) - leadMs, (lastEndedAtMs ?? lastAddedAtMs) - leadMs]
  }

  #nameOf(rest: Filter): string {
    return JSON.stringify([rest, this.#state.ready.leadMs()])
  }
}

function stateOfDelayed({ dueAtMs, lastDueAtMs }: ShelfSummary, nowMs: number): LiveState | undefined {
  return dueAtMs > nowMs ? 'delayed' : lastDueAtMs <= nowMs ? 'waiting' : undefined
}
