import { onNextTurn } from '@conclave/core'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { inParallel, READS_IN_FLIGHT } from '../../../base/znodes/in-parallel.ts'
import { aggregate, newGroup } from './aggregate.ts'
import type { ShelfAccess } from './live-sources.ts'
import { MAX_READS } from './merge.ts'
import { RowSource } from './row-source.ts'
import { keyTestOf, ShelfFilter, type Candidate } from './shelf-filter.ts'
import type { Cursor, Group, Source, Topic } from './source.ts'
import { hasState, type Query } from './task-matching.ts'
import type { SearchState, ShelvedView } from './task-views.ts'

/** An aggregate reads the shelves with vague digests up to this total size. Beyond it, it estimates. */
export const MAX_AGGREGATED_BYTES = 32 * 1024 * 1024

export interface Aggregated {
  readonly groups: readonly Group[]
  readonly isEstimate?: true | undefined
}

/**
 * Returns the largest groups of rows and shelved tasks, or `undefined` if the request has read enough. The
 * `ShelfFilter` remembers those reads, so the next request gets further.
 */
export async function aggregateLive(
  state: SearchState,
  shelves: ShelfAccess,
  query: Query,
  { topic, limit }: { readonly topic: Topic; readonly limit: number },
): Promise<Aggregated | undefined> {
  const filter = new ShelfFilter(state, shelves, query)
  const contents = new Map<Shelf, readonly ShelvedView[]>()
  /** Returns the answer, or else the shelves that must be read first. */
  const attempt = async (): Promise<Aggregated | Candidate[]> => {
    const candidates = filter.candidates()
    const unknown = candidates.filter(({ digest }) => digest === undefined)
    if (unknown.length > 0) return unknown
    const vague = candidates.filter(each => isVague(each, query, topic))
    const unread = vague.filter(({ shelf }) => !contents.has(shelf))
    const isEstimate = vague.reduce((sum, { shelf }) => sum + shelf.summary.bytes, 0) > MAX_AGGREGATED_BYTES
    if (!isEstimate && unread.length > 0) return unread
    const sourcesOf = (cursor: Cursor): Source[] => [
      new RowSource(state, query, cursor),
      ...candidates.map(each => ({
        bound: cursor.from,
        summary: contents.has(each.shelf) ? undefined : summaryOf(state, each, query, topic),
        async scan() {
          await new Promise<void>(onNextTurn)
          cursor.add(contents.get(each.shelf)!)
          return []
        },
      })),
    ]
    const groups = (await aggregate(state, { topic }, sourcesOf)).slice(0, limit)
    if (!isEstimate) return { groups }
    for (const group of topic === 'keys' ? groups : []) {
      addEstimate(state, group, unread)
      await new Promise<void>(onNextTurn)
    }
    return { groups: groups.sort((a, b) => b.count - a.count), isEstimate }
  }
  for (let reads = 0; reads < MAX_READS; await new Promise<void>(onNextTurn)) {
    // A shelf that came or went during the scan would be counted twice, or not at all.
    const result = await shelves.whileStill(attempt)
    if (!Array.isArray(result)) return result
    await inParallel(result.slice(0, READS_IN_FLIGHT), async ({ shelf, digest }) => {
      const tasks = filter.matchesOn(shelf, await shelves.read(shelf))
      if (digest === undefined) reads++
      else contents.set(shelf, tasks)
    })
  }
  return undefined
}

function isVague({ state, digest }: Candidate, { filter }: Query, topic: Topic): boolean {
  const groups = topic === 'count' ? undefined : digest![topic]
  if (topic !== 'count' && groups === undefined) return false
  const needsState = topic === 'keys' || filter.state !== undefined
  return groups?.otherSize !== undefined || (needsState && state === undefined)
}

function summaryOf({ ready }: SearchState, candidate: Candidate, query: Query, topic: Topic): Group[] {
  const { shelf, state = 'delayed', digest } = candidate
  if (!hasState(query, state)) return []
  if (topic === 'count') return [newGroup({ count: digest!.count })]
  const { task } = shelf.kind.kind
  return (digest![topic]?.largest ?? []).map(([name, count, firstPlace, firstMs, lastMs, lastPlace]) => {
    const times = { firstAtMs: firstMs - ready.leadMs(), lastAtMs: lastMs - ready.leadMs() }
    return newGroup({ name, task, count, firstPlace, lastPlace, last: shelf, ...times, [state]: count })
  })
}

/** A digest names only its largest keys. Each other key of its shelf is assumed to have the average size. */
function addEstimate({ ledger, ready }: SearchState, group: Group, unread: readonly Candidate[]): void {
  const tests = new Map<Shelf['kind'], (shelf: Shelf) => boolean>()
  for (const { shelf, state, digest } of unread) {
    const { largest, otherSize } = digest!.keys!
    if (otherSize === undefined || largest.some(([name]) => name === group.name)) continue
    if (!tests.has(shelf.kind)) tests.set(shelf.kind, keyTestOf(ledger.shelves, shelf.kind, group.name))
    if (!tests.get(shelf.kind)!(shelf)) continue
    group[state === 'waiting' ? state : 'delayed'] += otherSize
    group.firstAtMs = Math.min(group.firstAtMs, shelf.summary.firstAddedAtMs - ready.leadMs())
  }
  group.waiting = Math.round(group.waiting)
  group.delayed = Math.round(group.delayed)
  group.count = group.waiting + group.delayed + group.running
}
