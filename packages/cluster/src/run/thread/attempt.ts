import type { AsyncResource } from 'node:async_hooks'
import { format } from 'node:util'
import { realClock, UsageError, type Clock } from '@conclave/core'
import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { AttemptEnd, Ending } from '../../base/tasks/outcome.ts'
import { diagnoseAttempt, type AttemptDiagnostics } from '../../base/tasks/queue-diagnostics.ts'
import { decodeQueuedInput, type QueuedExtras } from '../../base/tasks/queued-input.ts'
import { holdsOthers, postponementOf } from '../../base/tasks/retry-later.ts'
import { abortErrorOf, endOfAborted, type AbortReason } from '../../base/tasks/task-abort.ts'
import type { StepFunctions } from '../../base/tasks/step-functions.ts'
import type { WaitTarget } from '../../base/tasks/task-wait.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import { INTERRUPTED, mayBeginAgain, UNSTARTED } from '../interruptions.ts'
import { elapsedMs } from '../../base/link/moment.ts'
import { processMoment, type ThreadPermit } from '../permit/thread-permit.ts'
import type { AttemptSpec, ThreadOutcome } from '../run-events.ts'
import type { Replay } from '../steps/replay.ts'
import type { Origin, ThreadChunk, ThreadMessage } from '../thread-messages.ts'
import { nameOf, type TaskOutput } from './task-output.ts'

/** A running attempt's wait for other tasks. */
export interface OpenWait {
  readonly target: WaitTarget
  readonly onDeadlock: (reason: string) => void
}

/** What the attempts of a host share. */
export interface ContextServices {
  /** Returns `TaskContext.task`. */
  readonly nameIn: (spec: AttemptSpec) => string
  /** Whether an attempt that ends after its timeout fails, even if no abort has reached it. */
  readonly failsLateEnds: boolean
  readonly waits: {
    begin(attempt: RunningAttempt, wait: OpenWait): () => void
  }
  readonly output: TaskOutput
  readonly permit: ThreadPermit
  /** For the waits of batches. */
  readonly clock: Clock
  /** Runs a function in the async context that all attempts of the host inherit. */
  readonly runInHostContext: <T>(run: () => T) => T
  readonly send: (message: ThreadMessage) => void
  readonly steps: {
    functionOf<Name extends keyof StepFunctions>(attempt: RunningAttempt, name: Name): StepFunctions[Name]
  }
}

/** One attempt at a task, in the thread that runs it. */
export class RunningAttempt {
  readonly id: number
  /** The task's index in its backlog. */
  readonly index: number
  readonly spec: AttemptSpec
  readonly context: TaskContext
  readonly services: ContextServices
  /** What the leader has sent. For a task of a queue, that is a `QueuedInput`. */
  readonly line: string
  /** The encoded input. */
  readonly input: string
  /** The durable entries that the task had when this attempt began. */
  readonly journal: readonly JournalEntry[] | undefined
  readonly extras: QueuedExtras | undefined
  /** See `QueuedExtras.inlineBytes`. */
  readonly inlineBytes: number | undefined
  /** Present while something traces the tasks of queues. */
  readonly diagnostics: AttemptDiagnostics | undefined
  isCalled = false
  /** The task's function, without middleware. */
  handler: unknown = undefined
  /** `unstarted`: the attempt waits for its first batch, and only middleware has seen the task. */
  batchStage: 'unstarted' | 'started' | undefined = undefined
  calledWith: unknown = undefined
  /** The async context that the handler had when it first returned or awaited. Only set for an `AttemptObserver`. */
  asyncContext: AsyncResource | undefined = undefined
  /** What the task has returned or thrown. */
  settledWith: unknown = undefined
  /** Set at its end, if the attempt has asked other tasks of its queue to wait. */
  holdsOthers = false
  /** Set once an attempt at a queued task has told or printed something. */
  hasLog = false
  hasReportedProgress = false
  /** Set if `ThreadPermit` has aborted the attempt. */
  isStopped = false
  /** Set once the leader gets a step that has succeeded. That step resets the count of attempts. */
  hasProgress = false
  /** The task has been told that this is its last attempt. */
  #isDeclaredLast = false
  /** Set once the task uses steps. */
  replay: Replay | undefined = undefined
  /** Replaces what the task returns or throws: after an uncaught error, or if its batch gives the task back. */
  forcedEnding: Ending | undefined = undefined
  /** The programs that the attempt has started without waiting for them, and that still run. */
  programs: Set<{ kill(signal: NodeJS.Signals): unknown }> | undefined = undefined
  /** Set while the task repeats recorded work. Publishing that work's progress would move a progress bar backwards. */
  #replayed: { progress?: unknown } | undefined
  #pausedAtMs: number | undefined
  #startedAtMs = realClock.nowMs()
  #end: AttemptEnd | undefined
  #isDiagnosed = false
  #controller: AbortController | undefined
  #aborted: AbortReason | undefined

  /** `at` is the position of the attempt in its chunk. */
  constructor(chunk: ThreadChunk, at: number, services: ContextServices) {
    this.id = chunk.ids[at]!
    this.index = chunk.indexes[at]!
    this.spec = chunk.specs?.[at] ?? chunk.spec
    this.services = services
    this.line = chunk.inputs[at]!
    const queued = this.spec.queue === undefined ? undefined : decodeQueuedInput(chunk.inputs[at]!)
    this.input = queued?.input ?? chunk.inputs[at]!
    const news = chunk.news?.[at]?.flatMap(line => JSON.parse(line) as JournalEntry[])
    this.journal =
      news === undefined ? queued?.extras?.journal : [...(queued?.extras?.journal ?? []), ...news]
    if (this.journal !== undefined && this.journal.length > 0) this.#replayed = {}
    this.extras = queued?.extras
    this.inlineBytes = queued?.extras?.inlineBytes
    const place = {
      jobId: queued?.taskId ?? this.spec.ownerId,
      index: queued === undefined ? this.index : 0,
    }
    this.context = new Context(this, place, chunk.numbers[at]!, services)
    this.diagnostics =
      queued &&
      diagnoseAttempt(() => ({
        queue: this.spec.queue!,
        task: this.spec.task,
        taskId: queued.taskId,
        attempt: this.context.attempt,
        workerId: this.context.workerId,
        trace: queued.extras?.trace,
      }))
  }

  get runMs(): number {
    return realClock.nowMs() - this.#startedAtMs
  }

  /** The time until the task's deadline. A task that has called a step has started in time. */
  get expiresInMs(): number {
    const { assignedAt } = this.spec
    if (assignedAt === undefined || this.replay !== undefined) return Infinity
    return (this.extras?.expiresInMs ?? Infinity) - elapsedMs(assignedAt, processMoment())
  }

  get mayRestart(): boolean {
    return mayBeginAgain({ spec: this.spec, input: this.line })
  }

  get isRunning(): boolean {
    return this.#end === undefined
  }

  get hasParked(): boolean {
    return this.#end === 'parked'
  }

  get isAborted(): boolean {
    return this.#aborted !== undefined
  }

  /** Whether the leader would plan no further attempt after a failure. */
  get isLast(): boolean {
    return (this.hasProgress ? 1 : this.context.attempt) >= this.maxAttempts
  }

  /** A call that throws is never retried. */
  get maxAttempts(): number {
    return this.spec.lane === 'call' ? 1 : (this.extras?.maxAttempts ?? this.spec.attempts ?? Infinity)
  }

  get origin(): Origin {
    return { id: this.id, name: nameOf(this), isRunning: this.isRunning }
  }

  /** Created when the task first asks for it. Most tasks never do, and a signal costs as much as a small task. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#aborted !== undefined) this.abort(this.#aborted)
    }
    return this.#controller.signal
  }

  reportProgress(value: unknown): void {
    if (this.replay?.isPastJournal === true) this.#replayed = undefined
    if (this.#replayed === undefined) this.services.output.progress(this, value)
    else this.#replayed.progress = value
  }

  /** An earlier attempt has reached each recorded call, and so has published the progress before it. */
  onStepCalled(name: unknown): void {
    if (this.#replayed?.progress !== undefined && this.journal!.some(entry => entry.name === name))
      this.#replayed = {}
  }

  /** The latest value may be new, for example if children have finished while the task was parked. */
  endReplay(): void {
    const progress = this.#replayed?.progress
    this.#replayed = undefined
    if (progress !== undefined && !this.isAborted) this.services.output.progress(this, progress)
  }

  /** The answer `true` binds. Otherwise a step that undoes the task's work would earn it further attempts. */
  declareIfLast(): boolean {
    if (this.spec.queue === undefined) throw new UsageError('isLastAttempt works only in a task of a queue')
    if (this.#aborted === undefined) return (this.#isDeclaredLast ||= this.isLast)
    if (this.#aborted === 'timeout' || this.#aborted === 'crashed') return this.isLast
    return this.failsByAbort
  }

  /** Whether the worker has had to stop an attempt that must not begin again. */
  get failsByAbort(): boolean {
    return this.#isInterrupted && !this.mayRestart && this.batchStage !== 'unstarted'
  }

  get #isInterrupted(): boolean {
    return this.#aborted === 'leaving' || this.#aborted === 'cutOff'
  }

  /** The wait for resources is no part of the run time. */
  restartClock(): void {
    this.#startedAtMs = realClock.nowMs()
  }

  /** The wait for a batch is no part of the run time, and uses none of the timeout. */
  pauseClock(): void {
    this.#pausedAtMs ??= realClock.nowMs()
    this.#tellTimeout(Infinity)
  }

  resumeClock(): void {
    if (this.#pausedAtMs === undefined) return
    this.#startedAtMs += realClock.nowMs() - this.#pausedAtMs
    this.#pausedAtMs = undefined
    this.#tellTimeout(this.spec.timeoutMs - this.runMs)
  }

  #tellTimeout(leftMs: number): void {
    if (this.spec.timeoutMs < Infinity) this.services.send({ type: 'timeout', id: this.id, leftMs })
  }

  abort(reason: AbortReason): void {
    this.#aborted ??= reason
    if (this.#isInterrupted && this.batchStage === 'unstarted') this.forcedEnding ??= UNSTARTED
    this.#controller?.abort(abortErrorOf(this.#aborted, this.spec.timeoutMs))
    // The task may never end, and what it returns does not count.
    this.#diagnose(
      this.forcedEnding ??
        (this.failsByAbort ? INTERRUPTED : endOfAborted(this.#aborted, this.spec.timeoutMs)),
    )
  }

  end(ending: Ending): ThreadOutcome {
    this.endReplay()
    const { end: given, json } = this.forcedEnding ?? ending
    const isFinal = this.#isDeclaredLast && given === 'failed' && postponementOf(ending) === undefined
    const end = isFinal ? 'unrecoverable' : given
    this.#end = end
    this.holdsOthers = this.spec.queue !== undefined && holdsOthers({ end, json })
    const { runMs, spec } = this
    const isLate = this.services.failsLateEnds && runMs > spec.timeoutMs
    this.#diagnose(isLate ? endOfAborted('timeout', spec.timeoutMs) : { end, json })
    return { id: this.id, end, json, runMs }
  }

  #diagnose(ending: Ending): void {
    if (!this.#isDiagnosed) this.diagnostics?.onEnded?.(ending)
    this.#isDiagnosed = true
  }
}

/** What a task sees of its attempt. All members are own and enumerable, so that `{ ...context }` has them. */
class Context implements TaskContext {
  /** All contexts share one getter, and so keep one hidden class. */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: Context) {
      return this.#running.signal
    },
  }

  readonly jobId: string
  readonly index: number
  readonly attempt: number
  readonly workerId: string
  readonly fencingToken: bigint
  readonly leaderToken: bigint
  readonly task: string
  readonly queue: string | undefined
  readonly taskId: string | undefined
  readonly restarts: number
  readonly maxAttempts: number | undefined
  readonly addedAtMs: number | undefined
  readonly ownId: string | undefined
  readonly key: string | undefined
  readonly orderKey: string | undefined
  readonly dedupKey: string | undefined
  readonly debounceKey: string | undefined
  declare readonly signal: AbortSignal
  readonly progress: TaskContext['progress']
  readonly log: TaskContext['log']
  readonly isLastAttempt: () => boolean
  readonly step: StepFunctions['step']
  readonly spawn: StepFunctions['spawn']
  readonly map: StepFunctions['map']
  readonly sleep: StepFunctions['sleep']
  readonly restart: StepFunctions['restart']
  readonly waitFor: StepFunctions['waitFor']
  readonly toJSON = contextToJson
  readonly #running: RunningAttempt

  constructor(
    running: RunningAttempt,
    { jobId, index }: Pick<TaskContext, 'jobId' | 'index'>,
    attempt: number,
    { nameIn, output, steps }: ContextServices,
  ) {
    const { spec, extras } = running
    this.#running = running
    this.jobId = jobId
    this.index = index
    this.attempt = attempt
    this.workerId = output.workerId
    this.fencingToken = spec.fencingToken
    this.leaderToken = spec.leaderToken
    this.task = nameIn(spec)
    this.queue = spec.queue
    this.taskId = spec.queue === undefined ? undefined : jobId
    this.restarts = extras?.restarts ?? 0
    this.maxAttempts = extras?.maxAttempts
    this.addedAtMs = extras?.addedAtMs
    this.ownId = extras?.ownId
    this.key = extras?.key
    this.orderKey = extras?.orderKey
    this.dedupKey = extras?.dedupKey
    this.debounceKey = extras?.debounceKey
    this.progress = value => running.reportProgress(value)
    this.log = (...values) => output.log(running, format(...values))
    this.isLastAttempt = () => running.declareIfLast()
    this.step = steps.functionOf(running, 'step')
    this.spawn = steps.functionOf(running, 'spawn')
    this.map = steps.functionOf(running, 'map')
    this.sleep = steps.functionOf(running, 'sleep')
    this.restart = steps.functionOf(running, 'restart')
    this.waitFor = steps.functionOf(running, 'waitFor')
    Object.defineProperty(this, 'signal', Context.#SIGNAL)
  }
}

/** JSON has no form for the tokens, the functions and the signal. `this` may be a copy with further fields. */
function contextToJson(this: object): object {
  return Object.fromEntries(
    Object.entries(this)
      .filter(([name, value]) => name !== 'signal' && typeof value !== 'function')
      .map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]),
  )
}
