import type { BackupInfo } from '@conclave/cluster'
import { count, warn } from './output.ts'

/** Such as: cluster 'shop' as of 2026-03-01T03:00:00.000Z, with its queues, 2 jobs, 1 schedule and 0 large values. */
export function describeBackup({
  cluster,
  takenAtMs,
  hasQueues,
  jobs,
  schedules,
  largeValues,
  objects,
}: BackupInfo): string {
  const parts = [hasQueues ? 'its queues' : 'no queues', count(jobs, 'job'), count(schedules, 'schedule')]
  if (objects > 0) parts.splice(1, 0, `${count(objects, 'object')} of the store`)
  const time = new Date(takenAtMs).toISOString()
  return `cluster '${cluster}' as of ${time}, with ${parts.join(', ')} and ${count(largeValues, 'large value')}`
}

export function warnOfMissingValues({ missingHosts, damagedValues, lostObjects }: BackupInfo): void {
  if (lostObjects > 0)
    warn(
      `the store had lost or damaged ${count(lostObjects, 'object')} of this backup; 'conclave doctor' names the tasks`,
    )
  if (damagedValues > 0)
    warn(`the backup lacks ${count(damagedValues, 'large value')} of which each copy was damaged`)
  if (missingHosts.length > 0)
    warn(`the backup lacks the large values that only ${missingHosts.join(' and ')} had`)
}

export const TOKENS_RAISED = 'Raised the fencing tokens of locks and elections on these servers.'
export const TOKENS_REFUSED =
  "the fencing tokens of locks and elections may have fallen: run 'conclave zk raise-tokens' as the super user"
