import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { onNextTurn, realClock, YoungMap, type Clock } from '@conclave/core'
import { isLogWanted } from '../../base/tasks/attempt-log.ts'
import { stampOf } from '../../base/tasks/job-stamp.ts'
import { withMiddleware, type TaskMiddleware } from '../../base/tasks/middleware.ts'
import { RETURNED, type Ending } from '../../base/tasks/outcome.ts'
import { PROGRAM_GRACE_MS, type AbortReason } from '../../base/tasks/task-abort.ts'
import { describeThrown, failureOf } from '../../base/tasks/task-error.ts'
import { functionNameOf, MAX_CALL_CHARS } from '../../base/tasks/task.ts'
import { decodeValue, encodeValue, encodingOf } from '../../base/tasks/value-encoding.ts'
import { resultOwnerOf } from '../../storage/values/queued-owner.ts'
import { ThreadValues } from '../../storage/values/thread-values.ts'
import { isLarge, isReference } from '../../storage/values/value-reference.ts'
import { IDLE, type AttemptSpec, type ThreadOutcome } from '../run-events.ts'
import { ThreadMemory } from '../thread-memory.ts'
import type { ThreadChunk, ThreadCommand, ThreadData, ThreadMessage } from '../thread-messages.ts'
import { RunningAttempt, type ContextServices } from './attempt.ts'
import { AttemptWaits } from './attempt-waits.ts'
import { currentAttempt, currentStep, runIsolated } from './current-attempt.ts'
import type { LoadedTasks } from './load-tasks.ts'
import { ThreadPermit } from '../permit/thread-permit.ts'
import type { ThreadResources } from './resources.ts'
import { HolderDisplay } from './show-holder.ts'
import { StepHost } from './step-host.ts'
import { TaskOutput } from './task-output.ts'
import { ThreadJobs } from './thread-jobs.ts'

/** Ends the preparation of an attempt that may not start any more. */
const REFUSED = new Error('the attempt may not start')

export interface HostOptions extends Pick<ThreadData, 'workerId' | 'isShared' | 'memory' | 'valuesFolder'> {
  readonly tasks: Pick<LoadedTasks, 'find' | 'nameOf'>
  /** Present in the thread of an application. `tasks` then gets the names that `nameIn` returns. */
  readonly handlers?: HostedHandlers
  readonly resources: ThreadResources
  readonly send: (message: ThreadMessage) => void
  /** Runs inside the middleware that the thread's modules have defined. */
  readonly middleware?: readonly TaskMiddleware[]
  /** See `ContextServices.clock`. */
  readonly clock?: Clock | undefined
  readonly observer?: AttemptObserver
  readonly claim?: StartGate | undefined
}

/** What a host must know about the names of handlers. */
export interface HostedHandlers {
  nameIn(spec: AttemptSpec): string
  /** Returns `JobRecord.handlerQueue` for a map over this task. */
  queueOf(task: string): string | undefined
}

/** Returns whether an attempt may begin. After `false`, the node takes back all attempts that have not begun. */
export type StartGate = (chunk: ThreadChunk, at: number) => boolean

/** Follows the attempts of a host. An aborted attempt may never end. */
export interface AttemptObserver {
  onCalled(attempt: RunningAttempt): void
  onAborted(attempt: RunningAttempt, reason: AbortReason): void
  onEnded(attempt: RunningAttempt, outcome: ThreadOutcome): void
}

/** Runs attempts, in a task thread or in the thread of an application. It knows which attempt each callback belongs to. */
export class AttemptHost {
  readonly output: TaskOutput
  readonly #options: HostOptions
  readonly #send: (message: ThreadMessage) => void
  readonly #memory: ThreadMemory
  readonly #services: ContextServices & { readonly steps: StepHost }
  readonly #values: ThreadValues
  readonly #waits: AttemptWaits
  readonly #jobs: ThreadJobs
  readonly #permit: ThreadPermit
  readonly #resources: ThreadResources
  /** The attempts that wait for a promise, by id. */
  readonly #waiting = new YoungMap<number, RunningAttempt>()
  #holders: HolderDisplay | undefined
  /** In a thread that is not shared: lets the next attempt begin. */
  #onFree: (() => void) | undefined
  #isWakingNode = false
  #isClosed = false

  constructor(data: HostOptions) {
    const { tasks, handlers, send } = data
    this.#options = data
    this.#resources = data.resources
    this.#send = send
    this.#memory = new ThreadMemory(data.memory)
    this.output = new TaskOutput(data.workerId, this.#memory, send)
    this.#values = new ThreadValues(data.valuesFolder, (number, question) =>
      send({ type: 'value', number, question }),
    )
    this.#jobs = new ThreadJobs(this.#values, (number, question) => send({ type: 'job', number, question }))
    this.#permit = new ThreadPermit({
      ask: () => send({ type: 'needsPermit' }),
      wakeNode: () => this.#wakeNodeSoon(),
      stop: mustStop => {
        for (const each of this.running)
          if (mustStop({ spec: each.spec, number: each.context.attempt, input: each.line })) this.#stop(each)
      },
    })
    const steps = new StepHost({
      permit: this.#permit,
      values: this.#values,
      jobsOf: attempt => this.#jobs.portsOf(attempt, task => handlers?.queueOf(task)),
      send,
      wakeNode: () => this.#wakeNodeSoon(),
      end: (attempt, ending) => this.#end(attempt, ending),
      nameOf: task => tasks.nameOf(task),
      runStep: (attempt, step, run, tries) => runIsolated({ attempt, step, tries }, run),
      currentStep,
    })
    this.#waits = new AttemptWaits(waits => send({ type: 'waits', waits }))
    this.#services = {
      output: this.output,
      permit: this.#permit,
      clock: data.clock ?? realClock,
      runInHostContext: AsyncLocalStorage.snapshot(),
      send,
      steps,
      waits: this.#waits,
      nameIn: spec => handlers?.nameIn(spec) ?? functionNameOf(spec.task),
      failsLateEnds: !data.isShared || handlers !== undefined,
    }
  }

  /** The attempts for which a closing worker waits. */
  get running(): RunningAttempt[] {
    return [...this.#waiting.values()].filter(({ isAborted }) => !isAborted)
  }

  /** The node has ended, so the leader will move all attempts that still run. */
  abortAll(): void {
    this.#isClosed = true
    for (const { id } of this.running) this.#abort(id, 'leaving')
  }

  /** Lets the node see which attempt blocks a shared thread. This slows down each callback of the thread. */
  showHolders(): void {
    this.#holders = new HolderDisplay(this.#memory, () => currentAttempt()?.id)
  }

  perform(command: ThreadCommand): void {
    if (!this.#options.isShared) this.#memory.beat(IDLE)
    switch (command.type) {
      case 'run':
        return void this.#runChunk(command.chunk)
      case 'value':
        return this.#values.onAnswer(command.number, command.answer)
      case 'job':
        return this.#jobs.onAnswer(command.number, command.answer, command.error)
      case 'journal':
        return this.#services.steps.onJournal(command.ids, command.lines)
      case 'relinked':
        return this.#services.steps.onRelinked()
      case 'pong':
        return this.#permit.onPong(command.inheritedId)
      case 'permit':
        return this.#permit.onAnswer(command.untilMs, command.staleId, command.lapsedId)
      case 'terms':
        return this.#permit.onNotice(command.notice)
      case 'deadlock':
        return this.#waits.fail(command.id, command.reason)
      case 'abort':
        return this.#onAbort(command.id, command.reason)
      case 'close':
        this.#isClosed = true
        return void this.#resources.close().then(errors => this.#send({ type: 'closed', errors }))
    }
  }

  async #runChunk(chunk: ThreadChunk): Promise<void> {
    for (let at = 0; at < chunk.ids.length; at++) {
      while (this.#mustWait(chunk, at)) await this.#permit.renewal()
      if (this.#isRefused(chunk, at) || !this.#memory.begin(chunk.firstTicket + at)) break
      const attempt = new RunningAttempt(chunk, at, this.#services)
      this.#run(attempt)
      // The promise of a task that parks never settles.
      if (attempt.isRunning && !this.#options.isShared)
        await new Promise<void>(resolve => (this.#onFree = resolve))
      // The node takes the rest of the chunk back.
      if (attempt.holdsOthers) break
    }
    if (!this.#options.isShared) this.#send({ type: 'outcomes' })
  }

  /** A host with a claim shares its node's thread, so nobody voids the ticket in between. */
  #isRefused(chunk: ThreadChunk, at: number): boolean {
    const { claim } = this.#options
    return (
      claim !== undefined && (((chunk.firstTicket + at) | 0) !== this.#memory.nextTicket || !claim(chunk, at))
    )
  }

  /** Tickets begin in order, so a chunk also waits behind an earlier chunk. A refusal withdraws both. */
  #mustWait({ spec, firstTicket }: ThreadChunk, at: number): boolean {
    const distance = (firstTicket + at - this.#memory.nextTicket) | 0
    if (distance !== 0) return distance > 0 && this.#permit.isAwaited
    return spec.lane !== 'call' && !this.#permit.isValid
  }

  /** Creates no promise for a synchronous task, because a promise costs as much as a small task. */
  #run(attempt: RunningAttempt): void {
    const { input } = attempt
    const succeed = (json: string): void => this.#finish(attempt, { end: 'succeeded', json })
    const fail = (error: unknown): void => {
      if (error === REFUSED) return this.#end(attempt, RETURNED)
      attempt.settledWith = error
      this.#finish(attempt, failureOf(describeThrown(error)), error)
    }
    let result: string | Promise<string>
    this.#holders?.enter(attempt.id)
    try {
      const isReady = this.#resources.areOpen && !isReference(input) && attempt.expiresInMs > 0
      result = isReady ? this.#call(attempt, input) : this.#prepareAndCall(attempt, input)
    } catch (error) {
      return fail(error)
    } finally {
      this.#holders?.leave()
    }
    if (typeof result === 'string') return succeed(result)
    if (attempt.isRunning) this.#waiting.set(attempt.id, attempt)
    result.then(succeed, fail)
  }

  /** Resources and their programs belong to no attempt. */
  async #prepareAndCall(attempt: RunningAttempt, input: string): Promise<string> {
    if (!this.#resources.areOpen) {
      this.#send({ type: 'opening' })
      await this.#resources.open().finally(() => {
        attempt.restartClock()
        this.#send({ type: 'opened' })
      })
    }
    const text = isReference(input) ? await this.#values.load(attempt.spec.ownerId, input) : input
    // Both can take long.
    let verdict
    while ((verdict = this.#permit.check(attempt, attempt.expiresInMs)) === 'wait' && !attempt.isAborted)
      await this.#permit.renewal()
    attempt.signal.throwIfAborted()
    if (verdict !== 'start') throw REFUSED
    this.#holders?.enter(attempt.id)
    try {
      return this.#call(attempt, text)
    } finally {
      this.#holders?.leave()
    }
  }

  /** Returns the text of the result. */
  #call(attempt: RunningAttempt, input: string): string | Promise<string> {
    const call = (): string | Promise<string> => {
      const { tasks, handlers, middleware, observer } = this.#options
      const task = tasks.find(handlers?.nameIn(attempt.spec) ?? attempt.spec.task)
      const decoded = decodeValue(input)
      attempt.isCalled = true
      attempt.handler = task.unbound ?? task
      attempt.calledWith = decoded
      observer?.onCalled(attempt)
      if (attempt.spec.isPaced) this.#send({ type: 'calling', id: attempt.id })
      const value = withMiddleware(task, middleware)(decoded, attempt.context)
      // Query builders and promise libraries return objects that are no `Promise`.
      if (typeof (value as PromiseLike<unknown> | null | undefined)?.then !== 'function')
        return this.#encode(attempt, value, input)
      return Promise.resolve(value).then(awaited => this.#encode(attempt, awaited, input))
    }
    const around = attempt.diagnostics?.around
    return runIsolated(attempt, () => {
      try {
        return around === undefined ? call() : around(call)
      } finally {
        if (this.#options.observer !== undefined) attempt.asyncContext = new AsyncResource('ConclaveTask')
      }
    })
  }

  #encode(attempt: RunningAttempt, value: unknown, input: string): string | Promise<string> {
    const { spec, context, replay, inlineBytes } = attempt
    attempt.settledWith = value
    const encoding = encodingOf(input)
    // A flow may return `Promise.all` of sleeps, and of steps without a value.
    const hasVoids =
      replay !== undefined && encoding !== 'rich' && Array.isArray(value) && value.includes(undefined)
    const json = encodeValue(
      hasVoids ? Array.from(value, (item: unknown) => item ?? null) : value,
      'result',
      encoding,
    )
    if (inlineBytes === undefined ? !isLarge(json) : Buffer.byteLength(json) <= inlineBytes) return json
    replay?.onReturning()
    if (context.taskId !== undefined) return this.#values.store(resultOwnerOf(context.taskId), json)
    if (spec.lane !== 'call') return this.#values.store(spec.ownerId, json + stampOf(spec.submittedAtMs))
    // The result of a call goes directly to its caller.
    if (json.length <= MAX_CALL_CHARS) return json
    throw new Error(
      `the result has ${json.length} characters as JSON, and the limit for calls is ${MAX_CALL_CHARS}`,
    )
  }

  /** The task has returned or thrown. With steps, its attempt may have ended already, or may need a confirmation first. */
  #finish(attempt: RunningAttempt, ending: Ending, thrown?: unknown): void {
    if (attempt.replay === undefined) return this.#end(attempt, ending)
    if (attempt.isRunning) this.#waiting.set(attempt.id, attempt)
    else this.#services.steps.noticeStray(attempt)
    attempt.replay.finish(ending, thrown)
  }

  #end(attempt: RunningAttempt, ending: Ending): void {
    this.#onFree?.()
    this.#onFree = undefined
    if (this.#waiting.size > 0) this.#waiting.delete(attempt.id)
    this.#waits.forget(attempt.id)
    const outcome = attempt.end(ending)
    this.#options.observer?.onEnded(attempt, outcome)
    // The attempt may have failed only because its resources were closed.
    if (this.#isClosed) return
    this.output.reportDropped()
    const wasFilling = this.#memory.isFilling
    // In the shared memory, the outcome could overtake the messages with the attempt's last lines, or with its stop.
    const followsLog = attempt.hasLog && (attempt.hasReportedProgress || isLogWanted(outcome, attempt.line))
    if (followsLog || attempt.isStopped || !this.#memory.write(outcome))
      this.#send({ type: 'outcomes', outcome })
    else if (!wasFilling && this.#memory.isFilling) this.#send({ type: 'outcomes' })
    else if (this.#options.isShared && !this.#mayWait(attempt, outcome)) this.#wakeNodeSoon()
  }

  /** See `LazyResults`. A failure plans the next attempt, and a flow may have children that its end must cancel. */
  #mayWait({ replay, spec }: RunningAttempt, { id, end }: ThreadOutcome): boolean {
    return (
      end === 'succeeded' && replay === undefined && spec.lane !== 'call' && this.#memory.isLookPromised(id)
    )
  }

  /** One message has the requests, and announces the outcomes, of this turn of the event loop. */
  #wakeNodeSoon(): void {
    if (this.#isWakingNode) return
    this.#isWakingNode = true
    onNextTurn(() => {
      this.#isWakingNode = false
      const mail = this.#services.steps.takeMail()
      this.#send(mail === undefined ? { type: 'outcomes' } : { type: 'steps', ...mail })
    })
  }

  #stop(attempt: RunningAttempt): void {
    attempt.isStopped = true
    this.#send({ type: 'stopped', id: attempt.id })
    this.#abort(attempt.id, 'cutOff')
  }

  /** A leaving node aborts all attempts, each in its own message. No batch may start between these messages. */
  #onAbort(id: number, reason: AbortReason): void {
    if (reason !== 'leaving') this.#abort(id, reason)
    else if (this.#waiting.get(id)?.isAborted === false)
      for (const each of this.running) this.#abort(each.id, reason)
  }

  #abort(id: number, reason: AbortReason): void {
    const attempt = this.#waiting.get(id)
    if (attempt === undefined || attempt.isAborted) return
    runIsolated(attempt, () => attempt.abort(reason))
    this.#options.observer?.onAborted(attempt, reason)
    attempt.replay?.abort()
    const { programs } = attempt
    if (programs === undefined) return
    // The node finds programs only on Linux.
    realClock.setTimer(PROGRAM_GRACE_MS, () => {
      for (const program of programs) program.kill('SIGKILL')
    })
  }
}
