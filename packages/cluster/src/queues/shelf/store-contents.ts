import type { NodeReport } from '../../base/members/node-report.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { storedOf } from './shelf-counts.ts'

/** Adds up the shelves and the outcomes in the store. */
export function storeContentsOf(ledger: Ledger): NonNullable<NodeReport['stored']> {
  const [shelved, archived] = [storedOf(ledger.shelves.values()), ledger.archive.totals()]
  return {
    tasks: shelved.tasks,
    outcomes: archived.outcomes,
    objects: shelved.objects + archived.objects,
    bytes: shelved.bytes + archived.bytes,
  }
}
