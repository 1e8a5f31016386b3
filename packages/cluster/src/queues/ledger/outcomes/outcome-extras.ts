import type { Row } from '../structures/columns.ts'
import type { Outcome } from './outcome.ts'
import type { TaskTable } from '../tasks/task-table.ts'

/** Whether the outcome of a task keeps its input. See `Ledger.unloggedInputOf`. */
export function keepsInput(tasks: TaskTable, row: Row): boolean {
  const details = tasks.details[row]
  const { keepDetails, failureTask } = tasks.kinds[row]!.queue.settings
  // An expired task also keeps its input for a failure task, because it leaves no dead letter with that
  // input.
  if (details?.hasExpired === true) return keepDetails === true || failureTask !== undefined
  return details?.history !== undefined && keepDetails === true
}

/** Returns the fields that an outcome keeps besides its value. Most tasks have none. */
export function extrasOf(tasks: TaskTable, row: Row): Outcome['flow'] {
  const details = tasks.details[row]
  const orderKey = tasks.orderKeys[row]?.text
  if (details === undefined && orderKey === undefined) return undefined
  const { parentId, journal, history, key, debounceKey, ownId, restarts, options, maxLosses } = details ?? {}
  const { retentionMs, deadLetterMs, hasExpired } = details ?? {}
  const anyOption = options ?? maxLosses ?? retentionMs ?? deadLetterMs
  const anyKey = key ?? orderKey ?? debounceKey ?? ownId
  if ((parentId ?? journal ?? history ?? hasExpired ?? anyKey ?? anyOption) === undefined) return undefined
  return {
    parentId,
    journal: journal?.entries,
    key,
    orderKey,
    debounceKey,
    ownId,
    restarts,
    options,
    maxLosses,
    retentionMs,
    deadLetterMs,
    history: history?.notes,
    input: keepsInput(tasks, row) && tasks.loans.of(row) === undefined ? tasks.inputOf(row) : undefined,
  }
}
