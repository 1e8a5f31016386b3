import type { BackupInfo } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { warn } from './output.ts'

const MAX_SHOWN = 5

/** Such as: cluster 'shop' as of 2026-03-01T03:00:00.000Z, with its queues, 2 jobs, 1 schedule and 0 large values. */
export function describeBackup({
  cluster,
  takenAtMs,
  hasQueues,
  jobs,
  schedules,
  largeValues,
  objects,
  znodes,
}: BackupInfo): string {
  const parts = [hasQueues ? 'its queues' : 'no queues', count(jobs, 'job'), count(schedules, 'schedule')]
  if (objects > 0) parts.splice(1, 0, `${count(objects, 'object')} of the store`)
  if (znodes !== undefined) parts.push(count(znodes, 'znode'))
  const time = new Date(takenAtMs).toISOString()
  return `cluster '${cluster}' as of ${time}, with ${parts.join(', ')} and ${count(largeValues, 'large value')}`
}

export function warnOfGaps({ lacks, damage, missingHosts, hiddenZnodes = [] }: BackupInfo): void {
  if (hiddenZnodes.length > 0)
    warn(
      `the backup was not allowed to read ${count(hiddenZnodes.length, 'znode')}: ${listSome(hiddenZnodes)}`,
    )
  if (lacks === undefined) return
  warn(`the backup lacks ${lacks}`)
  for (const { path, problem, lost } of damage.slice(0, MAX_SHOWN)) warn(`${path} ${problem}: ${lost}`)
  if (damage.length > MAX_SHOWN) warn("'conclave restore --check --json' names more")
  if (missingHosts.length > 0) warn(`no node on ${missingHosts.join(' or ')} has given its large values`)
}

export function listSome(paths: readonly string[], total: number = paths.length): string {
  return paths.slice(0, MAX_SHOWN).join(', ') + (total > MAX_SHOWN ? ', …' : '')
}

/** Such as: is whole. */
export function verdictOf({ lacks, externalValues }: BackupInfo): string {
  if (lacks !== undefined) return `is incomplete: it lacks ${lacks}`
  if (externalValues === 0) return 'is whole'
  return `lacks ${count(externalValues, 'large value')}, which only a valueStore of yours can have`
}

export const LOCKS_BLOCKED =
  "Each lock with a time to live is blocked until that time has passed since the restore. When all earlier holders have stopped, run 'conclave locks unblock'."
export const TOKENS_RAISED = 'Raised the fencing tokens of locks and elections on these servers.'
export const TOKENS_REFUSED =
  "the fencing tokens of locks and elections may have fallen: run 'conclave zk raise-tokens' as the super user"
