// Changes single tasks that do not run.

import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import { formatTaskId } from '../../base/tasks/task-id.ts'
import { decodeReference, isReference } from '../../storage/values/value-reference.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import { findEntry } from '../ledger/tasks/journal.ts'
import type { TaskChange } from '../ledger/tasks/task-changes.ts'
import type { ChangeAnswer, ChangeRequest, Changes } from '../model/control.ts'
import { Phase } from '../ready/ready-tasks.ts'
import { audit, noteAction } from '../rules/tasks/actions.ts'
import { revive } from '../rules/tasks/dead-letters.ts'
import { replaceInsteadOfRetry } from '../rules/tasks/debouncing.ts'
import { endOwnHold } from '../rules/tasks/postponing.ts'
import { cancelTask } from '../rules/tasks/endings.ts'
import { internKind, ownOptionsOf } from '../rules/tasks/kinds.ts'
import { entriesFrom, writeRewind } from '../rules/flows/rewinding.ts'
import type { AdmissionState } from '../state/queue-state.ts'
import { roomOf, Tier, whyFull } from '../state/room.ts'
import { shortenBackoffs, stepsInBackoff } from '../rules/flows/step-runs.ts'

const MAX_NAMED_STEPS = 20

/** Answers `change`, `runNow`, and a `retry` with a new input or from a chosen step. */
export function answerChange(state: AdmissionState, request: ChangeRequest): ChangeAnswer {
  const { verb, id, token, changes, by } = request
  const row = state.ledger.find(id)
  if (row === NONE) return { type: 'unfit' }
  if (state.tasks.details[row]?.changeToken === token) return { type: 'applied' }
  const refusal = refusalOf(state, row, request)
  if (refusal !== undefined) return refusal
  if (verb === 'retry') retryChanged(state, row, request)
  else {
    state.log.beginGroup()
    const kind = changes.priority === undefined ? undefined : kindWith(state, row, changes.priority)
    if (typeof kind === 'string') return { type: 'full', reason: kind }
    noteAction(state, row, { action: 'change', by, detail: describe(request) })
    if (verb === 'runNow') {
      endOwnHold(state, row)
      shortenBackoffs(state, row)
    }
    applyChanges(state, row, changes, { kind, token })
    if (verb === 'runNow') putFirstWhenDurable(state, row)
  }
  audit(state, { by, action: `task.${verb}`, subject: formatTaskId(id), detail: describe(request) })
  return { type: 'applied' }
}

/** Whether the task waits for its time or for a step's backoff, even if its order key also blocks it. */
export function isDelayed(state: AdmissionState, row: Row): boolean {
  const { tasks, ready, ports } = state
  if (tasks.details[row]?.state !== undefined || ready.isAssigned(row)) return false
  return ready.dueAtMsOf(row) > ports.now() || stepsInBackoff(state, row).length > 0
}

/** Logs the changes of a task that no worker has. `kind` has the new priority. */
export function applyChanges(
  state: AdmissionState,
  row: Row,
  { delayMs, atMs, priority, input }: Changes,
  { kind, token }: { readonly kind?: KindEntry | undefined; readonly token?: string } = {},
): void {
  const { tasks, ready, log, ports } = state
  const change: TaskChange = {
    dueAtMs: delayMs === undefined ? atMs && Math.ceil(atMs) : Math.floor(ports.now()) + delayMs,
    hasFixedStart: atMs === undefined ? undefined : true,
    kind: kind?.number,
    options: kind && ownOptionsOf(kind, { ...tasks.optionsOf(row), priority }),
    hasInput: input === undefined ? undefined : true,
    token,
  }
  // A new input must not cost a task its turn. `inputsOf` waits until the input is durable.
  const keepsTurn = ready.phaseOf(row) === Phase.ready && (change.dueAtMs ?? kind) === undefined
  if (!keepsTurn) ready.withdraw(row)
  log.write(['change', tasks.ids[row]!, change], input)
  // A worker that is cut off may still run the task.
  log.open.needsZxid = true
  if (atMs !== undefined) log.open.needsServerTime = true
  if (keepsTurn) state.unwritten.mark(row)
  else state.unwritten.hold(row)
}

function refusalOf(state: AdmissionState, row: Row, request: ChangeRequest): ChangeAnswer | undefined {
  const { verb, changes, fromStep } = request
  const details = state.tasks.details[row]
  const isDead = details?.state === 'dead'
  const fits = {
    change: state.ready.phaseOf(row) !== Phase.running,
    runNow: isDelayed(state, row),
    retry: isDead,
  }[verb]
  if (!fits) return { type: 'unfit' }
  if (state.running.mayRun(row)) return { type: 'later' }
  if (isDead && (changes.delayMs ?? changes.atMs) !== undefined)
    return { type: 'refused', reason: 'a dead letter has no time to change; retry it first' }
  if (fromStep !== undefined && findEntry(details?.journal, fromStep) === undefined)
    return { type: 'refused', reason: `it has no step '${fromStep}'; ${stepsOf(details?.journal?.entries)}` }
  return changes.input === undefined ? undefined : lackOfRoom(state, row, changes.input)
}

/** A new input may use the reserve, so that people can correct the dead letters of a full queue. */
function lackOfRoom(state: AdmissionState, row: Row, input: string): ChangeAnswer | undefined {
  const { queue } = state.tasks.kinds[row]!
  const growth = bytesOf(input) - bytesOf(state.tasks.inputOf(row))
  const reason =
    growth > Math.max(0, roomOf(state.load, queue, Tier.resume)) ? whyFull(state.load, queue) : undefined
  return reason === undefined ? undefined : { type: 'full', reason }
}

function retryChanged(state: AdmissionState, row: Row, request: ChangeRequest): void {
  const { changes, fromStep, token, by } = request
  // A new input is the latest change itself.
  if (changes.input === undefined && replaceInsteadOfRetry(state, row, by)) return
  const { journal } = state.tasks.details[row]!
  const dropped = fromStep === undefined ? [] : entriesFrom(journal!, findEntry(journal, fromStep)!)
  const children = new Set(dropped.flatMap(({ childId }) => childId ?? []))
  // The task spawns these children again.
  for (const id of children) {
    const child = state.ledger.findLive(id)
    if (child !== NONE) cancelTask(state, child, by)
  }
  revive(state, row, { by, detail: describe(request), except: children })
  // These records join the revival's open group, so the retry commits atomically.
  if (fromStep !== undefined) writeRewind(state, row, new Set(dropped.map(({ name }) => name)), fromStep)
  applyChanges(state, row, changes, { token })
}

/** Returns the kind of the task with this priority, or why there is no room for it. */
function kindWith(state: AdmissionState, row: Row, priority: number): KindEntry | string {
  const { queue, task, needs } = state.tasks.kinds[row]!.kind
  const { attempts, timeoutMs, backoff } = state.tasks.optionsOf(row)
  return internKind(state, {
    queue,
    task,
    needs,
    attempts,
    timeoutMs,
    backoff,
    priority: priority || undefined,
  })
}

/** Moves the task to the front of its key queue, so that it does not wait for the backlog. */
function putFirstWhenDurable(state: AdmissionState, row: Row): void {
  const { tasks, ready } = state
  const ticket = tasks.tickets[row]!
  const resolve = (): void => {
    if (tasks.rowOfTicket(ticket) !== row) return
    ready.passShelves(row)
    if (ready.phaseOf(row) !== Phase.ready) return
    ready.turns.putFirst(ready.tracks.get(tasks.kinds[row]!)!.kindQueue, ready.keyOf(row), row)
  }
  state.effects.whenDurable({ type: 'durable', resolve })
}

/** Says what changes, for the history of the task. It contains no input. */
function describe({ verb, changes, fromStep }: ChangeRequest): string {
  const { delayMs, atMs, priority, input } = changes
  if (verb === 'runNow') return 'run now'
  return [
    delayMs !== undefined && `delay ${delayMs} ms`,
    atMs !== undefined && `start at ${new Date(atMs).toISOString()}`,
    priority !== undefined && `priority ${priority}`,
    input !== undefined && 'new input',
    fromStep !== undefined && `from the step '${fromStep}'`,
  ]
    .filter(Boolean)
    .join(', ')
}

function stepsOf(entries: readonly JournalEntry[] = []): string {
  if (entries.length === 0) return 'its journal is empty'
  const names = entries.slice(0, MAX_NAMED_STEPS).map(({ name }) => `'${name}'`)
  return `it has ${names.join(', ')}${entries.length > MAX_NAMED_STEPS ? ' and more' : ''}`
}

function bytesOf(input: string): number {
  return isReference(input) ? decodeReference(input).bytes : Buffer.byteLength(input)
}
