/**
 * A large value of a queue has an owner in the place of a job id: the task that has made it, or the add or event that has
 * brought it. No job id contains a slash. Nodes of 0.2.0 refuse such an owner, and would otherwise remove its values.
 */
export const QUEUED_PREFIX = 'queues/'

export function isQueuedOwner(owner: string): boolean {
  return owner.startsWith(QUEUED_PREFIX)
}
