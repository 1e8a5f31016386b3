import { types } from 'node:util'
import type { TypedEmitter } from '@conclave/core'
import { INTERRUPTED } from '../../run/interruptions.ts'
import type { ThreadOutcome } from '../../run/run-events.ts'
import type { AttemptObserver } from '../../run/thread/attempt-host.ts'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { runIsolated } from '../../run/thread/current-attempt.ts'
import type { AttemptEvent, QueueWorkerEvents } from '../../base/tasks/queue-worker.ts'
import { postponementOf } from '../../base/tasks/retry-later.ts'
import { reviveError } from '../../base/tasks/step-errors.ts'
import { TaskTimeoutError, type AbortReason } from '../../base/tasks/task-abort.ts'
import { describeThrown, type TaskError } from '../../base/tasks/task-error.ts'
import type { HandlerContext } from '../../base/tasks/task.ts'

/** Turns what happens to attempts into the events of their worker. Listeners run in their attempt's async context. */
export class AttemptEvents implements AttemptObserver {
  readonly #events: TypedEmitter<QueueWorkerEvents>

  constructor(events: TypedEmitter<QueueWorkerEvents>) {
    this.#events = events
  }

  onCalled(attempt: RunningAttempt): void {
    this.#events.emit('started', eventOf(attempt))
  }

  onAborted(attempt: RunningAttempt, reason: AbortReason): void {
    runInContextOf(attempt, () => this.#emitAbort(attempt, reason))
  }

  onEnded(attempt: RunningAttempt, outcome: ThreadOutcome): void {
    runInContextOf(attempt, () => this.#emitEnd(attempt, outcome))
  }

  #emitAbort(attempt: RunningAttempt, reason: AbortReason): void {
    if (reason === 'timeout') this.#fail(attempt, new TaskTimeoutError(attempt.spec.timeoutMs))
    else if (attempt.failsByAbort) this.#fail(attempt, reviveError(JSON.parse(INTERRUPTED.json) as TaskError))
    else this.#events.emit('interrupted', { ...eventOf(attempt), reason: 'aborted' })
  }

  #emitEnd(attempt: RunningAttempt, { end, json, runMs }: ThreadOutcome): void {
    const { isAborted, settledWith, spec } = attempt
    if (isAborted || (end === 'returned' && !attempt.isCalled)) return
    // A handler that blocks the thread ends before its abort arrives.
    if (runMs > spec.timeoutMs) return this.#emitAbort(attempt, 'timeout')
    if (end === 'succeeded') {
      // Fields behind a spread would give each event a hidden class of its own, in the old generation of the heap.
      const { input, context, toJSON } = eventOf(attempt)
      const event = { input, context, toJSON, result: settledWith, runMs }
      return this.#events.emit(end, event)
    }
    if (end === 'returned')
      return this.#events.emit('interrupted', { ...eventOf(attempt), reason: 'aborted' })
    if (end === 'parked') return this.#events.emit('interrupted', { ...eventOf(attempt), reason: end })
    if (postponementOf({ end, json }) !== undefined)
      return this.#events.emit('interrupted', { ...eventOf(attempt), reason: 'postponed' })
    const error = types.isNativeError(settledWith) ? settledWith : reviveError(JSON.parse(json) as TaskError)
    this.#fail(attempt, error, end === 'unrecoverable')
  }

  #fail(attempt: RunningAttempt, error: Error, isUnrecoverable = false): void {
    const event = eventOf(attempt)
    const isFinal = isUnrecoverable || attempt.isLast
    this.#events.emit('failed', { ...event, error, isFinal, runMs: attempt.runMs })
  }
}

/** An attempt that ends before its handler was called has no context yet. */
function runInContextOf({ asyncContext }: RunningAttempt, emit: () => void): void {
  if (asyncContext === undefined) runIsolated(undefined, emit)
  else asyncContext.runInAsyncScope(emit)
}

function eventOf({ calledWith, context }: RunningAttempt): AttemptEvent & { readonly toJSON: () => unknown } {
  return { input: calledWith, context: context as HandlerContext, toJSON: eventToJson }
}

/** JSON would drop the message of an error, and throw for its cycles, or for a big integer in a rich value. */
function eventToJson(this: { readonly error?: unknown }): unknown {
  const error = types.isNativeError(this.error) ? describeThrown(this.error) : this.error
  return JSON.parse(
    JSON.stringify({ ...this, error, toJSON: undefined }, (_name, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    ),
  )
}
