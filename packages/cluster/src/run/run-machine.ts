import { assert, type Machine } from '@conclave/core'
import { RETURNED, type Ending } from '../base/tasks/outcome.ts'
import { holdsOthers } from '../base/tasks/retry-later.ts'
import { endOfAborted, interruptionOf, type AbortReason } from '../base/tasks/task-abort.ts'
import { AttemptQueue } from './attempt-queue.ts'
import { blame } from './blame.ts'
import { INTERRUPTED, mayBeginAgain, UNSTARTED } from './interruptions.ts'
import { LANES } from './run-events.ts'
import type {
  Attempt,
  AttemptOutcome,
  Crash,
  EndReason,
  Lane,
  RunEffect,
  RunEvent,
  ThreadNews,
} from './run-events.ts'
import type { Run, ThreadLoad } from './thread-load.ts'
import { ThreadPlan } from './thread-plan.ts'

/** How much work a thread gets at once: enough that the messages for it cost little, little enough to balance the load. */
const CHUNK_TARGET_MS = 100
const MAX_CHUNK_ATTEMPTS = 512
/** Weight of a new observation in the moving average of the run time. */
const AVERAGE_WEIGHT = 0.1

export interface RunLimits {
  /** How many attempts of each lane run at a time. */
  readonly slots: Readonly<Record<Lane, number>>
  /** How many threads the slots share. Absent: each slot has its own thread. */
  readonly threads?: number | undefined
  /** The only thread belongs to an application, so it never ends. The machine abandons attempts that do not stop. */
  readonly isBorrowed?: boolean | undefined
}

/**
 * Decides which thread runs an attempt, when an attempt must end, and who is to blame when a thread dies. Each attempt ends
 * once. Unless the thread is borrowed, it ends only after its code has stopped.
 */
export class RunMachine implements Machine<RunEvent, RunEffect> {
  #limits: RunLimits
  #isPaused = false
  #hasSession = true
  #isUsable = true
  readonly #queues: Record<Lane, AttemptQueue> = {
    call: new AttemptQueue(),
    assigned: new AttemptQueue(),
    lent: new AttemptQueue(),
  }
  readonly #threads: ThreadPlan
  #state: 'latent' | 'running' | 'leaving' | 'drained' | 'closing' | 'closed' = 'latent'
  /** When a leaving node aborts its running attempts. */
  #abortAtMs = Infinity
  #averageRunMs = CHUNK_TARGET_MS
  #nowMs = 0
  #effects: RunEffect[] = []

  constructor(limits: RunLimits) {
    this.#limits = limits
    this.#threads = new ThreadPlan(limits.threads !== undefined, limits.isBorrowed === true)
  }

  get wakeAtMs(): number | undefined {
    let atMs = Math.min(this.#abortAtMs, this.#state === 'running' ? this.#threads.dueAtMs : Infinity)
    for (const { checkAtMs } of this.#threads.all.values()) atMs = Math.min(atMs, checkAtMs)
    return atMs === Infinity ? undefined : atMs
  }

  /** Whether a thread has an attempt. */
  get isBusy(): boolean {
    return this.#threads.count(({ runs }) => runs.size > 0) > 0
  }

  /** Returns an attempt that a thread has, and the id of that thread. */
  find(id: number): { readonly attempt: Attempt; readonly thread: number } | undefined {
    for (const thread of this.#threads.all.values())
      if (thread.runs.has(id)) return { attempt: thread.runs.get(id)!.attempt, thread: thread.id }
    return undefined
  }

  step(event: RunEvent & { readonly nowMs: number }): readonly RunEffect[] {
    this.#effects = []
    this.#nowMs = event.nowMs
    if ('thread' in event) this.#handleThread(this.#threads.all.get(event.thread)!, event)
    else this.#handle(event)
    for (const thread of this.#threads.all.values())
      if (thread.isRetired && thread.runs.size === 0) this.#end(thread, 'unused')
    if (this.#state === 'running') this.#reportUsability()
    if (this.#state === 'running' && !this.#isPaused) this.#feed()
    else this.#windDown()
    return this.#effects
  }

  #handle(event: Exclude<RunEvent, { readonly thread: number }>): void {
    switch (event.type) {
      case 'start':
        if (this.#state === 'latent') this.#state = 'running'
        return
      case 'add':
        for (const thread of this.#threads.all.values())
          if (thread.isOvertakenBy(event.attempts[0]!.spec)) this.#withdraw(thread)
        return this.#queues[event.attempts[0]!.spec.lane].add(event.attempts)
      case 'cancel':
        return this.#cancel(new Set(event.ids), event.isLost ? 'lost' : 'unneeded')
      case 'recall': {
        const isRecalled = ({ spec }: Attempt): boolean => event.ownerIds.includes(spec.ownerId)
        for (const thread of this.#threads.all.values())
          if (event.isStrict && thread.recall(isRecalled)) this.#withdraw(thread)
          else if (event.isStrict && thread.hasUnbegun && thread.state === 'ready')
            this.#effects.push({ type: 'look', thread: thread.id, withdraw: false })
        return this.#finish(this.#queues.assigned.remove(isRecalled), RETURNED)
      }
      case 'resize':
        this.#limits = { ...this.#limits, slots: event.slots }
        this.#isPaused = event.isPaused
        for (const thread of this.#threads.all.values()) this.#withdraw(thread)
        return
      case 'session':
        this.#hasSession = event.isValid
        if (!event.isValid) for (const thread of this.#threads.all.values()) this.#withdraw(thread)
        return
      case 'sessionExpired':
        return this.#finish([...this.#queues.assigned.remove(), ...this.#queues.lent.remove()], RETURNED)
      case 'cutOff':
        return this.#cutOff(event.mustStop)
      case 'leave':
        if (this.#state === 'leaving')
          this.#abortAtMs = Math.min(this.#abortAtMs, this.#nowMs + event.withinMs)
        if (this.#state !== 'running' && this.#state !== 'latent') return
        this.#state = 'leaving'
        this.#abortAtMs = this.#nowMs + event.withinMs
        for (const thread of this.#threads.all.values()) this.#withdraw(thread)
        return
      case 'close':
        if (this.#state !== 'closed') this.#state = 'closing'
        this.#abortAtMs = Infinity
        for (const thread of this.#threads.all.values()) {
          for (const id of thread.runs.keys()) this.#abort(thread, id, 'leaving')
          this.#end(thread, 'closing')
        }
        return
      case 'woke':
        return this.#woke()
    }
  }

  #handleThread(thread: ThreadLoad, event: Extract<RunEvent, { readonly thread: number }>): void {
    switch (event.type) {
      case 'threadLoaded':
        return this.#loaded(thread)
      case 'threadSeen':
        return this.#seen(thread, event)
      case 'attemptCrashed':
        return this.#abort(thread, event.id, 'crashed', event.failure)
      case 'attemptStopped':
        return this.#abort(thread, event.id, 'cutOff')
      case 'timeoutChanged':
        return thread.moveTimeout(event.id, this.#nowMs + event.leftMs)
      case 'threadOpening':
        return event.isOver ? thread.opened(this.#nowMs) : thread.opening()
      case 'threadTainted':
        thread.isRetired ||= thread.hasRun || thread.runs.size > 0
        return
      case 'programStarted': {
        const run = thread.runs.get(event.id)
        if (run !== undefined) run.hasPrograms = true
        if (run?.aborted !== undefined) this.#endPrograms(run, false)
        return
      }
      case 'threadEnded':
        return this.#threadEnded(thread, event.crash)
    }
  }

  #woke(): void {
    for (const thread of this.#threads.expireLoads(this.#nowMs)) this.#withdraw(thread)
    const isAborting = this.#nowMs >= this.#abortAtMs
    if (isAborting) this.#abortAtMs = Infinity
    for (const thread of this.#threads.all.values()) {
      if (isAborting) for (const id of thread.runs.keys()) this.#abort(thread, id, 'leaving')
      if (this.#nowMs >= thread.checkAtMs)
        this.#effects.push({ type: 'look', thread: thread.id, withdraw: false })
    }
  }

  #cutOff(mustStop: (attempt: Attempt) => boolean): void {
    for (const thread of this.#threads.all.values()) {
      this.#withdraw(thread)
      for (const [id, { attempt, aborted }] of thread.runs)
        if (aborted === undefined && mustStop(attempt)) this.#abort(thread, id, 'cutOff')
    }
  }

  #cancel(ids: ReadonlySet<number>, reason: AbortReason): void {
    for (const lane of LANES) this.#queues[lane].remove(({ id }) => ids.has(id))
    for (const thread of this.#threads.all.values()) {
      const own = [...ids].filter(id => thread.runs.has(id))
      if (thread.state === 'planned' || thread.state === 'loading') for (const id of own) thread.remove(id)
      else if (own.length > 0) this.#withdraw(thread)
      for (const id of own) this.#abort(thread, id, reason)
    }
  }

  #loaded(thread: ThreadLoad): void {
    if (thread.state !== 'loading') return
    this.#threads.loaded(thread, this.#nowMs)
    for (const id of [...thread.runs.keys()]) this.#give(thread, [thread.remove(id).attempt])
  }

  #seen(thread: ThreadLoad, { begun, outcomes, withdrawn, pulse }: ThreadNews): void {
    for (const id of begun) thread.begin(id, this.#nowMs)
    const ended: AttemptOutcome[] = []
    for (const outcome of outcomes) {
      // The attempt was abandoned.
      if (!thread.runs.has(outcome.id)) continue
      const run = thread.remove(outcome.id)
      const { attempt } = run
      const { runMs } = outcome
      const { timeoutMs } = attempt.spec
      this.#averageRunMs += (runMs - this.#averageRunMs) * AVERAGE_WEIGHT
      // The run time includes the time that neighbours have blocked the thread. Only a node's own thread can deduct that.
      const isOverdue = runMs > timeoutMs && (!thread.isShared || thread.isBorrowed)
      const isUnstarted = outcome.end === UNSTARTED.end && outcome.json === UNSTARTED.json
      const forced = isUnstarted ? RETURNED : abortedEndOf(run)
      const { end, json } = forced ?? (isOverdue ? endOfAborted('timeout', timeoutMs) : outcome)
      ended.push({ attempt, end, json, runMs })
    }
    if (ended.length > 0) this.#effects.push({ type: 'ended', place: thread.place, outcomes: ended })
    const starts = thread.startsOf(begun, ended, this.#nowMs)
    if (starts.length > 0) this.#effects.push({ type: 'begun', starts })
    this.#putBack(thread, withdrawn)
    for (const outcome of outcomes)
      if (holdsOthers(outcome))
        this.#holdBack(
          thread,
          ended.find(({ attempt }) => attempt.id === outcome.id),
        )
    if (this.#nowMs < thread.checkAtMs) return
    thread.check(pulse, this.#nowMs)
    const overdue = [...thread.runs.values()].filter(
      run => run.aborted === undefined && thread.isOverdue(run, this.#nowMs),
    )
    if (thread.isLate(this.#nowMs)) this.#withdraw(thread)
    for (const { attempt } of overdue) this.#abort(thread, attempt.id, 'timeout')
    if (thread.isBorrowed) return this.#abandonStuck(thread)
    const verdict = thread.verdict(this.#nowMs)
    if (verdict === 'retire') thread.isRetired = true
    else if (verdict !== undefined) this.#end(thread, verdict)
  }

  /** The next attempts would begin before the leader could recall them. It assigns again those that need not wait. */
  #holdBack(from: ThreadLoad, outcome: AttemptOutcome | undefined): void {
    const queue = outcome?.attempt.spec.queue
    if (queue === undefined) return
    const isHeld = ({ spec }: Attempt): boolean => spec.queue === queue
    for (const thread of this.#threads.all.values())
      if (thread.recall(isHeld) || thread === from) this.#withdraw(thread)
    this.#finish(this.#queues.assigned.remove(isHeld), RETURNED)
  }

  #abandonStuck(thread: ThreadLoad): void {
    for (const run of thread.stuckRuns(this.#nowMs)) {
      const { attempt } = run
      thread.remove(attempt.id)
      this.#effects.push({ type: 'abandoned', task: attempt.spec.task })
      this.#finish([attempt], abortedEndOf(run)!, thread)
    }
  }

  /** Takes back the attempts that the thread has not begun. */
  #withdraw(thread: ThreadLoad): void {
    if (!thread.hasUnbegun || thread.state === 'ending') return
    if (thread.state === 'ready') this.#effects.push({ type: 'look', thread: thread.id, withdraw: true })
    else this.#putBack(thread, [...thread.runs.keys()])
  }

  #putBack(thread: ThreadLoad, ids: readonly number[]): void {
    if (ids.length === 0) return
    const runs = ids.map(id => thread.remove(id))
    for (const run of runs)
      if (run.aborted !== undefined) this.#finish([run.attempt], abortedEndOf(run)!, thread)
    const attemptsOf = (isRecalled: true | undefined): Attempt[] =>
      runs.filter(run => run.aborted === undefined && run.isRecalled === isRecalled).map(run => run.attempt)
    this.#finish(attemptsOf(true), RETURNED, thread)
    this.#requeue(attemptsOf(undefined))
  }

  #requeue(attempts: readonly Attempt[]): void {
    for (const lane of LANES) this.#queues[lane].putBack(attempts.filter(({ spec }) => spec.lane === lane))
  }

  #abort(thread: ThreadLoad, id: number, reason: AbortReason, ending?: Ending): void {
    const run = thread.runs.get(id)
    if (run === undefined || run.aborted !== undefined) return
    run.aborted = {
      ending: ending ?? endOfAborted(reason, run.attempt.spec.timeoutMs),
      reason,
      atMs: this.#nowMs,
    }
    if (thread.state === 'ready') this.#effects.push({ type: 'abort', thread: thread.id, id, reason })
    this.#endPrograms(run, false)
  }

  #endPrograms({ attempt, hasPrograms }: Run, isUrgent: boolean): void {
    if (hasPrograms) this.#effects.push({ type: 'endPrograms', id: attempt.id, isUrgent })
  }

  #end(thread: ThreadLoad, reason: EndReason): void {
    if (thread.state === 'planned') this.#threads.all.delete(thread.id)
    else if (thread.state !== 'ending') this.#effects.push({ type: 'endThread', thread: thread.id, reason })
    thread.state = 'ending'
  }

  #threadEnded(thread: ThreadLoad, crash: Crash | undefined): void {
    this.#threads.all.delete(thread.id)
    const { isShared, isBlocked, blocker } = thread
    const runs = [...thread.runs.values()]
    for (const run of runs) this.#endPrograms(run, true)
    const running = runs.filter(run => run.isBegun && run.aborted === undefined).map(({ attempt }) => attempt)
    for (const { id } of running) thread.remove(id)
    this.#putBack(thread, [...thread.runs.keys()])
    const { culprit, ...others } = blame({ running, isShared, crash, isBlocked, blocker })
    if (culprit !== undefined) this.#finish([culprit], crash!.failure, thread)
    // Jobs promise that the crash of one task fails no other.
    const runsAgain = (attempt: Attempt): boolean =>
      attempt.spec.queue === undefined || mayBeginAgain(attempt)
    this.#finish(
      running.filter(each => each !== culprit && !runsAgain(each)),
      INTERRUPTED,
      thread,
    )
    const suspects = others.suspects.map(group => group.filter(runsAgain)).filter(({ length }) => length > 0)
    const innocents = others.innocents.filter(runsAgain)
    if (this.#state !== 'running') return this.#requeue([...suspects.flat(), ...innocents])
    for (const group of suspects) this.#threads.isolate(group, this.#nowMs)
    // Without new neighbours, even a long attempt comes to its end.
    if (innocents.length > 0 && this.#threads.canIsolate) this.#threads.isolate(innocents, this.#nowMs)
    else this.#requeue(innocents)
    if (crash === undefined || thread.hasRun || thread.state === 'ending') return
    this.#threads.failed(this.#nowMs)
  }

  /** Ends attempts that no thread will report. */
  #finish(attempts: readonly Attempt[], ending: Ending, thread?: ThreadLoad): void {
    const outcomes = attempts.map(attempt => ({ attempt, ...ending, runMs: 0 }))
    if (outcomes.length > 0) this.#effects.push({ type: 'ended', place: thread?.place ?? 0, outcomes })
  }

  #give(thread: ThreadLoad, attempts: readonly Attempt[]): void {
    thread.add(attempts, this.#nowMs)
    this.#effects.push({ type: 'give', thread: thread.id, attempts })
  }

  /** The node must stop taking tasks before it returns any, or the leader would assign them to it again. */
  #reportUsability(): void {
    const isUsable = !this.#threads.isHopeless
    if (isUsable === this.#isUsable) return
    this.#isUsable = isUsable
    this.#effects.push({ type: 'usability', isUsable })
    if (!isUsable) for (const thread of this.#threads.all.values()) this.#withdraw(thread)
  }

  /** Fills the free slots, and starts the threads that are missing. */
  #feed(): void {
    const { slots, threads } = this.#limits
    let unserved = 0
    for (const lane of LANES) {
      const queue = this.#queues[lane]
      if (!this.#isUsable) this.#finish(queue.remove(), RETURNED)
      if (queue.length === 0 || !this.#mayBegin(lane)) continue
      const free = slots[lane] - this.#busySlots(lane)
      if (threads !== undefined) this.#feedShared(lane, free)
      else unserved += this.#feedAlone(lane, free)
    }
    const busy = this.#threads.count(thread => thread.isRegular && (thread.runs.size > 0 || thread.isBlocked))
    this.#threads.start(threads ?? Math.max(slots.assigned, busy + unserved), this.#nowMs, this.#effects)
  }

  /** Gives each idle thread a chunk, which is at most an equal share of the queue. Returns how many threads are missing. */
  #feedAlone(lane: Lane, free: number): number {
    const queue = this.#queues[lane]
    const byTime = Math.min(
      MAX_CHUNK_ATTEMPTS,
      Math.ceil(CHUNK_TARGET_MS / Math.max(this.#averageRunMs, 0.001)),
    )
    for (const thread of this.#threads.all.values()) {
      if (free <= 0 || queue.length === 0) break
      if (!thread.isOpen || thread.runs.size > 0) continue
      this.#give(thread, queue.take(Math.min(byTime, Math.ceil(queue.length / this.#limits.slots[lane]))))
      free--
    }
    return Math.min(queue.length, free)
  }

  /** Spreads the attempts evenly over the threads. */
  #feedShared(lane: Lane, free: number): void {
    const queue = this.#queues[lane]
    const open = [...this.#threads.all.values()].filter(({ isOpen }) => isOpen)
    const load = open.reduce((sum, thread) => sum + thread.slotsOf(lane), Math.min(free, queue.length))
    const share = Math.ceil(Math.min(load / open.length, this.#limits.slots[lane] / this.#limits.threads!))
    for (const thread of open.sort((a, b) => a.runs.size - b.runs.size)) {
      while (free > 0 && queue.length > 0 && thread.slotsOf(lane) < share) {
        const attempts = queue.take(Math.min(free, share - thread.slotsOf(lane)))
        this.#give(thread, attempts)
        free -= attempts.length
      }
    }
  }

  #windDown(): void {
    if (this.#state === 'latent') return
    for (const lane of LANES) this.#finish(this.#queues[lane].remove(), RETURNED)
    if (this.#state === 'leaving' && !this.isBusy) {
      this.#state = 'drained'
      this.#abortAtMs = Infinity
      this.#effects.push({ type: 'drained' })
    } else if (this.#state === 'closing' && this.#threads.all.size === 0) {
      this.#state = 'closed'
      this.#effects.push({ type: 'closed' })
    }
  }

  /** A call does not come from the leader, so no other node takes it over. */
  #mayBegin(lane: Lane): boolean {
    return this.#hasSession || lane === 'call'
  }

  #busySlots(lane: Lane): number {
    let busy = 0
    for (const thread of this.#threads.all.values()) busy += thread.slotsOf(lane)
    return busy
  }

  validate(): void {
    const ids = [...this.#threads.all.values()].flatMap(({ runs }) => [...runs.keys()])
    assert(new Set(ids).size === ids.length, 'no attempt is in two threads')
    for (const lane of LANES) {
      const free = this.#limits.slots[lane] - this.#busySlots(lane)
      // A worker with handlers can lose slots while they are busy.
      assert(free >= 0 || this.#limits.isBorrowed === true, `the lane ${lane} keeps within its slots`)
      const isServed = free <= 0 || this.#queues[lane].length === 0 || !this.#mayBegin(lane)
      const idle = this.#threads.count(thread => thread.isOpen && thread.runs.size === 0)
      assert(isServed || idle === 0, 'no thread is idle while an attempt waits for a free slot')
    }
  }

  /** The figures are those of the assigned attempts. */
  inspect(): { readonly queued: number; readonly busySlots: number; readonly threads: number } {
    return {
      queued: this.#queues.assigned.length,
      busySlots: this.#busySlots('assigned'),
      threads: this.#threads.all.size,
    }
  }
}

function abortedEndOf({ aborted, isBegun, attempt }: Run): Ending | undefined {
  if (aborted?.ending !== RETURNED || !isBegun) return aborted?.ending
  if (!mayBeginAgain(attempt)) return INTERRUPTED
  return attempt.spec.lane === 'call' ? RETURNED : interruptionOf(aborted.reason)
}
