import type { JournalEntry } from '../../../base/tasks/journal-entry.ts'
import { backoffMs } from '../../../base/tasks/retry-rules.ts'
import type { StepRequest } from '../../../base/tasks/step-request.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import { findEntry } from '../../ledger/tasks/journal.ts'
import type { EndingState, LedgerState } from '../../state/queue-state.ts'
import { noteFailedStep } from '../tasks/attempt-notes.ts'
import { shorten } from '../tasks/endings.ts'
import { settleEntry, writeFailedStep } from '../journals/journal-news.ts'

type RunRequest = Extract<StepRequest, { readonly kind: 'step' }>

/** Whether the request reports a new run of an open step, and is no repeated message. */
export function isLaterRun(request: StepRequest, entry: JournalEntry): boolean {
  if (request.kind !== 'step' || entry.kind !== 'step' || entry.end !== undefined) return false
  return (request.attempts ?? Infinity) > entry.attempts!
}

/** Records how a run of a step has ended. A step with attempts left stays open, and its entry counts them. */
export function recordRun(state: EndingState, row: Row, request: RunRequest): void {
  const { log, ports, tasks } = state
  const { name, after, status, value, runMs, attempts, retry } = request
  const id = tasks.ids[row]!
  const nowMs = Math.floor(ports.now())
  const open = findEntry(tasks.details[row]?.journal, name)
  const startedAtMs = open?.startedAtMs ?? nowMs - runMs
  const entry: JournalEntry = { name, kind: 'step', after: open?.after ?? after, startedAtMs, attempts }
  if (status === 'failed') noteFailedStep(state, row, request, value)
  if (retry !== undefined) {
    const waitMs = Math.ceil(backoffMs(retry.backoff, attempts!, ports.random()))
    const dueAtMs = waitMs === 0 ? undefined : nowMs + waitMs
    return writeFailedStep(state, row, 'put', { ...entry, dueAtMs, error: shorten(value) })
  }
  const type = open === undefined ? 'begin' : 'put'
  if (status === 'failed') writeFailedStep(state, row, type, entry)
  else log.write([type, id, entry])
  settleEntry(state, row, entry, [status, value])
}

/** Returns the steps of a task that wait for their next run. */
export function stepsInBackoff({ tasks, ports }: LedgerState, row: Row): JournalEntry[] {
  const entries = tasks.details[row]?.journal?.entries ?? []
  return entries.filter(({ kind, end, dueAtMs = 0 }) => kind === 'step' && !end && dueAtMs > ports.now())
}

/** Lets these steps run again after `delayMs` at the latest. The caller must place the task again. */
export function shortenBackoffs(state: EndingState, row: Row, delayMs = 0): void {
  const latestMs = Math.floor(state.ports.now()) + delayMs
  for (const entry of stepsInBackoff(state, row)) {
    const dueAtMs = delayMs === 0 ? undefined : Math.min(entry.dueAtMs!, latestMs)
    writeFailedStep(state, row, 'put', { ...entry, dueAtMs })
  }
}
