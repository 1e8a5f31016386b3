import { ConclaveError, messageOf } from '@conclave/core'
import type { QueuedTask } from './queued-task.ts'
import type { PreparedTask } from './task-preparer.ts'

/** `addMany` reads this much of an iterator ahead, while the part before it is on its way. */
export const READ_AHEAD_BYTES = 16 * 1024 * 1024
/** About what a task needs in the outbox besides its input. */
const ENTRY_BYTES = 256

/** `addMany` has failed after adding its first tasks. `cause` has the reason and the next tasks' outcome. */
export class PartlyAddedError extends ConclaveError {
  override readonly name = 'PartlyAddedError'
  /** The tasks that are durable, in order. */
  readonly added: readonly QueuedTask[]
  /** `total` is unknown if an iterator was not read to its end. */
  constructor(added: readonly QueuedTask[], total: number | undefined, cause: unknown) {
    const count = total === undefined ? `the first ${added.length}` : `${added.length} of ${total}`
    super(`only ${count} tasks were added: ${messageOf(cause)}`, {
      code: 'PARTLY_ADDED',
      outcome: 'unknown',
      cause,
    })
    this.added = added
  }
}

export interface AddManyPorts<Task, Output> {
  /** Checks and encodes a task. */
  prepare(task: Task): PreparedTask | Promise<PreparedTask>
  /** Adds the tasks in order. After a failure, it adds no further task. */
  send(tasks: readonly PreparedTask[], onAdded: (task: QueuedTask<Output>) => void): Promise<void>
  /** No further part follows, so later adds need not wait for the answer. */
  onLastSent(): void
}

/**
 * Adds an array in one part, so that an invalid task adds nothing. Any other iterable may be larger than the
 * memory, so each part waits for the part before it.
 */
export async function addInParts<Task, Output>(
  tasks: Iterable<Task>,
  ports: AddManyPorts<Task, Output>,
): Promise<QueuedTask<Output>[]> {
  const maxBytes = Array.isArray(tasks) ? Infinity : READ_AHEAD_BYTES
  const added: QueuedTask<Output>[] = []
  let [count, bytes] = [0, 0]
  let total: number | undefined
  let part: PreparedTask[] = []
  let sending: Promise<void> | undefined
  const send = (): void => {
    sending = ports.send(part, task => added.push(task))
    // Avoids an unhandled rejection while the loop awaits a schema.
    sending.catch(() => {})
    ;[part, bytes] = [[], 0]
  }
  try {
    for (const task of tasks) {
      try {
        const preparing = ports.prepare(task)
        const prepared = preparing instanceof Promise ? await preparing : preparing
        part.push(prepared)
        bytes += ENTRY_BYTES + prepared.line.length
      } catch (error) {
        if (error instanceof ConclaveError) error.message = `task ${count} of addMany: ${error.message}`
        throw error
      }
      count++
      if (bytes < maxBytes) continue
      if (sending !== undefined) await sending
      send()
    }
    total = count
    if (sending !== undefined) await sending
    if (part.length > 0) send()
    ports.onLastSent()
    await sending
    return added
  } catch (error) {
    // The caller must learn of each task that is added.
    const cause = await Promise.resolve(sending).then(
      () => error,
      (earlier: unknown) => earlier,
    )
    throw added.length === 0 ? cause : new PartlyAddedError(added, total, cause)
  }
}
