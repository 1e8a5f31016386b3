import { YoungMap } from '@conclave/core'
import type { Ending } from '../base/tasks/outcome.ts'
import { ABORT_GRACE_MS, type AbortReason } from '../base/tasks/task-abort.ts'
import {
  IDLE,
  type Attempt,
  type AttemptOutcome,
  type AttemptSpec,
  type AttemptStart,
  type EndReason,
  type Lane,
  type Pulse,
} from './run-events.ts'

/** How often the machine looks at a thread that has attempts. With short timeouts, it looks more often. */
const LOOK_MS = 100
const MIN_LOOK_MS = 10
/** The polling interval for an application's thread that only runs long tasks without a timeout. */
const QUIET_LOOK_MS = 1_000
/** Attempts that wait behind others for this long return to the queue, so that other slots can run them. */
const LATE_MS = 200
/** A thread without a running attempt is blocked if it begins nothing for this long. */
const DEAF_MS = 1_000
/** How long the neighbours of a stuck attempt may go on. Then the thread ends, and they run again. */
export const RETIRE_MS = 5_000
/** How long one callback may block a thread that others need. */
export const BLOCKED_MS = 10_000

/** Opening resources may take this long before it counts towards a timeout. Without a limit, a hanging `open` would keep its thread. */
export const OPENING_MS = 30_000

/** An attempt that a thread has. */
export interface Run {
  readonly attempt: Attempt
  readonly givenAtMs: number
  isBegun: boolean
  /** Never earlier than the true timeout. */
  timeoutAtMs: number
  /** The attempt waits for its batch, which uses none of its timeout. */
  isPaused?: boolean
  /** Set once its signal is aborted. What the task returns afterwards does not matter. */
  aborted: { readonly ending: Ending; readonly reason: AbortReason; readonly atMs: number } | undefined
  hasPrograms: boolean
  /** If the thread gives the attempt back, it returns to the leader. */
  isRecalled?: true
}

/** One task thread as the machine sees it: its attempts, and whether it makes progress. */
export class ThreadLoad {
  readonly id: number
  readonly place: number
  readonly isShared: boolean
  /** The thread of an application. Its pulse shows nothing, and a `BlockWatch` watches it instead. */
  readonly isBorrowed: boolean
  /** The thread exists only for attempts that another thread has lost. */
  readonly isIsolated: boolean
  /** `planned`: an isolated thread that has not been started. */
  state: 'planned' | 'loading' | 'ready' | 'ending' = 'planned'
  /** The thread gets no more attempts, and ends after its last one. */
  isRetired: boolean
  hasRun = false
  /** In the order in which the thread begins them. */
  readonly runs = new YoungMap<number, Run>()
  readonly #counts: Record<Lane, number> = { call: 0, assigned: 0, lent: 0 }
  #unbegun = 0
  /** Since when the thread has had attempts that it has not begun. */
  #givenAtMs = 0
  #seenAtMs = 0
  #lookEveryMs = LOOK_MS
  #checkAtMs = Infinity
  #checkedAtMs = 0
  #pulse: Pulse = { turn: -1, holder: IDLE }
  #blockedSinceMs: number | undefined
  #isOpening = false

  constructor(thread: Pick<ThreadLoad, 'id' | 'place' | 'isShared' | 'isBorrowed' | 'isIsolated'>) {
    this.id = thread.id
    this.place = thread.place
    this.isShared = thread.isShared
    this.isBorrowed = thread.isBorrowed
    this.isIsolated = thread.isIsolated
    this.isRetired = thread.isIsolated
  }

  /** Whether the thread takes new attempts, or will once it has loaded. */
  get isRegular(): boolean {
    return !this.isRetired && this.state !== 'ending'
  }

  get isOpen(): boolean {
    return !this.isRetired && this.state === 'ready' && !this.isBlocked
  }

  get isBlocked(): boolean {
    return this.#blockedSinceMs !== undefined
  }

  /** The attempt that blocks the thread, if that is known. */
  get blocker(): number | undefined {
    return this.isBlocked && this.runs.has(this.#pulse.holder) ? this.#pulse.holder : undefined
  }

  get hasUnbegun(): boolean {
    return this.#unbegun > 0
  }

  get checkAtMs(): number {
    return this.state === 'ready' && (this.runs.size > 0 || this.isBlocked) ? this.#checkAtMs : Infinity
  }

  /** How many slots of a lane the thread uses. Attempts that run one after the other share a slot. */
  slotsOf(lane: Lane): number {
    return this.isShared ? this.#counts[lane] : Math.min(1, this.#counts[lane])
  }

  add(attempts: readonly Attempt[], nowMs: number): void {
    if (this.runs.size === 0) {
      this.#lookEveryMs = LOOK_MS
      this.#checkAtMs = Infinity
      this.#checkedAtMs = nowMs
    }
    if (this.#unbegun === 0) this.#givenAtMs = nowMs
    let shortestMs = Infinity
    for (const attempt of attempts) {
      const run = {
        attempt,
        givenAtMs: nowMs,
        isBegun: false,
        timeoutAtMs: Infinity,
        aborted: undefined,
        hasPrograms: false,
      }
      this.runs.set(attempt.id, run)
      this.#counts[attempt.spec.lane]++
      shortestMs = Math.min(shortestMs, attempt.spec.timeoutMs)
    }
    this.#unbegun += attempts.length
    this.#lookEveryMs = Math.min(this.#lookEveryMs, Math.max(MIN_LOOK_MS, Math.floor(shortestMs / 10)))
    // A look in the middle of a chunk splits its results, which costs a write. Only a timeout needs an early look.
    const quietMs = shortestMs === Infinity ? LOOK_MS : 0
    this.#checkAtMs = Math.min(this.#checkAtMs, this.#nextCheckAfter(nowMs + quietMs))
  }

  begin(id: number, nowMs: number): void {
    const run = this.runs.get(id)!
    run.isBegun = true
    run.timeoutAtMs = nowMs + run.attempt.spec.timeoutMs
    this.#unbegun--
    this.hasRun = true
  }

  /**
   * Returns which of the attempts that have begun since the last look still run. The thread records no times. An
   * attempt begins when the thread gets it, unless it must wait for the attempts that have `ended`.
   */
  startsOf(begun: readonly number[], ended: readonly AttemptOutcome[], nowMs: number): AttemptStart[] {
    const starts: AttemptStart[] = []
    for (const id of this.runs.size === 0 ? [] : begun) {
      const run = this.runs.get(id)
      if (run === undefined || run.attempt.spec.isPaced) continue
      const waitedMs = this.isShared ? 0 : ended.reduce((sum, { runMs }) => sum + runMs, 0)
      const atMs = Math.min(nowMs, Math.max(this.#seenAtMs, run.givenAtMs + waitedMs))
      starts.push({ attempt: run.attempt, atMs })
    }
    this.#seenAtMs = nowMs
    return starts
  }

  /** Whether an attempt of this spec should begin before the rest of the thread's chunk. */
  isOvertakenBy({ lane, priority }: AttemptSpec): boolean {
    if (this.isShared || this.isIsolated || !this.hasUnbegun || this.runs.size < 2) return false
    const [first] = this.runs.values()
    return first!.attempt.spec.lane === lane && first!.attempt.spec.priority < priority
  }

  opening(): void {
    this.#isOpening = true
  }

  /** The time of the waiting attempts begins now. */
  opened(nowMs: number): void {
    if (!this.#isOpening) return
    this.#isOpening = false
    for (const run of this.runs.values())
      if (run.isBegun) run.timeoutAtMs = nowMs + run.attempt.spec.timeoutMs
  }

  moveTimeout(id: number, atMs: number): void {
    const run = this.runs.get(id)
    if (run === undefined) return
    run.timeoutAtMs = atMs
    run.isPaused = atMs === Infinity
    if (this.isBorrowed) this.#checkAtMs = Math.min(this.#checkAtMs, this.#nextCheckAfter(atMs))
  }

  isOverdue({ timeoutAtMs, isPaused }: Run, nowMs: number): boolean {
    return isPaused !== true && nowMs >= timeoutAtMs + (this.#isOpening ? OPENING_MS : 0)
  }

  remove(id: number): Run {
    const run = this.runs.get(id)!
    this.runs.delete(id)
    this.#counts[run.attempt.spec.lane]--
    if (!run.isBegun) this.#unbegun--
    return run
  }

  /** Marks the matching attempts that have not begun. Returns whether there are any. */
  recall(matches: (attempt: Attempt) => boolean): boolean {
    const runs = [...this.runs.values()].filter(run => !run.isBegun && matches(run.attempt))
    for (const run of runs) run.isRecalled = true
    return runs.length > 0
  }

  /** Compares the pulse with that of the last check. The time that one attempt blocks the thread is not its neighbours' time. */
  check(pulse: Pulse, nowMs: number): void {
    const isSameTurn = pulse.turn === this.#pulse.turn
    const isDeaf = this.hasUnbegun && this.#unbegun === this.runs.size && nowMs - this.#givenAtMs >= DEAF_MS
    const isBlocked = !this.isBorrowed && isSameTurn && (pulse.holder !== IDLE || isDeaf || this.isBlocked)
    if (isBlocked) {
      // The callback began before the last check, at an unknown time.
      const lostMs = nowMs - this.#checkedAtMs + (this.isBlocked ? 0 : 2 * this.#lookEveryMs)
      for (const [id, run] of this.runs) if (id !== pulse.holder) run.timeoutAtMs += lostMs
    }
    this.#blockedSinceMs = isBlocked ? (this.#blockedSinceMs ?? this.#checkedAtMs) : undefined
    this.#pulse = pulse
    this.#checkedAtMs = nowMs
    this.#checkAtMs = this.#nextCheckAfter(this.#isQuiet(nowMs) ? nowMs + QUIET_LOOK_MS : nowMs)
  }

  #isQuiet(nowMs: number): boolean {
    if (!this.isBorrowed || this.hasUnbegun || nowMs - this.#givenAtMs < QUIET_LOOK_MS) return false
    return [...this.runs.values()].every(run => run.timeoutAtMs === Infinity && !run.isPaused && !run.aborted)
  }

  /** Whether the attempts that have not begun should return to the queue. */
  isLate(nowMs: number): boolean {
    if (!this.hasUnbegun || this.isIsolated) return false
    const isBehindOthers = !this.isShared && this.#unbegun < this.runs.size
    return this.isBlocked || (isBehindOthers && nowMs - this.#givenAtMs >= LATE_MS)
  }

  /** Returns the attempts that still run long after their abort. */
  stuckRuns(nowMs: number): Run[] {
    return [...this.runs.values()].filter(
      ({ aborted, isBegun }) => isBegun && nowMs - (aborted?.atMs ?? Infinity) >= ABORT_GRACE_MS,
    )
  }

  /** Returns whether the thread must retire or end, because it does not make progress. */
  verdict(nowMs: number): 'retire' | EndReason | undefined {
    let abortedAtMs = Infinity
    let innocents = 0
    for (const { aborted, isBegun } of this.runs.values()) {
      if (aborted !== undefined) abortedAtMs = Math.min(abortedAtMs, aborted.atMs)
      else if (isBegun) innocents++
    }
    const stuckMs = nowMs - abortedAtMs - ABORT_GRACE_MS
    if (stuckMs >= 0) {
      const isHopeless =
        this.isBlocked && (this.blocker === undefined || this.runs.get(this.blocker)!.aborted)
      return innocents === 0 || isHopeless || stuckMs >= RETIRE_MS ? 'stuck' : 'retire'
    }
    if (!this.hasRun || nowMs - (this.#blockedSinceMs ?? nowMs) < BLOCKED_MS) return undefined
    // An attempt that computes alone delays nobody, once another thread takes the new attempts.
    return this.blocker !== undefined && this.runs.size === 1 ? 'retire' : 'blocked'
  }

  /** All threads use the same moments, so that one timer serves them. */
  #nextCheckAfter(nowMs: number): number {
    return (Math.floor(nowMs / this.#lookEveryMs) + 1) * this.#lookEveryMs
  }
}
