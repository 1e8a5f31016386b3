import { mapPacked } from '@conclave/core'
import { encodeQueuedInput, plainExtrasOf } from '../../base/tasks/queued-input.ts'
import { mayRunAgain } from '../../base/tasks/retry-rules.ts'
import { isUnrecoverable } from '../../base/tasks/task-error.ts'
import { formatTaskId, type Ticket } from '../../base/tasks/task-id.ts'
import { lastErrorOf } from '../model/notes.ts'
import { inlineBytesForChild } from '../rules/journals/journal-news.ts'
import type { AdmissionState } from '../state/queue-state.ts'

export interface WorkerInputs {
  readonly lines: string[]
  /** If false, the lines show changes that a crash could undo. Send them only after `whenDurable`. */
  readonly isDurable: boolean
}

/** Encodes all that a worker needs to run these tasks. */
export function inputsOf(state: AdmissionState, tickets: readonly Ticket[]): WorkerInputs {
  const { tasks } = state
  let isDurable = true
  const leadMs = state.ready.leadMs()
  let plain = { addedAtMs: NaN, maxAttempts: NaN, text: '' }
  const lines = mapPacked(tickets, ticket => {
    const row = tasks.rowOfTicket(ticket)
    const [taskId, input] = [formatTaskId(tasks.ids[row]!), tasks.inputOf(row)]
    const [addedAtMs, maxAttempts] = [tasks.addedAtMs[row]! - leadMs, tasks.optionsOf(row).attempts]
    const keepsLog = tasks.kinds[row]!.queue.settings.keepDetails === true || undefined
    isDurable &&= !state.unwritten.has(row)
    if ((tasks.details[row] ?? tasks.orderKeys[row] ?? keepsLog) === undefined) {
      if (addedAtMs !== plain.addedAtMs || maxAttempts !== plain.maxAttempts)
        plain = { addedAtMs, maxAttempts, text: plainExtrasOf(addedAtMs, maxAttempts) }
      return `${taskId}\t${input}${plain.text}`
    }
    const { trace, journal, parentId, key, dedupKey, debounceKey, ownId, restarts, epoch, history } =
      tasks.details[row] ?? {}
    const inlineBytes = parentId === undefined ? undefined : inlineBytesForChild(state, row, parentId)
    const deadlineMs = tasks.deadlineOf(row)
    // A caller that has died leaves its task behind. Once its time is over, that task is no longer urgent.
    const callTimeoutMs = Math.ceil((tasks.details[row]?.callEndsAtMs ?? -Infinity) - state.ports.now())
    const wasDead =
      history?.notes.some(note => note.type === 'action' && note.action === 'retry') || undefined
    const lastError = wasDead && lastErrorOf(history!.notes, 'attempt')
    const extras = {
      addedAtMs,
      maxAttempts,
      key,
      orderKey: tasks.orderKeys[row]?.text,
      dedupKey,
      debounceKey,
      ownId,
      restarts,
      epoch,
      trace,
      journal: journal?.entries,
      inlineBytes,
      keepsLog,
      mayBeLost: (tasks.details[row]?.maxLosses ?? 0) > 0 || undefined,
      isLast: !mayRunAgain(tasks.optionsOf(row), tasks.details[row]) || undefined,
      wasDead,
      wasUnrecoverable: (lastError !== undefined && isUnrecoverable(lastError)) || undefined,
      expiresInMs: deadlineMs === Infinity ? undefined : Math.ceil(deadlineMs - state.ports.now()),
      callTimeoutMs: callTimeoutMs > 0 ? callTimeoutMs : undefined,
    }
    return encodeQueuedInput({ taskId, input, extras })
  })
  return { lines, isDurable }
}
