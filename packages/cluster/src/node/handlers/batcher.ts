import { AsyncResource } from 'node:async_hooks'
import { deferred, type Clock, type Deferred, type Timer } from '@conclave/core'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { attemptScope, currentAttempt } from '../../run/thread/current-attempt.ts'
import type { StepFunctions } from '../../base/tasks/step-functions.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import { UnrecoverableError } from '../../base/tasks/unrecoverable-error.ts'

/** What the function of `batched` gets beside the inputs. */
export interface Batch {
  /** The context of each task, in the order of the inputs. A batch has no steps. */
  readonly tasks: readonly Omit<TaskContext, keyof StepFunctions>[]
  /** Aborts when all tasks of the batch are aborted, or when another worker may get one of them. */
  readonly signal: AbortSignal
}

export interface BatchTerms {
  readonly run: (inputs: unknown[], batch: Batch) => unknown
  readonly size: number
  readonly waitMs: number
}

interface Member {
  readonly input: unknown
  readonly context: TaskContext
  readonly attempt: RunningAttempt | undefined
  readonly result: Deferred<unknown>
  /** Depends on whether the batch has begun. */
  onAbort: () => void
}

/** These aborts concern only their own task. */
const OWN_ABORTS: readonly unknown[] = ['TASK_CANCELLED', 'TASK_TIMEOUT']

/**
 * Collects the attempts of one handler into batches. Each attempt has a slot of its own, and its timeout runs. So only the slots limit
 * the batches, and no batch waits for another.
 */
export class Batcher {
  readonly #terms: BatchTerms
  readonly #clock: Clock
  /**
   * Batches run in this empty scope. A batch belongs to none of its tasks, so it must not see their traces or
   * transactions.
   */
  readonly #scope = attemptScope.run(undefined, () => new AsyncResource('ConclaveBatch'))
  readonly #waiting = new Set<Member>()
  #timer: Timer | undefined
  #dueAtMs = Infinity
  #isHurried = false

  constructor(terms: BatchTerms, clock: Clock) {
    this.#terms = terms
    this.#clock = clock
  }

  get size(): number {
    return this.#terms.size
  }

  add(input: unknown, context: TaskContext): Promise<unknown> {
    const { signal } = context
    if (signal.aborted) return Promise.reject(signal.reason as Error)
    const leave = (): void => {
      this.#waiting.delete(member)
      member.result.reject(signal.reason)
      if (this.#waiting.size === 0) this.#begin()
    }
    const attempt = currentAttempt()
    const member: Member = { input, context, attempt, result: deferred(), onAbort: leave }
    const listener = (): void => member.onAbort()
    signal.addEventListener('abort', listener)
    this.#waiting.add(member)
    if (this.#isHurried || this.#waiting.size === this.size) this.#begin()
    else this.#beginWithin(Math.min(this.#terms.waitMs, (attempt?.spec.timeoutMs ?? Infinity) / 2))
    return member.result.promise.finally(() => signal.removeEventListener('abort', listener))
  }

  /** Runs the open batch now, because no further tasks will come. */
  hurry(): void {
    this.#isHurried = true
    this.#begin()
  }

  #beginWithin(delayMs: number): void {
    const atMs = this.#clock.nowMs() + delayMs
    if (atMs >= this.#dueAtMs) return
    this.#dueAtMs = atMs
    this.#timer?.cancel()
    this.#timer = this.#clock.setTimer(delayMs, () => this.#begin())
  }

  #begin(): void {
    this.#timer?.cancel()
    this.#dueAtMs = Infinity
    const members = [...this.#waiting]
    this.#waiting.clear()
    if (members.length === 0) return
    const batch = members.flatMap(({ attempt }) => attempt ?? [])
    this.#scope.runInAsyncScope(() => attemptScope.run({ batch }, () => this.#run(members)))
  }

  #run(members: readonly Member[]): void {
    const controller = new AbortController()
    let live = members.length
    for (const member of members)
      member.onAbort = () => {
        const reason = member.context.signal.reason as { readonly abortCode?: unknown } | undefined
        if (--live === 0 || !OWN_ABORTS.includes(reason?.abortCode)) controller.abort(reason)
      }
    const batch = { tasks: members.map(withoutSteps), signal: controller.signal }
    // The function may block, so it runs outside of the attempt that has filled the batch.
    Promise.resolve()
      .then(() =>
        this.#terms.run(
          members.map(({ input }) => input),
          batch,
        ),
      )
      .then(results => settle(members, results))
      .catch((error: unknown) => members.forEach(({ result }) => result.reject(error)))
  }
}

/** Returns the context without its step functions. A task that parks would keep its batch from ending. */
function withoutSteps({ context }: Member): Batch['tasks'][number] {
  const {
    step: _step,
    spawn: _spawn,
    map: _map,
    sleep: _sleep,
    restart: _restart,
    waitFor: _waitFor,
    ...rest
  } = context
  return rest
}

/**
 * Ends the tasks of a batch with what its function has returned. Anything but a list or an error counts as no
 * result, so the function can simply return the promise of a database call.
 */
function settle(members: readonly Member[], results: unknown): void {
  if (results instanceof Error) throw results
  const list: readonly unknown[] = Array.isArray(results) ? results : members.map(() => undefined)
  // A list of the wrong length fails the tasks for good. The work is done, and another attempt would repeat
  // it.
  if (list.length !== members.length)
    throw new UnrecoverableError(
      `a batch of ${members.length} has returned a list of ${list.length}: return one result for each task, or nothing`,
    )
  for (const [at, { result }] of members.entries())
    Promise.resolve(list[at]).then(
      item => (item instanceof Error ? result.reject(item) : result.resolve(item)),
      result.reject,
    )
}
