import type { Ledger } from '../ledger/ledger.ts'

/** Returns the objects of the store that this ledger needs. */
export function namedObjects(ledger: Ledger): Set<string> {
  return new Set(Array.from(ledger.shelves.values(), ({ summary }) => summary.object))
}
