import type { QueueSettings } from '../../../src/queues/model/queue-settings.ts'
import type { QueuedTaskState } from '../../../src/queues/model/views.ts'
import { HOUR_MS, nameOf, type Call, type NewTask } from './actions.ts'

// The tasks and queues of the model, and what follows from one task alone.

export const DEFAULTS = { isPaused: false, retentionMs: HOUR_MS, deadLetterMs: 14 * 24 * HOUR_MS }

/** An error is known by its name. */
export type End = { readonly value: unknown; readonly error?: never } | { readonly error: string }

/** A step, a child, a sleep or a wait for an event, in the journal of a task. */
export interface Entry {
  readonly name: string
  readonly stage: number
  readonly call: Call
  readonly dueAtMs: number
  child?: Task
  /** The task has seen another call win their race. */
  hasLost?: boolean
  end?: (End & { readonly order: number }) | undefined
}

export interface Task extends NewTask {
  readonly label: string
  readonly queue: Queue
  readonly parent: Task | undefined
  readonly addedAtMs: number
  /** `waiting` includes `delayed`. A task is `gone` when nothing is known about it any more. */
  state: Exclude<QueuedTaskState, 'delayed'> | 'replaced' | 'gone'
  /** When a waiting task may begin, or an ended task is forgotten. */
  dueAtMs: number
  /** From this time on, no attempt begins. */
  expiresAtMs: number
  /** The number of attempts that have ended. */
  attempts: number
  hasBegun: boolean
  /** How many deaths of its workers `maxLosses` has excused. */
  losses: number
  /** The label of the worker of its last attempt. */
  worker?: string | undefined
  holdsDedupKey: boolean
  /** The removal of its queue frees the id of an outcome. */
  ownId: string | undefined
  /** The keys that have had a turn since the task has been a contender, and since the last turn of its own key. */
  overtakenBy: (string | undefined)[]
  end?: End | undefined
  /** When, and as which of all ends, the task has ended. */
  ended?: { readonly atMs: number; readonly order: number }
  /** The state of a task that was gone at its end. A caller that waits still learns of it. */
  lastState?: string | undefined
  replacedBy?: Task
  /** Only for a `failureTask`. */
  reports?: { readonly task: Task; readonly error: string }
  /** The first later task with the debounce key of this dead letter that has succeeded. */
  outdatedBy?: Task | undefined
  journal: Entry[]
  /** The names of the errors of its attempts, and what people have done to it. */
  readonly history: string[]
  /** The stage at which the last attempt has ended. */
  stage: number
  /** The order of the last end after which the task has begun another call. */
  passed: number
  /** Events that no wait has taken yet. Their values rise. */
  readonly events: { readonly event: string; readonly value: number }[]
  /** How often each step has run, and with the name `end`, how often the task has got past its stages. */
  readonly runs: Record<string, number>
}

export interface Queue {
  readonly name: string
  settings: Partial<QueueSettings> & typeof DEFAULTS
  /** In the order of their adds. A retry counts as an add. */
  tasks: Task[]
  /** A leader may have forgotten a start that is not `isCertain`. */
  readonly starts: { readonly key: string | undefined; readonly atMs: number; isCertain: boolean }[]
  readonly totals: Record<'added' | 'succeeded' | 'failed' | 'cancelled' | 'retried', number> & {
    expired?: number
  }
}

export function isLive({ state }: Task): boolean {
  return state === 'waiting' || state === 'running' || state === 'parked'
}

/** Whether the task is a dead letter, or has an outcome. */
export function hasEnded(task: Task): boolean {
  return !isLive(task) && task.state !== 'replaced' && task.state !== 'gone'
}

/** With `before`, the settings have just changed. The outcomes of a removed queue keep their time until their period does. */
export function expiryOf(
  { state, options, queue, ended, dueAtMs }: Task,
  before?: Queue['settings'],
): number {
  const name = state === 'dead' ? 'deadLetterMs' : 'retentionMs'
  if (before?.[name] === queue.settings[name]) return dueAtMs
  return (
    ended!.atMs +
    (state === 'failed' && options.deadLetterMs === 0 ? 0 : (options[name] ?? queue.settings[name]))
  )
}

/** A replaced task stands for the task that has replaced it. */
export function successorOf(task: Task): Task {
  return task.replacedBy === undefined ? task : successorOf(task.replacedBy)
}

export function isWithin(task: Task | undefined, ancestor: Task): boolean {
  return task !== undefined && (task === ancestor || isWithin(task.parent, ancestor))
}

export function keyOf(task: Task): string | undefined {
  const { key, orderKey, debounceKey } = task.options
  const { keyConcurrency, keyRateLimit } = task.queue.settings
  const isLimited = debounceKey !== undefined && (keyConcurrency ?? keyRateLimit) !== undefined
  return key ?? orderKey ?? (isLimited ? `debounced ${debounceKey}` : undefined)
}

export function isBehind(task: Task): boolean {
  return (['orderKey', 'debounceKey'] as const).some(name => {
    const key = task.options[name]
    return (
      key !== undefined && task.queue.tasks.find(each => isLive(each) && each.options[name] === key) !== task
    )
  })
}

/** Whether nothing has delayed the task, so that it stands where it was added. */
export function isInPlace({ options, history, hasBegun, events }: Task): boolean {
  return (
    !hasBegun && history.length + events.length === 0 && (options.delayMs ?? options.orderKey) === undefined
  )
}

/** What `Promise.all` or `Promise.race` makes of the ends so far. */
export function endOfStage({ program, stage, journal }: Task): Entry['end'] {
  const { join, calls } = program.stages[stage]!
  const ends = calls.map((_, index) => journal.find(({ name }) => name === nameOf(stage, index))?.end)
  const inOrder = ends.filter(end => end !== undefined).sort((a, b) => a.order - b.order)
  const first = inOrder.find(({ error }) => join === 'race' || error !== undefined)
  if (first !== undefined || inOrder.length < calls.length) return first
  return { value: ends.map(end => end!.error ?? end!.value), order: inOrder.at(-1)!.order }
}

/** The failures that the task has not gone on from, and the sleeps that have lost a race against one of them. */
export function causesOf({ journal, passed, stage }: Task): Entry[] {
  return journal.filter(
    entry =>
      (entry.end?.error !== undefined && entry.end.order > passed) ||
      (entry.stage === stage &&
        entry.hasLost &&
        entry.call.kind === 'sleep' &&
        !journal.some(({ name }) => name === nameOf(stage, 'undo'))),
  )
}

/** Whether the next attempt repeats this call if it has failed. Otherwise only `retry()` does. */
export function isRepeated(call: Call): boolean {
  return call.kind === 'step' && call.attempts === undefined
}

export function count({ runs }: Task, name: string): number {
  return (runs[name] = (runs[name] ?? 0) + 1)
}
