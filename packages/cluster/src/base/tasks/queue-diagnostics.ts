import { channel } from 'node:diagnostics_channel'
import type { Ending } from './outcome.ts'

/** A subscriber may set the fields that are not read-only, before it returns. @internal */
export interface QueueDiagnostics {
  /** One call of `add` or `addMany`, or a durable call. */
  'conclave:queue:add': {
    readonly queue: string
    /** Absent for `addMany`. */
    readonly task: string | undefined
    /** The W3C `traceparent` that the tasks keep. Further parts may follow, each behind a semicolon. */
    trace?: string | undefined
    /** Gets the ids of the added tasks. */
    onAdded?: (taskIds: readonly string[]) => void
    onFailed?: (error: unknown) => void
  }
  /** A task asks for a child. Each replay of the task asks again. */
  'conclave:queue:spawn': { trace?: string | undefined }
  /** An attempt begins, in its thread. */
  'conclave:queue:attempt': {
    readonly queue: string
    readonly task: string
    readonly taskId: string
    readonly attempt: number
    readonly workerId: string
    readonly trace: string | undefined
    /** Calls the task's function. */
    around?: <T>(call: () => T) => T
    /** Calls the function of a batch. Only the first attempt of the batch is asked. */
    aroundBatch?: <T>(attempts: readonly object[], call: () => Promise<T>) => Promise<T>
    onEnded?: (ending: Ending) => void
  }
}

export type AddDiagnostics = QueueDiagnostics['conclave:queue:add']
export type AttemptDiagnostics = QueueDiagnostics['conclave:queue:attempt']

const ADD = channel('conclave:queue:add' satisfies keyof QueueDiagnostics)
const SPAWN = channel('conclave:queue:spawn' satisfies keyof QueueDiagnostics)
const ATTEMPT = channel('conclave:queue:attempt' satisfies keyof QueueDiagnostics)

/** Runs an add, and gives it the trace for its tasks. Without subscribers, it only calls `add`. */
export function diagnoseAdd<Added>(
  subject: Pick<AddDiagnostics, 'queue' | 'task'>,
  add: (trace: string | undefined) => Promise<Added>,
  idsOf: (added: Added) => readonly string[],
): Promise<Added> {
  if (!ADD.hasSubscribers) return add(undefined)
  const message: AddDiagnostics = { ...subject }
  ADD.publish(message)
  const adding = add(message.trace)
  adding.then(
    added => message.onAdded?.(idsOf(added)),
    (error: unknown) => message.onFailed?.(error),
  )
  return adding
}

/** Returns the trace that a child of the running task keeps. */
export function traceOfSpawn(): string | undefined {
  const message: QueueDiagnostics['conclave:queue:spawn'] = {}
  SPAWN.publish(message)
  return message.trace
}

/** `describe` is called only if there are subscribers. */
export function diagnoseAttempt(describe: () => AttemptDiagnostics): AttemptDiagnostics | undefined {
  if (!ATTEMPT.hasSubscribers) return undefined
  const message = describe()
  ATTEMPT.publish(message)
  return message
}
