import type { ClusterStatus } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { paint, shown, type Shown } from '../../terminal/shown.ts'

export function describeDamage({
  damage = [],
  damageTotals,
}: Pick<ClusterStatus, 'damage' | 'damageTotals'>): readonly Shown[] {
  if (damageTotals === undefined) return []
  const { records, tasks } = damageTotals
  const risk = tasks === 0 ? '' : `, ${count(tasks, 'task')} at risk`
  return [
    shown`damage   ${paint(`${count(records, 'record')}${risk}; 'conclave repair' sets damaged records aside`, 'bad')}`,
    ...damage.map(({ path, problem, lost }) => shown`  ${path} ${problem}\n    at risk: ${lost}`),
    ...(records > damage.length
      ? [shown`  'conclave repair --dry-run' lists the other ${String(records - damage.length)}`]
      : []),
  ]
}
