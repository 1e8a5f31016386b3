import { hasTask, overlaps } from './task-matching.ts'
import { countOf, type Summary } from '../../ledger/outcome-summary.ts'
import type { Outcome } from '../../ledger/outcome.ts'
import type { Search } from '../../model/questions.ts'

export type Query = Pick<Search, 'queue' | 'filter'>

export function isOfQuery(
  { queue, filter }: Query,
  { name, status }: Pick<Outcome, 'name' | 'status'>,
): boolean {
  const hasState = filter.state === undefined ? status !== 'moved' : status === filter.state
  return hasState && (queue ?? name.queue) === name.queue && hasTask(filter, name.task)
}

/** For `leadMs`, see `QueuePorts`. */
export function mayMatch(query: Query, summary: Summary, leadMs: number): boolean {
  return (
    summary.tallies.some(tally => isOfQuery(query, tally)) &&
    overlaps(query.filter, summary.firstMs - leadMs, summary.lastMs - leadMs) &&
    (summary.hasExtras || !needsExtras(query))
  )
}

/** Returns the number of matches, if the summary tells it. None of its outcomes may have expired. */
export function countBySummary(
  query: Query,
  { tallies, firstMs, lastMs }: Summary,
  leadMs: number,
): number | undefined {
  const isInPeriod = [firstMs - leadMs, lastMs - leadMs].every(atMs => overlaps(query.filter, atMs, atMs))
  return isInPeriod && !needsExtras(query)
    ? countOf(tallies.filter(tally => isOfQuery(query, tally)))
    : undefined
}

function needsExtras({ filter }: Query): boolean {
  return (filter.key ?? filter.error ?? filter.errorPattern) !== undefined
}
