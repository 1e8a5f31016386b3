import { NONE, type Row } from '../ledger/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'

/** Returns the rows of the children that a task still waits for. */
export function liveChildrenOf({ ledger }: { readonly ledger: Ledger }, row: Row): Row[] {
  return (ledger.tasks.details[row]?.journal?.entries ?? [])
    .map(({ childId, end }) => (childId === undefined || end !== undefined ? NONE : ledger.findLive(childId)))
    .filter(child => child !== NONE)
}
