import type { ReplicaDirectory } from '@conclave/cluster'
import type { ElectionState } from '@conclave/recipes'
import { count, duration } from '@conclave/host/base/wording'
import { paint, shown, type Shown } from './shown.ts'

/** Who leads, since when, and who is next. */
export function describeElection(
  { leader, sinceMs, next, candidates }: ElectionState,
  directory?: ReplicaDirectory,
): Shown {
  const nameOf = (id: string): string => directory?.inText(id) ?? id
  // The clocks of the servers can be ahead.
  const age = sinceMs === null ? '' : ` for ${duration(Math.max(0, Date.now() - sinceMs))}`
  const office = leader === null ? paint('no leader', 'warning') : `led by ${nameOf(leader.id)}${age}`
  return shown`${office}${next === null ? '' : `, next ${nameOf(next.id)}`}, ${count(candidates, 'candidate')}`
}
