/**
 * A large value of a queue has an owner in the place of a job id: the task that has made it, or the add or event that has
 * brought it. No job id contains a slash.
 */
export const QUEUED_PREFIX = 'queues/'

export function isQueuedOwner(owner: string): boolean {
  return owner.startsWith(QUEUED_PREFIX)
}
