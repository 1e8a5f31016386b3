// What a flow asks of the leader. `steps.ts` records its steps, sleeps, waits and children, and parks it.
// `step-runs.ts` counts the attempts of one step, and `rewinding.ts` lets a flow start again. `renames.ts`
// and `stalled-children.ts` free the flows whose children no node can run.

import {
  BYTES_LIMIT,
  ENTRIES_LIMIT,
  isReadyStep,
  MAX_JOURNAL_BYTES,
  MAX_JOURNAL_ENTRIES,
  storedBytes,
  type JournalEntry,
} from '../../../base/tasks/journal-entry.ts'
import { subjectOf, type StepRequest, type StepRequests } from '../../../base/tasks/step-request.ts'
import { ABORT_GRACE_MS } from '../../../base/tasks/task-abort.ts'
import type { TaskError } from '../../../base/tasks/task-error.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { entryBytes, findEntry, RESUME } from '../../ledger/tasks/journal.ts'
import { recordedBytes } from '../../ledger/tasks/unread-events.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { addTask } from '../tasks/admission.ts'
import { noteFailedStep } from '../tasks/attempt-notes.ts'
import { followJob } from '../journals/child-jobs.ts'
import { failTask, requeue } from '../tasks/endings.ts'
import { holderAmong, passEventOn } from '../journals/events.ts'
import { settleEntry, wake } from '../journals/journal-news.ts'
import { internKind } from '../tasks/kinds.ts'
import { liveChildrenOf } from '../../state/live-children.ts'
import { noteRenames } from './renames.ts'
import { restartTask } from './rewinding.ts'
import { isLaterRun, recordRun } from './step-runs.ts'

/**
 * The delay after an attempt that found its queue full. `FlowGate.urge` can start a task without room, and
 * that task would otherwise fail and restart in a tight loop.
 */
const POSTPONE_MS = 100

type ChildRequest = Extract<StepRequest, { readonly kind: 'child' }>

/** Records the entries that a running attempt has begun. From now on, it gets each change of its journal. */
export function recordSteps(
  state: AdmissionState,
  row: Row,
  { seen, requests }: StepRequests,
  workerId: string,
): void {
  if (isAhead(state, row, seen)) return giveUp(state, row, workerId)
  state.running.listeners.set(state.tasks.tickets[row]!, { workerId, told: seen })
  if (recordAll(state, row, requests, '')) wake(state, row, new Set(requests.map(({ name }) => name)))
}

/** Parks a flow that has nothing to do but wait. It runs again when a further entry of its journal ends. */
export function parkTask(
  state: AdmissionState,
  row: Row,
  { seen, requests, backoffs, renamed, restart }: StepRequests,
  workerId: string,
): void {
  if (restart !== undefined) return restartTask(state, row, restart, workerId)
  if (isAhead(state, row, seen)) return giveUp(state, row, workerId)
  if (!recordAll(state, row, requests, workerId)) return
  const journal = state.tasks.details[row]?.journal
  state.log.beginGroup()
  if (journal === undefined || seen >= journal.entries.length) {
    if (state.running.isInherited(row)) return giveUp(state, row, workerId)
    const error = {
      name: 'JournalMismatchError',
      code: 'JOURNAL_MISMATCH',
      message: 'the task waits for nothing that its journal knows',
    }
    return failTask(state, row, { error: JSON.stringify(error), workerId, cause: 'final' })
  }
  noteRenames(state, row, renamed)
  state.running.release(row, workerId)
  const mayRun =
    backoffs && journal.entries.some(entry => isReadyStep(entry) && backoffs.includes(entry.name))
  state.log.write(['park', state.tasks.ids[row]!, mayRun === true ? RESUME : seen])
  state.unwritten.hold(row)
}

/** Whether the attempt began before a restore, and has seen results that the restored journal lacks. */
function isAhead(state: AdmissionState, row: Row, seen: number): boolean {
  return seen > (state.tasks.details[row]?.journal?.ends ?? 0) && state.running.isInherited(row)
}

/** Drops such an attempt. The next attempt replays the restored journal. */
function giveUp(state: AdmissionState, row: Row, workerId: string): void {
  const error = {
    name: 'TaskAbortedError',
    code: 'TASK_ABORTED',
    message: 'the servers have lost steps of the attempt',
  }
  state.log.beginGroup()
  failTask(state, row, { error: JSON.stringify(error), workerId, cause: 'lostInDoubt' })
}

/** Returns `false` if the attempt is over, because its journal or a queue cannot take an entry. */
function recordAll(
  state: AdmissionState,
  row: Row,
  requests: readonly StepRequest[],
  workerId: string,
): boolean {
  let full: QueueEntry | undefined
  for (const request of requests) {
    const known = findEntry(state.tasks.details[row]?.journal, request.name)
    state.log.beginGroup()
    if (known !== undefined && !isLaterRun(request, known)) {
      repeat(state, row, request, known)
      continue
    }
    const error = limitOf(state, row, request)
    if (error !== undefined) {
      if (request.kind === 'step' && request.retry !== undefined)
        noteFailedStep(state, row, request, request.value)
      failTask(state, row, { error: JSON.stringify(error), workerId, cause: 'final' })
      return false
    }
    // After one refusal, later children must wait too, to keep their order. A step has already run, so try to
    // record it.
    if (full !== undefined && request.kind !== 'step') continue
    const refusing = state.flows.refuses(row, request)
    full ??= refusing
    if (refusing !== undefined) continue
    record(state, row, request)
    state.unwritten.mark(row)
  }
  if (full !== undefined) postpone(state, row, full, workerId)
  return full === undefined
}

/** Ends an attempt without counting it. The task then waits for room, and repeats what was not recorded. */
function postpone(state: AdmissionState, row: Row, full: QueueEntry, workerId: string): void {
  const { attempts = 0, doubts } = state.tasks.details[row] ?? {}
  const isRunning = workerId === ''
  const dueAtMs = Math.floor(state.ports.now()) + (isRunning ? 2 * ABORT_GRACE_MS : POSTPONE_MS)
  const message = `the task waits for room in the queue '${full.name}'`
  const error: TaskError = { name: 'QueueFullError', code: 'QUEUE_FULL', message }
  state.log.beginGroup()
  if (isRunning) state.log.open.effects.push({ type: 'durable', resolve: state.ready.occupy(row) })
  requeue(state, row, { attempts, dueAtMs, doubts, dropped: [] }, { error: JSON.stringify(error), workerId })
}

function limitOf(state: AdmissionState, row: Row, request: StepRequest): TaskError | undefined {
  const journal = state.tasks.details[row]?.journal
  const { entries = [] } = journal ?? {}
  const bytes = journal === undefined ? 0 : recordedBytes(journal)
  const refusal = (name: string, code: string, reason: string): TaskError => ({
    name,
    code,
    message: `'${request.name}' cannot be recorded: ${reason}`,
  })
  if (entries.length >= MAX_JOURNAL_ENTRIES && findEntry(journal, request.name) === undefined)
    return refusal('JournalLimitError', 'JOURNAL_LIMIT', ENTRIES_LIMIT)
  const valueBytes = request.kind === 'step' ? storedBytes(request.value) : 0
  if (
    bytes + entryBytes({ name: request.name, subject: subjectOf(request) }) + valueBytes >
    MAX_JOURNAL_BYTES
  )
    return refusal('JournalLimitError', 'JOURNAL_LIMIT', BYTES_LIMIT)
  return undefined
}

/** The journal has this entry already. An open wait may still take the event of a wait that has lost a race. */
function repeat(state: AdmissionState, row: Row, request: StepRequest, entry: JournalEntry): void {
  if (request.kind !== 'event' || entry.end !== undefined) return
  const holder = holderAmong(state.tasks.details[row]?.journal, request.losers)
  if (holder !== undefined) passEventOn(state, row, holder, entry.name)
}

function record(state: AdmissionState, row: Row, request: StepRequest): void {
  const { name, kind, after } = request
  const startedAtMs = Math.floor(state.ports.now())
  const begin = (rest: Partial<JournalEntry>, type: 'begin' | 'put' = 'begin'): JournalEntry => {
    const entry = { name, kind, subject: subjectOf(request), after, startedAtMs, ...rest }
    state.log.write([type, state.tasks.ids[row]!, entry])
    return entry
  }
  switch (request.kind) {
    case 'step':
      return recordRun(state, row, request)
    case 'sleep':
      return void begin({ dueAtMs: Math.ceil(state.ports.now() + request.forMs) })
    case 'event': {
      const journal = state.tasks.details[row]?.journal
      const wait = { dueAtMs: startedAtMs + Math.ceil(request.timeoutMs), isAhead: request.isAhead }
      const holder = holderAmong(journal, request.losers)
      if (holder === undefined) return void begin(wait)
      // A `begin` record would take an unread event before the holder's older event. A `put` avoids that.
      const hasUnread = journal!.early.some(([event]) => event === request.event)
      begin(wait, hasUnread ? 'put' : 'begin')
      return passEventOn(state, row, holder, name)
    }
    case 'job':
      if ('error' in request) return settleEntry(state, row, begin({}), ['failed', request.error])
      return followJob(state, row, begin({ jobId: request.jobId, allowFailures: request.allowFailures }))
    case 'child': {
      const child = cycleOf(state, row, request) ?? internKind(state, request.child)
      if (typeof child === 'string')
        return settleEntry(state, row, begin({}), [
          'failed',
          JSON.stringify({ name: 'UsageError', message: child }),
        ])
      const { input, placing } = request
      const id = (0 - state.ledger.nextTicket) as TaskId
      addTask(state, {
        id,
        kind: child,
        options: request.child,
        input,
        placing,
        atMs: state.ports.now(),
        parentId: state.tasks.ids[row],
      })
      state.flows.onChild(state.tasks.rowOf(id))
      return void begin({ childId: id })
    }
  }
}

/** Returns a reason if the child would wait for its parent: its key belongs to an ancestor, or to a task that waits for one. */
function cycleOf(state: AdmissionState, parent: Row, { child, placing }: ChildRequest): string | undefined {
  const { order } = state.ready
  const queue = state.ledger.catalogue.queues.get(child.queue)
  const first =
    queue === undefined || placing?.orderKey === undefined ? NONE : order.firstOf(queue, placing.orderKey)
  const awaited = new Set(first === NONE ? [] : [first])
  for (const row of awaited) {
    if (row === parent)
      return 'the orderKey of the child belongs to a task that waits for the child, so neither could ever end'
    for (const each of liveChildrenOf(state, row)) awaited.add(order.blockerOf(order.firstBefore(each)))
  }
  return undefined
}
