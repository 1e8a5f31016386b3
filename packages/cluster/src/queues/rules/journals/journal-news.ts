// Changes that reach the journal of a flow from outside: the end of a child or a sleep (here), of a job
// (`child-jobs.ts`), or an event (`events.ts`). Each ends an entry and calls `wake`. `repeats.ts` drops the
// entries that a retry repeats. These rules end no task, so the rules of tasks can call them.

import {
  BYTES_LIMIT,
  inlineBytesOf,
  isReadyStep,
  MAX_JOURNAL_BYTES,
  storedBytes,
  type JournalEntry,
} from '../../../base/tasks/journal-entry.ts'
import type { TaskEnd } from '../../../base/tasks/outcome.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { recordedBytes } from '../../ledger/tasks/unread-events.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { AdmissionState, WaitState } from '../../state/queue-state.ts'

/** Ends an entry of a task's journal. The entry fails if its value is too large for the journal. */
export function settleEntry(
  state: WaitState,
  row: Row,
  entry: JournalEntry,
  [status, value]: [TaskEnd, string],
): void {
  const id = state.tasks.ids[row]!
  const bytes = recordedBytes(state.tasks.details[row]!.journal!)
  // Each entry has reserved the room for a short value.
  if (value.length < 32 || bytes + storedBytes(value) <= MAX_JOURNAL_BYTES)
    state.log.write(['settle', id, entry.name, status], value)
  else {
    const message = `the ${status === 'failed' ? 'error' : 'value'} cannot be recorded: ${BYTES_LIMIT}`
    state.log.write(
      ['settle', id, entry.name, 'failed'],
      JSON.stringify({ name: 'JournalLimitError', message, code: 'JOURNAL_LIMIT' }),
    )
  }
}

/** How large the result of a child may be in the journal of its parent. All open entries share the room. */
export function inlineBytesForChild(state: AdmissionState, row: Row, parentId: TaskId): number | undefined {
  const parent = state.ledger.find(parentId)
  const journal = state.tasks.details[parent]?.journal
  if (journal === undefined) return undefined
  const inJournal = inlineBytesOf(recordedBytes(journal), journal.entries.length - journal.ends)
  return Math.min(inJournal, state.flows.resultBytesOf(row, parent))
}

/** Gives the outcome of a child to its parent, in the same commit. So the parent does not depend on retention. */
export function tellParent(state: WaitState, row: Row, outcome: [TaskEnd, string]): void {
  const parentId = state.tasks.details[row]?.parentId
  const parent = parentId === undefined ? NONE : state.ledger.find(parentId)
  if (parent === NONE) return
  const childId = state.tasks.ids[row]
  const entry = state.tasks.details[parent]!.journal!.entries.find(each => each.childId === childId)
  if (entry === undefined || entry.end !== undefined) return
  settleEntry(state, parent, entry, outcome)
  wake(state, parent)
}

/**
 * Call this after a change of the journal. A parked task may then go on. A running attempt gets the entries
 * that have ended, the steps that may run again, and the entries named in `begun`.
 */
export function wake(state: WaitState, row: Row, begun: ReadonlySet<string> = new Set()): void {
  const { ready, tasks } = state
  const phase = ready.phaseOf(row)
  if (phase === Phase.parked || phase === Phase.unwritten) return state.unwritten.hold(row)
  if (state.log.open.lines.length > 0) state.unwritten.mark(row)
  if (!ready.isAssigned(row)) return
  ready.watchJournal(row)
  const ticket = tasks.tickets[row]!
  const listener = state.running.listeners.get(ticket)
  const journal = tasks.details[row]?.journal
  if (listener === undefined || journal === undefined) return
  const news = journal.entries.filter(
    entry => begun.has(entry.name) || (entry.end?.order ?? -1) >= listener.told || isReadyStep(entry),
  )
  listener.told = journal.ends
  if (news.length === 0) return
  const { workerId } = listener
  state.effects.whenDurable({
    type: 'news',
    workerId,
    backlogId: tasks.kinds[row]!.id,
    ticket,
    entries: JSON.stringify(news),
  })
}

/** Ends the sleeps, the backoffs and the waits for events whose time has come. Returns whether there were any. */
export function settleDue(state: WaitState, row: Row, nowMs: number): boolean {
  const journal = state.tasks.details[row]!.journal!
  const due = journal.entries.filter(({ end, dueAtMs = Infinity }) => end === undefined && dueAtMs <= nowMs)
  for (const entry of due.sort((a, b) => a.dueAtMs! - b.dueAtMs!)) {
    if (entry.kind === 'step') {
      writeFailedStep(state, row, 'put', { ...entry, dueAtMs: undefined })
      continue
    }
    // A journal that is nearly full has no room for a long name in the message.
    const event =
      recordedBytes(journal) < MAX_JOURNAL_BYTES / 2 ? `the event '${entry.subject}'` : 'the event'
    const message = `${event} did not arrive within ${entry.dueAtMs! - entry.startedAtMs} ms`
    const [status, value] =
      entry.kind === 'sleep'
        ? (['succeeded', 'null'] as const)
        : (['failed', JSON.stringify({ name: 'EventTimeoutError', message, code: 'EVENT_TIMEOUT' })] as const)
    state.log.write(['settle', state.tasks.ids[row]!, entry.name, status], value)
  }
  if (due.length > 0) wake(state, row)
  return due.length > 0
}

/** Logs the entry of a step that has not succeeded. The flow has achieved nothing by that, so it keeps its deadline. */
export function writeFailedStep(
  { log, tasks }: WaitState,
  row: Row,
  type: 'begin' | 'put',
  entry: JournalEntry,
): void {
  const record = [type, tasks.ids[row]!, entry] as const
  log.write(tasks.deadlineOf(row) === Infinity ? record : [...record, true])
}
