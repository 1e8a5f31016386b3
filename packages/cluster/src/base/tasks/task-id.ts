/** Names a task for its whole life. Users see it as the string of `formatTaskId`. */
export type TaskId = number & { readonly kind: 'taskId' }

/** Names a task to the workers. The task gets a new ticket after each attempt, so a late result never counts. */
export type Ticket = number & { readonly kind: 'ticket' }

/**
 * The string of an id has two parts: its quotient by this number, and the remainder. Producers take ids from the cluster's counter,
 * so they can name their tasks without a leader. The id of a child or a failure task is its first ticket, negated.
 */
export const BLOCK_IDS = 2 ** 22

/** The items of a frame have consecutive ids. */
export function taskIdAt(firstId: TaskId, index: number): TaskId {
  return (firstId + index) as TaskId
}

export function formatTaskId(id: TaskId): string {
  return id < 0 ? `0-${Math.abs(id)}` : `${Math.floor(id / BLOCK_IDS)}-${id % BLOCK_IDS}`
}

/** Returns `undefined` if no task can have this id. */
export function parseTaskId(text: string): TaskId | undefined {
  const [, block, number] = /^(\d{1,10})-(\d{1,15})$/.exec(text) ?? []
  const id = (block === '0' ? -Number(number) : Number(block) * BLOCK_IDS + Number(number)) as TaskId
  return Number.isSafeInteger(id) && formatTaskId(id) === text ? id : undefined
}
