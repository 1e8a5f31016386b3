import { AsyncResource } from 'node:async_hooks'
import { deferred, MAX_TIMER_MS, warnOnce, type Clock, type Timer } from '@conclave/core'
import { RETURNED } from '../../base/tasks/outcome.ts'
import { TaskAbortedError } from '../../base/tasks/task-abort.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import { isTestClock, skippedMsOf } from '../../base/tasks/test-clock.ts'
import { EXPIRED } from '../../queues/model/expired.ts'
import { INTERRUPTED } from '../../run/interruptions.ts'
import type { StepTries } from '../../run/steps/replay.ts'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import {
  currentAttempt,
  currentBatch,
  currentStepTries,
  runOutsideTasks,
} from '../../run/thread/current-attempt.ts'
import { callPatienceMs, taskPatienceMs } from './batch-patience.ts'
import { giveBack, runBatch, type BatchFunction, type Member } from './batch-run.ts'

/** After a batch on a full worker, the next batch waits at most this long for the freed slots to fill. */
const REFILL_MS = 50
/** The group of calls. They have slots of their own, and so turns of their own. */
const CALLS = Symbol('calls')
/** The group whose batches have one task each. */
const ALONE = Symbol('alone')

export interface BatchTerms {
  readonly run: BatchFunction
  readonly size: number
  readonly waitMs: number
}

interface Waiter extends Member {
  readonly group: Group
  readonly dueAtMs: number
  expiry?: Timer
  patience?: Timer
}

/** Waiting tasks that may share a batch. */
interface Group {
  readonly key: unknown
  readonly waiters: Set<Waiter>
  /** The waiters that would miss their deadline if they waited for a turn any longer. */
  readonly urgent: Set<Waiter>
  dueAtMs: number
}

/** Collects the attempts of one handler, and decides when each batch starts. Each attempt has a slot of its own. */
export class Batcher {
  readonly handler = (input: unknown, context: TaskContext): Promise<unknown> => this.add(input, context)
  readonly #terms: BatchTerms
  /** A batch belongs to none of its tasks, so it must not see their traces or transactions. */
  readonly #startInOwnScope = runOutsideTasks(() => AsyncResource.bind(() => this.#startNext()))
  /** In the order of their turns. */
  readonly #groups = new Map<unknown, Group>()
  /** The batches that have a turn. */
  readonly #running = new Set<readonly Member[]>()
  readonly #runningCalls = new Set<readonly Member[]>()
  #clock: Clock
  #concurrency = Infinity
  #isStrict = true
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

  /** Sets how many batches run at once. Unless the limit is strict, a batch with an urgent task exceeds it. */
  limit(concurrency: number, isStrict: boolean = true): void {
    this.#concurrency = concurrency
    this.#isStrict = isStrict
    this.#plan()
  }

  add(input: unknown, context: TaskContext): Promise<unknown> {
    const attempt = currentAttempt()
    if (attempt === undefined) return this.#enqueue({ input, context, attempt }, undefined)
    // A batcher that belongs to no worker learns the clock of a test cluster from its tasks.
    if (this.#waiting === 0) this.#clock = attempt.services.clock
    // A handler that wraps the batched function may have had an effect already.
    if (attempt.handler === this.handler && attempt.replay === undefined && !attempt.isAborted)
      attempt.batchStage ??= 'unstarted'
    return this.#enqueue({ input, context, attempt }, groupOf(attempt, currentStepTries()))
  }

  #enqueue({ input, context, attempt }: Omit<Member, 'result' | 'onAbort'>, key: unknown): Promise<unknown> {
    const { signal } = context
    if (signal.aborted) return Promise.reject(signal.reason as Error)
    const group = this.#groups.get(key) ?? { key, waiters: new Set(), urgent: new Set(), dueAtMs: Infinity }
    const leftMs = Math.max(attempt?.expiresInMs ?? Infinity, 0)
    const waitMs = Math.min(this.#terms.waitMs, (attempt?.spec.timeoutMs ?? Infinity) / 2, leftMs / 2)
    const onAbort = (): void => {
      this.#remove(waiter)
      waiter.result.reject(signal.reason)
    }
    const dueAtMs = key === ALONE ? -Infinity : this.#nowMs + waitMs
    const waiter: Waiter = { input, context, attempt, result: deferred(), onAbort, group, dueAtMs }
    // A wrapping handler that reaches its batch after the deadline has started in time, and so continues.
    const canExpire = leftMs > 0 || attempt?.handler === this.handler
    if (canExpire && leftMs < MAX_TIMER_MS)
      waiter.expiry = this.#clock.setTimer(leftMs, () => this.#refuse(waiter, 'late'))
    if (!this.#isStrict) this.#limitPatience(waiter, leftMs)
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

  #limitPatience(waiter: Waiter, leftMs: number): void {
    const { group, attempt } = waiter
    const callTimeoutMs = attempt?.spec.callTimeoutMs ?? attempt?.extras?.callTimeoutMs
    const patienceMs = Math.min(callPatienceMs(callTimeoutMs), taskPatienceMs(leftMs))
    if (patienceMs >= MAX_TIMER_MS) return
    waiter.patience = this.#clock.setTimer(patienceMs, () => {
      group.urgent.add(waiter)
      this.#plan()
    })
  }

  /** No further tasks will come, so no batch waits to fill. */
  hurry(): void {
    this.#isHurried = true
    // A batch that closes its own worker waits for all other tasks.
    currentBatch()?.yieldTurn()
    this.#plan()
  }

  get #nowMs(): number {
    return this.#clock.nowMs() + skippedMsOf(this.#clock)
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
    const groups = [...this.#groups.values()].filter(
      group => this.#hasTurn(group) || (!this.#isStrict && group.urgent.size > 0),
    )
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
    this.#timer = isTestClock(this.#clock)
      ? this.#clock.holdTasks(taskIdsOf(groups), delayMs, () => this.#plan())
      : this.#clock.setTimer(delayMs, () => this.#plan())
  }

  #start(group: Group): void {
    const members: Waiter[] = []
    if (!this.#hasTurn(group))
      warnOnce(
        'batches of one handler overlap to meet a deadline; pass concurrency: 1 to forbid that, or a higher number to allow it',
      )
    // Without a turn, the urgent tasks come first, and the others only fill their batch.
    const waiters = this.#hasTurn(group) ? group.waiters : new Set([...group.urgent, ...group.waiters])
    for (const waiter of waiters) {
      const { attempt, expiry } = waiter
      const verdict = attempt?.services.permit.check(attempt, expiry && attempt.expiresInMs) ?? 'start'
      if (verdict === 'wait') return void attempt!.services.permit.renewal().then(() => this.#plan())
      if (verdict !== 'start') this.#refuse(waiter, verdict)
      else if (attempt !== undefined && mayHaveMoved(attempt)) this.#refuse(waiter, 'stale')
      else if (members.push(waiter) === this.size || group.key === ALONE) break
    }
    if (members.length === 0) return
    for (const member of members) {
      this.#remove(member)
      if (member.attempt !== undefined) member.attempt.batchStage = 'started'
    }
    if (group.key !== ALONE)
      group.dueAtMs = [...group.waiters].reduce((atMs, { dueAtMs }) => Math.min(atMs, dueAtMs), Infinity)
    // The rest of the group goes behind the other groups.
    if (this.#groups.delete(group.key)) this.#groups.set(group.key, group)
    this.#turnsOf(group).add(members)
    runBatch(this.#terms.run, members, () => this.#endTurn(members))
  }

  #hasTurn(group: Group): boolean {
    return this.#turnsOf(group).size < this.#concurrency
  }

  #turnsOf({ key }: Group): Set<readonly Member[]> {
    return key === CALLS ? this.#runningCalls : this.#running
  }

  #endTurn(members: readonly Member[]): void {
    if (this.#runningCalls.delete(members)) return this.#plan()
    const usedSlots = [...this.#running].reduce((sum, { length }) => sum + length, this.#waiting)
    if (!this.#running.delete(members)) return
    if (usedSlots >= this.#concurrency * this.size)
      this.#refilledAtMs = this.#nowMs + Math.min(this.#terms.waitMs, REFILL_MS)
    this.#plan()
  }

  #refuse(waiter: Waiter, verdict: 'stale' | 'late'): void {
    this.#remove(waiter)
    const { mayRestart, batchStage } = waiter.attempt!
    const whenStale = mayRestart || batchStage === 'unstarted' ? RETURNED : INTERRUPTED
    giveBack(
      waiter,
      verdict === 'late' ? { ...RETURNED, json: EXPIRED } : whenStale,
      new TaskAbortedError('lost'),
    )
  }

  #remove(waiter: Waiter): void {
    const { group, expiry, patience, attempt } = waiter
    if (!group.waiters.delete(waiter)) return
    if (group.waiters.size === 0) this.#groups.delete(group.key)
    group.urgent.delete(waiter)
    expiry?.cancel()
    patience?.cancel()
    attempt?.resumeClock()
    this.#waiting--
    this.#plan()
  }
}

/** Whether another worker may have run this waiting task. The leader's abort can arrive after a new lease. */
function mayHaveMoved(attempt: RunningAttempt): boolean {
  return (
    attempt.services.permit.hasLapsed(attempt) && attempt.batchStage === 'unstarted' && attempt.mayRestart
  )
}

/** Returns the key of the attempt's `Group`. */
function groupOf(attempt: RunningAttempt, tries: StepTries | undefined): unknown {
  const { spec, context } = attempt
  if (spec.lane === 'call') return CALLS
  const isRetry = (tries?.number ?? context.attempt) > 1 || attempt.extras?.wasDead === true
  const isLast = tries === undefined ? attempt.isLast : tries.number >= tries.maxAttempts
  // One bad input fails a whole batch, and its tasks retry together. Alone, only that input fails for good.
  if ((isRetry && isLast) || attempt.extras?.wasUnrecoverable === true) return ALONE
  // Any other task may abort its batch, and a task that cannot restart would fail with it.
  return attempt.mayRestart ? undefined : (spec.queue ?? `job ${spec.ownerId}`)
}

function taskIdsOf(groups: readonly Group[]): string[] {
  return groups.flatMap(({ waiters }) => [...waiters]).flatMap(({ context }) => context.taskId ?? [])
}
