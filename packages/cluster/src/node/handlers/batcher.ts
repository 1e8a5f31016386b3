import { AsyncResource } from 'node:async_hooks'
import { deferred, MAX_TIMER_MS, type Clock, type Timer } from '@conclave/core'
import { RETURNED } from '../../base/tasks/outcome.ts'
import { TaskAbortedError } from '../../base/tasks/task-abort.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import { SkippingClock } from '../../queues/leader/records/skipping-clock.ts'
import { EXPIRED } from '../../queues/model/expired.ts'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { currentAttempt, currentBatch, runIsolated } from '../../run/thread/current-attempt.ts'
import { giveBack, runBatch, type BatchFunction, type Member } from './batch-run.ts'

/** After a batch on a full worker, the next batch waits at most this long for the freed slots to fill. */
const REFILL_MS = 50
/** The group of calls. They have slots of their own, so they wait for no turn. */
const CALLS = Symbol('calls')

export interface BatchTerms {
  readonly run: BatchFunction
  readonly size: number
  readonly waitMs: number
}

interface Waiter extends Member {
  readonly group: Group
  readonly dueAtMs: number
  expiry?: Timer
}

/** Waiting tasks that may share a batch. */
interface Group {
  readonly key: unknown
  readonly waiters: Set<Waiter>
  dueAtMs: number
}

/** Collects the attempts of one handler, and decides when each batch starts. Each attempt has a slot of its own. */
export class Batcher {
  readonly #terms: BatchTerms
  /** A batch belongs to none of its tasks, so it must not see their traces or transactions. */
  readonly #startInOwnScope = runIsolated(undefined, () => AsyncResource.bind(() => this.#startNext()))
  /** In the order of their turns. */
  readonly #groups = new Map<unknown, Group>()
  /** The batches that have a turn. */
  readonly #running = new Set<readonly Member[]>()
  #clock: Clock
  #concurrency = Infinity
  #waiting = 0
  #refilledAtMs = -Infinity
  #timer: Timer | undefined
  #isPlanned = false
  #isHurried = false

  constructor(terms: BatchTerms, clock: Clock) {
    this.#terms = terms
    this.#clock = clock
  }

  get size(): number {
    return this.#terms.size
  }

  /** Sets how many batches run at once. */
  limit(concurrency: number): void {
    this.#concurrency = concurrency
    this.#plan()
  }

  add(input: unknown, context: TaskContext): Promise<unknown> {
    const { signal } = context
    if (signal.aborted) return Promise.reject(signal.reason as Error)
    const attempt = currentAttempt()
    // A batcher that belongs to no worker learns the clock of a test cluster from its tasks.
    if (attempt !== undefined && this.#waiting === 0) this.#clock = attempt.services.clock
    const key = attempt && groupOf(attempt)
    const group = this.#groups.get(key) ?? { key, waiters: new Set(), dueAtMs: Infinity }
    const leftMs = attempt?.expiresInMs ?? Infinity
    // A handler that reaches its batch after the deadline has started in time, and so continues.
    const expiresInMs = leftMs > 0 ? leftMs : Infinity
    const waitMs = Math.min(this.#terms.waitMs, (attempt?.spec.timeoutMs ?? Infinity) / 2, expiresInMs / 2)
    const onAbort = (): void => {
      this.#remove(waiter)
      waiter.result.reject(signal.reason)
    }
    const dueAtMs = attempt !== undefined && key === attempt ? -Infinity : this.#nowMs + waitMs
    const waiter: Waiter = { input, context, attempt, result: deferred(), onAbort, group, dueAtMs }
    if (expiresInMs < MAX_TIMER_MS)
      waiter.expiry = this.#clock.setTimer(expiresInMs, () => this.#refuse(waiter, 'late'))
    const listener = (): void => waiter.onAbort()
    signal.addEventListener('abort', listener)
    attempt?.pauseClock()
    group.waiters.add(waiter)
    group.dueAtMs = Math.min(group.dueAtMs, dueAtMs)
    this.#groups.set(key, group)
    this.#waiting++
    this.#plan()
    return waiter.result.promise.finally(() => signal.removeEventListener('abort', listener))
  }

  /** No further tasks will come, so no batch waits to fill. */
  hurry(): void {
    this.#isHurried = true
    // A batch that closes its own worker waits for all other tasks.
    currentBatch()?.yieldTurn()
    this.#plan()
  }

  get #nowMs(): number {
    return this.#clock.nowMs() + (this.#clock instanceof SkippingClock ? this.#clock.skippedMs : 0)
  }

  /** A batch may block, so it starts outside of the attempt that has filled it. */
  #plan(): void {
    if (!this.#isPlanned) void Promise.resolve().then(this.#startInOwnScope)
    this.#isPlanned = true
  }

  #startNext(): void {
    this.#isPlanned = false
    this.#timer?.cancel()
    const hasTurn = this.#running.size < this.#concurrency
    const groups = hasTurn ? [...this.#groups.values()] : [this.#groups.get(CALLS) ?? []].flat()
    if (groups.length === 0) return
    const full = groups.find(({ waiters }) => waiters.size >= this.size)
    // Tasks of several groups may take all slots, and then none of these groups can fill.
    if (this.#isHurried || (hasTurn && full === undefined && this.#waiting >= this.size))
      for (const group of groups) group.dueAtMs = -Infinity
    const nowMs = this.#nowMs
    const delayOf = ({ dueAtMs }: Group): number =>
      dueAtMs === -Infinity ? 0 : Math.max(dueAtMs, this.#refilledAtMs) - nowMs
    const next = groups.find(group => group === full || delayOf(group) <= 0)
    if (next !== undefined) return this.#start(next)
    const delayMs = Math.min(Math.ceil(Math.min(...groups.map(delayOf))), MAX_TIMER_MS)
    this.#timer =
      this.#clock instanceof SkippingClock
        ? this.#clock.holdTasks(countQueued(groups), delayMs, () => this.#plan())
        : this.#clock.setTimer(delayMs, () => this.#plan())
  }

  #start(group: Group): void {
    const members: Waiter[] = []
    for (const waiter of group.waiters) {
      const { attempt, expiry } = waiter
      const verdict = attempt?.services.permit.check(attempt, expiry && attempt.expiresInMs) ?? 'start'
      if (verdict === 'wait') return void attempt!.services.permit.renewal().then(() => this.#plan())
      if (verdict !== 'start') this.#refuse(waiter, verdict)
      else if (members.push(waiter) === this.size) break
    }
    if (members.length === 0) return
    for (const member of members) this.#remove(member)
    group.dueAtMs = [...group.waiters].reduce((atMs, { dueAtMs }) => Math.min(atMs, dueAtMs), Infinity)
    // The rest of the group goes behind the other groups.
    if (this.#groups.delete(group.key)) this.#groups.set(group.key, group)
    if (group.key !== CALLS) this.#running.add(members)
    runBatch(this.#terms.run, members, () => this.#endTurn(members))
  }

  #endTurn(members: readonly Member[]): void {
    const usedSlots = [...this.#running].reduce((sum, { length }) => sum + length, this.#waiting)
    if (!this.#running.delete(members)) return
    if (usedSlots >= this.#concurrency * this.size)
      this.#refilledAtMs = this.#nowMs + Math.min(this.#terms.waitMs, REFILL_MS)
    this.#plan()
  }

  #refuse(waiter: Waiter, verdict: 'stale' | 'late'): void {
    this.#remove(waiter)
    giveBack(
      waiter,
      verdict === 'late' ? { ...RETURNED, json: EXPIRED } : RETURNED,
      new TaskAbortedError('lost'),
    )
  }

  #remove(waiter: Waiter): void {
    const { group, expiry, attempt } = waiter
    if (!group.waiters.delete(waiter)) return
    if (group.waiters.size === 0) this.#groups.delete(group.key)
    expiry?.cancel()
    attempt?.resumeClock()
    this.#waiting--
    this.#plan()
  }
}

/** Returns the key of the attempt's `Group`. An attempt that is its own key runs alone. */
function groupOf(attempt: RunningAttempt): unknown {
  const { spec, context } = attempt
  if (spec.lane === 'call') return CALLS
  // One bad input fails a whole batch, and its tasks retry together. Alone, only that input fails for good.
  if (context.attempt > 1 && attempt.isLast) return attempt
  // Any other task may abort its batch, and a task that cannot restart would fail with it.
  return attempt.mayRestart ? undefined : (spec.queue ?? `job ${spec.ownerId}`)
}

function countQueued(groups: readonly Group[]): number {
  return groups.flatMap(({ waiters }) => [...waiters]).filter(({ context }) => context.queue !== undefined)
    .length
}
