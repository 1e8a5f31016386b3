import { isQueuedOwner, QUEUED_PREFIX } from '../../base/tasks/value-owner.ts'

export { isQueuedOwner, QUEUED_PREFIX }

const RESULT_PREFIX = `${QUEUED_PREFIX}result-`

/**
 * Returns the owner of a task's large result. It also owns the large values of the task's steps, and the
 * large inputs of its children.
 */
export function resultOwnerOf(taskId: string): string {
  return RESULT_PREFIX + taskId
}

/** `uploadId` is random, because a task has no id until its add is sent. */
export function inputOwnerOf(uploadId: string): string {
  return `${QUEUED_PREFIX}input-${uploadId}`
}

/** Returns `undefined` for the owner of an input. */
export function taskIdOfOwner(owner: string): string | undefined {
  return owner.startsWith(RESULT_PREFIX) ? owner.slice(RESULT_PREFIX.length) : undefined
}

/** The owner as one part of a path. */
export function ownerNameOf(owner: string): string {
  return isQueuedOwner(owner) ? owner.slice(QUEUED_PREFIX.length) : owner
}
