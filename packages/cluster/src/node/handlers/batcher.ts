import { AsyncResource } from 'node:async_hooks'
import { deferred, type Clock, type Deferred, type Timer } from '@conclave/core'
import { attemptScope, currentAttempt } from '../../run/thread/current-attempt.ts'
import type { StepFunctions } from '../../tasks/step-functions.ts'
import type { TaskContext } from '../../tasks/task.ts'
import { UnrecoverableError } from '../../tasks/unrecoverable-error.ts'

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
  readonly result: Deferred<unknown>
  readonly addedAtMs: number
  /** Half of the task's timeout is over then. */
  readonly latestAtMs: number
  /** Depends on whether the batch has begun. */
  onAbort: () => void
}

/** A batch that ignores its signal gives up its place after this long, as a handler does. */
const ABORT_GRACE_MS = 1_000
/** These aborts concern only their own task. */
const OWN_ABORTS: readonly unknown[] = ['TASK_CANCELLED', 'TASK_TIMEOUT']

/** Collects the attempts of one handler into batches. To the leader, each attempt is a task in a slot of its own. */
export class Batcher {
  readonly #terms: BatchTerms
  readonly #clock: Clock
  readonly #concurrency: () => number
  /** A batch belongs to none of its tasks, so it must not see their traces or transactions. */
  readonly #scope = attemptScope.run(undefined, () => new AsyncResource('ConclaveBatch'))
  readonly #waiting = new Set<Member>()
  #running = 0
  /** When a place became free after all were taken. The tasks that follow the ended batch need time to arrive. */
  #freedAtMs = -Infinity
  #timer: Timer | undefined
  #wakeAtMs = Infinity
  #isHurried = false

  constructor(terms: BatchTerms, clock: Clock, concurrency: () => number) {
    this.#terms = terms
    this.#clock = clock
    this.#concurrency = concurrency
  }

  get size(): number {
    return this.#terms.size
  }

  add(input: unknown, context: TaskContext): Promise<unknown> {
    const { signal } = context
    if (signal.aborted) return Promise.reject(signal.reason as Error)
    const addedAtMs = this.#clock.nowMs()
    const latestAtMs = addedAtMs + (currentAttempt()?.spec.timeoutMs ?? Infinity) / 2
    const onAbort = (): void => {
      this.#waiting.delete(member)
      member.result.reject(signal.reason)
      this.review()
    }
    const member: Member = { input, context, result: deferred(), addedAtMs, latestAtMs, onAbort }
    const listener = (): void => member.onAbort()
    signal.addEventListener('abort', listener)
    this.#waiting.add(member)
    if (this.#waiting.size === 1 || this.#waiting.size >= this.size || latestAtMs < this.#wakeAtMs)
      this.review()
    return member.result.promise.finally(() => signal.removeEventListener('abort', listener))
  }

  /** No further tasks will come, so no batch waits for them. */
  hurry(): void {
    this.#isHurried = true
    this.review()
  }

  /** Begins the batches that are full or due. Call it when the concurrency has changed. */
  review(): void {
    this.#timer?.cancel()
    this.#wakeAtMs = -Infinity
    while (this.#waiting.size > 0 && this.#running < this.#concurrency()) {
      const delayMs = this.#dueAtMs() - this.#clock.nowMs()
      if (delayMs > 0) {
        this.#wakeAtMs = this.#clock.nowMs() + delayMs
        this.#timer = this.#clock.setTimer(delayMs, () => this.review())
        return
      }
      const members: Member[] = []
      for (const member of this.#waiting) {
        this.#waiting.delete(member)
        if (members.push(member) === this.size) break
      }
      this.#scope.runInAsyncScope(() => void this.#run(members))
    }
  }

  #dueAtMs(): number {
    if (this.#isHurried || this.#waiting.size >= this.size) return -Infinity
    const members = [...this.#waiting]
    const sinceMs = Math.max(members[0]!.addedAtMs, this.#freedAtMs)
    return Math.min(sinceMs + this.#terms.waitMs, ...members.map(({ latestAtMs }) => latestAtMs))
  }

  async #run(members: readonly Member[]): Promise<void> {
    const controller = new AbortController()
    const over = deferred<void>()
    let grace: Timer | undefined
    let live = members.length
    for (const member of members)
      member.onAbort = () => {
        const reason = member.context.signal.reason as { readonly abortCode?: unknown } | undefined
        if (--live === 0 || !OWN_ABORTS.includes(reason?.abortCode)) controller.abort(reason)
        if (live === 0) grace = this.#clock.setTimer(ABORT_GRACE_MS, over.resolve, { unref: true })
      }
    this.#running++
    // The function may block, or add to this batcher, so it runs after the caller's loop.
    void Promise.resolve()
      .then(() =>
        this.#terms.run(
          members.map(({ input }) => input),
          { tasks: members.map(withoutSteps), signal: controller.signal },
        ),
      )
      .then(results => settle(members, results))
      .catch((error: unknown) => members.forEach(({ result }) => result.reject(error)))
      .then(over.resolve)
    await over.promise
    grace?.cancel()
    if (this.#running-- >= this.#concurrency()) this.#freedAtMs = this.#clock.nowMs()
    this.review()
  }
}

/** A task that parks would keep its batch from ending. */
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

/** Anything but a list is no result, so that a function can return the promise of its insert. */
function settle(members: readonly Member[], results: unknown): void {
  const list: readonly unknown[] = Array.isArray(results) ? results : members.map(() => undefined)
  // The work is done, and another attempt would repeat it.
  if (list.length !== members.length)
    throw new UnrecoverableError(
      `a batch of ${members.length} has returned a list of ${list.length}: return one result for each task, or nothing`,
    )
  for (const [at, { result }] of members.entries())
    if (list[at] instanceof Error) result.reject(list[at])
    else result.resolve(list[at])
}
