import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import type { AddOptions } from '../../../src/queues/client/queue.ts'

export const MINUTE_MS = 60_000
/** The action `wait` takes this long. All other actions together take a few minutes, which the model ignores. */
export const HOUR_MS = 60 * MINUTE_MS

/** One thing that a user does. `target` counts through the candidates, so each action fits into any history. */
export type Action =
  /** The adds begin together. */
  | { readonly type: 'add' | 'addMany'; readonly queue: string; readonly tasks: readonly NewTask[] }
  | { readonly type: 'configure'; readonly queue: string; readonly changes: QueueChanges }
  | { readonly type: 'retryDead' | 'discardDead'; readonly queue: string }
  | { readonly type: 'cancel' | 'retry' | 'discard'; readonly target: number }
  | { readonly type: 'runNow' | 'removeTask'; readonly target: number }
  | { readonly type: 'change'; readonly target: number; readonly changes: Changes }
  /** Retries with an input whose program throws no more, and from the first lone step that has succeeded. */
  | { readonly type: 'correct'; readonly target: number }
  | { readonly type: BulkMethod; readonly queue: string; readonly filter: { readonly task?: string } }
  | { readonly type: 'empty' | 'remove'; readonly queue: string }
  | { readonly type: 'send'; readonly target: number; readonly event: string }
  /** An attempt that has begun does nothing until this action lets it run to its end. */
  | { readonly type: 'work'; readonly target: number }
  /** An attempt reaches its `timeoutMs`. */
  | { readonly type: 'timeOut'; readonly target: number }
  | { readonly type: 'wait' }
  /** Another worker replaces the worker without labels. */
  | { readonly type: 'killWorker' }
  | { readonly type: 'addGpuWorker' }

export type BulkMethod = 'cancelAll' | 'retryAll' | 'discardAll' | 'runAllNow' | 'removeAll'

/** `input` stands for the program of the task without its failures. */
export interface Changes {
  readonly delayMs?: number
  readonly priority?: number
  readonly input?: true
}

export interface NewTask {
  readonly name: string
  readonly options: AddOptions
  readonly program: Program
}

/** What a task does: its stages, one after the other. Then it returns its label and the value of each stage. */
export interface Program {
  readonly stages: readonly Stage[]
  /** How often the task throws after its stages, before it returns for the first time. */
  readonly failures: number
  /** Whether it throws an `UnrecoverableError`. */
  readonly isFatal: boolean
  /** How often the task starts afresh before it returns. */
  readonly restarts?: number
}

export interface Stage {
  /** A `pool` begins each call when the call before it has ended, like `p-limit` under `Promise.all`. */
  readonly join: 'all' | 'race' | 'pool'
  readonly calls: readonly Call[]
  /** The task catches an error of this stage, runs a step to undo it, and goes on. */
  readonly isCaught: boolean
}

export type Call =
  | { readonly kind: 'step'; readonly failures: number; readonly attempts?: number }
  | { readonly kind: 'sleep'; readonly ms: number }
  | { readonly kind: 'waitFor'; readonly event: string; readonly timeoutMs: number }
  | { readonly kind: 'spawn'; readonly queue: string | undefined; readonly task: NewTask }

/** The input of each task. The label of a child begins with the label of its parent. */
export interface Input {
  readonly label: string
  readonly program: Program
}

/** The name and the label of each `failureTask`, and what it does. */
export const REPORT = 'report'
export const REPORT_PROGRAM: Program = { stages: [], failures: 1, isFatal: true }

export function withoutFailures(program: Program): Program {
  return { ...program, failures: 0 }
}

/** The program of the next round, if the task starts afresh. */
export function nextRoundOf(program: Program): Program | undefined {
  return program.restarts ? { ...program, restarts: program.restarts - 1 } : undefined
}

/** The name of a call in the journal. */
export function nameOf(stage: number, call: number | 'undo'): string {
  return `${stage}.${call}`
}
