import { ConclaveError } from '@conclave/core'

/** What a task waits for. Without a member, it waits for room that any other task may make. */
export interface WaitTarget {
  readonly jobId?: string | undefined
  /** The number in the id of a queued task. */
  readonly task?: number | undefined
  /** The queue must become empty. */
  readonly queue?: string | undefined
  /** The wait has a timeout, so it is no part of a deadlock. */
  readonly isLimited?: boolean | undefined
}

/** A task has waited for work that could never start, because it needs something that waiting tasks hold. */
export class TaskDeadlockError extends ConclaveError {
  override readonly name = 'TaskDeadlockError'
  constructor(reason: string) {
    super(`deadlock: ${reason}; let the task use spawn or map, which wait without a slot`, {
      code: 'TASK_DEADLOCK',
    })
  }
}

/** Announces a wait of the calling code. Returns the function that ends it, or `undefined` outside of a task. */
export type WaitHook = (target: WaitTarget, onDeadlock: (reason: string) => void) => (() => void) | undefined

/** A task module may have its own copy of this package, in another version. So the hook is global, and must stay as it is. */
const HOOK = Symbol.for('conclave.wait')
const scope = globalThis as { [HOOK]?: WaitHook }

const added = new Set<WaitHook>()

/** An application may load this package several times, and run handlers with each copy. So earlier hooks stay. */
export function addWaitHook(hook: WaitHook): void {
  if (added.has(hook)) return
  added.add(hook)
  const earlier = scope[HOOK]
  scope[HOOK] = (target, onDeadlock) => hook(target, onDeadlock) ?? earlier?.(target, onDeadlock)
}

/** Whether this thread runs tasks. Other threads need not describe their waits. */
export function isTaskThread(): boolean {
  return scope[HOOK] !== undefined
}

/** Runs `wait`. If a task calls this, its slot is lent meanwhile, and a deadlock rejects with `TaskDeadlockError`. */
export async function waitLending<Value>(
  target: WaitTarget,
  signal: AbortSignal | undefined,
  wait: (signal: AbortSignal | undefined) => Promise<Value>,
): Promise<Value> {
  const loan = beginWait(target, signal)
  if (loan === undefined) return wait(signal)
  try {
    return await wait(loan.signal)
  } catch (error) {
    throw loan.errorFor(error)
  } finally {
    loan.end()
  }
}

/** Like `waitLending`, for a stream. The slot is lent until the stream ends, because its next value may take long. */
export async function* readLending<Value, Last>(
  target: WaitTarget,
  signal: AbortSignal | undefined,
  read: (signal: AbortSignal | undefined) => AsyncGenerator<Value, Last, undefined>,
): AsyncGenerator<Value, Last, undefined> {
  const loan = beginWait(target, signal)
  try {
    return yield* read(loan?.signal ?? signal)
  } catch (error) {
    throw loan === undefined ? error : loan.errorFor(error)
  } finally {
    loan?.end()
  }
}

interface Loan {
  readonly signal: AbortSignal
  /** An aborted request throws an error of its own, which would hide the deadlock. */
  errorFor(thrown: unknown): unknown
  end(): void
}

function beginWait(target: WaitTarget, signal: AbortSignal | undefined): Loan | undefined {
  const end = scope[HOOK]?.(target, reason => controller.abort(new TaskDeadlockError(reason)))
  if (end === undefined) return undefined
  const controller = new AbortController()
  return {
    signal: signal === undefined ? controller.signal : AbortSignal.any([signal, controller.signal]),
    errorFor: thrown => controller.signal.reason ?? thrown,
    end,
  }
}
