import {
  ClosedError,
  deferred,
  MachineRunner,
  messageOf,
  uuid,
  type Logger,
  type Platform,
  type Timer,
} from '@conclave/core'
import { AttemptRecorder } from '../base/tasks/attempt-log.ts'
import { crashOf } from '../base/tasks/task-abort.ts'
import { describeThrown, summaryOf } from '../base/tasks/task-error.ts'
import { RetryLaterError } from '../base/tasks/retry-later.ts'
import type { NodeValues } from '../storage/values/node-values.ts'
import type { RemoteValues, ValueAnswer, ValueQuestion } from '../storage/values/thread-values.ts'
import { BorrowedThread, type HostPort } from './borrowed-thread.ts'
import type { CodeRecord } from './code/code-record.ts'
import type { JobResponder } from './job-questions.ts'
import { LazyResults } from './lazy-results.ts'
import { printToLog, printUnchanged, type TaskOutputMode } from './printer.ts'
import { Programs } from './programs.ts'
import type { AttemptOutcome, AttemptStart, EndReason, RunEffect, RunEvent } from './run-events.ts'
import { RunMachine, type RunLimits } from './run-machine.ts'
import { PermitRelay } from './permit/permit-relay.ts'
import type { WorkerPermit } from './permit/worker-permit.ts'
import { describeCode, type LoadedCode, type TaskCode } from './task-code.ts'
import type { TaskModuleError } from './task-module-error.ts'
import {
  ThreadHandle,
  threadProgram,
  type RunningThread,
  type ThreadHandler,
  type ThreadReport,
} from './thread-handle.ts'
import type { AttemptWait, OwnedEvents, StepLine, StepMail } from './thread-messages.ts'

/** How long a thread may take to close its resources. A thread with a stuck attempt holds a slot meanwhile. */
const CLOSE_MS: Readonly<Record<EndReason, number>> = {
  unused: 5_000,
  closing: 5_000,
  stuck: 500,
  blocked: 0,
}
/** After this time, the node says that a thread is still loading. */
const SLOW_LOAD_MS = 30_000

export interface TaskRunnerOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly limits: RunLimits
  /** Set if the attempts run in the thread of an application. Then the runner starts no thread. */
  readonly host?: HostPort | undefined
  readonly modules: readonly URL[]
  readonly imports: readonly string[]
  readonly maxTaskHeapMb?: number | undefined
  readonly taskOutput?: TaskOutputMode | undefined
  readonly workerId: string
  readonly jobs: JobResponder
  readonly permit?: WorkerPermit | undefined
  /** Hears why no thread of a runner can start, and `undefined` when one has started again. */
  readonly health?: { setLoadFailure(workerId: string, reason: string | undefined): void } | undefined
  /** For large inputs and results. */
  readonly values: Pick<NodeValues, 'folder' | 'share' | 'obtain'> | RemoteValues
}

export interface TaskRunnerHandler {
  /** The attempts have stopped. `place` is the number of their thread. */
  onEnded(outcomes: readonly AttemptOutcome[], place: number): void
  onBegun(starts: readonly AttemptStart[]): void
  onEvents(events: OwnedEvents): void
  onSteps(lines: readonly StepLine[]): void
  /** An attempt at a queued task has called `progress`. */
  onProgress(report: StepLine): void
  onWaits(waits: readonly AttemptWait[]): void
  /** Calls `onPong` when a leader has answered all earlier steps. */
  onPing(onPong: () => void): void
}

/** Runs attempts in threads, as the `RunMachine` decides. A busy task cannot block the node, and the node survives its threads. */
export class TaskRunner {
  readonly machine: RunMachine
  readonly lazyResults: Pick<LazyResults, 'allowFrom' | 'collect'>
  readonly #options: TaskRunnerOptions
  readonly #handler: TaskRunnerHandler
  readonly #runner: MachineRunner<RunEvent, RunEffect>
  readonly #threads = new Map<number, RunningThread>()
  readonly #programs: Programs
  readonly #permits: PermitRelay
  readonly #loaded = deferred<LoadedCode>()
  readonly #drained = deferred<void>()
  readonly #closed = deferred<void>()
  #program: URL | undefined
  #code: TaskCode | undefined
  #record: CodeRecord | undefined
  #loadError: string | undefined
  #nextId = 1
  /** See `ThreadPermit.checkStep`. */
  #inheritedId = 0

  constructor(options: TaskRunnerOptions, handler: TaskRunnerHandler) {
    this.#options = options
    this.#handler = handler
    this.#programs = new Programs(uuid(options.platform.random))
    this.machine = new RunMachine({ ...options.limits, isBorrowed: options.host !== undefined })
    this.#runner = new MachineRunner(this.machine, options.platform.clock, {
      run: effect => this.#perform(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
    // A thread that is not shared needs its node for the next chunk anyway.
    const shared = options.limits.threads === undefined ? new Map() : this.#threads
    this.lazyResults = new LazyResults(options.platform.clock, shared)
    this.#permits = new PermitRelay({
      clock: options.platform.clock,
      permit: options.permit,
      hasOwnThreads: options.host === undefined,
      isBusy: () => this.machine.isBusy,
      step: event => this.step(event),
      sendToAll: command => this.#threads.forEach(thread => thread.send(command)),
      lastId: () => this.#nextId - 1,
    })
    // If the runner is closed before it is started, nobody handles this rejection.
    this.#loaded.promise.catch(() => {})
  }

  /** Why the last thread could not load the modules, until another thread can. */
  get loadError(): string | undefined {
    return this.#loadError
  }

  /** Starts the threads, and resolves when the first has loaded the modules. Throws `TaskModuleError`. */
  start(): Promise<LoadedCode> {
    if (this.#options.host === undefined) this.#program = threadProgram()
    this.step({ type: 'start' })
    return this.#loaded.promise
  }

  /** Returns the first of `count` consecutive ids for attempts. */
  reserveIds(count: number): number {
    return (this.#nextId += count) - count
  }

  step(event: RunEvent): void {
    if (event.type === 'cutOff') this.#permits.onLapse()
    this.#runner.step(event)
  }

  /** Passes durable entries of their journals to running attempts. */
  tellAttempts(news: readonly (readonly [id: number, entries: string])[]): void {
    const commands = new Map<number, { type: 'journal'; ids: number[]; lines: string[] }>()
    for (const [id, entries] of news) {
      const { attempt, thread } = this.machine.find(id) ?? {}
      if (attempt === undefined || thread === undefined) continue
      ;(attempt.news ??= []).push(entries)
      if (!commands.has(thread)) commands.set(thread, { type: 'journal', ids: [], lines: [] })
      commands.get(thread)!.ids.push(id)
      commands.get(thread)!.lines.push(entries)
    }
    for (const [thread, command] of commands) this.#threads.get(thread)?.send(command)
  }

  /** Takes the ids of the backlogs with a limit of concurrency. */
  tellLimited(backlogIds: readonly string[]): void {
    this.#permits.setLimited(backlogIds)
  }

  /** Fails the waits of a running attempt. */
  tellDeadlock(id: number, reason: string): void {
    const found = this.machine.find(id)
    if (found !== undefined) this.#threads.get(found.thread)?.send({ type: 'deadlock', id, reason })
  }

  /** Lets the running attempts repeat their unconfirmed requests. */
  tellRelinked(): void {
    this.#inheritedId = this.#nextId - 1
    for (const thread of this.#threads.values()) thread.send({ type: 'relinked' })
  }

  /** Returns the attempts that have not begun, and aborts the others after this time. Resolves when no attempt is left. */
  leave(withinMs: number): Promise<void> {
    this.lazyResults.collect()
    this.step({ type: 'leave', withinMs })
    return this.#drained.promise
  }

  /** Ends all threads, even if attempts are running. The threads close their resources first. */
  async close(): Promise<void> {
    this.#loaded.reject(new ClosedError('the threads of tasks'))
    this.#drained.resolve()
    this.lazyResults.collect()
    this.step({ type: 'close' })
    await this.#closed.promise
    this.#permits.close()
    await this.#programs.kill()
  }

  #perform(effect: RunEffect): void {
    switch (effect.type) {
      case 'startThread':
        return this.#startThread(effect.thread, effect.isShared)
      case 'give':
        this.#permits.resume()
        return this.#threads.get(effect.thread)?.give(effect.attempts)
      case 'look':
        return this.#threads.get(effect.thread)?.look(effect.withdraw)
      case 'abort':
        return this.#threads.get(effect.thread)?.send({ type: 'abort', id: effect.id, reason: effect.reason })
      case 'endPrograms':
        return effect.isUrgent ? void this.#programs.kill([effect.id]) : this.#programs.end(effect.id)
      case 'endThread':
        return void this.#endThread(effect.thread, effect.reason)
      case 'abandoned':
        return this.#options.logger.log('warn', 'a handler did not end when its signal was aborted', {
          task: effect.task,
        })
      case 'usability': {
        const reason = effect.isUsable
          ? undefined
          : (this.#loadError ?? 'its new threads hang or exit before their first task')
        return this.#options.health?.setLoadFailure(this.#options.workerId, reason)
      }
      case 'begun':
        return this.#handler.onBegun(effect.starts)
      case 'ended':
        this.#options.jobs.onEnded(effect.outcomes)
        return this.#handler.onEnded(effect.outcomes, effect.place)
      case 'drained':
        return this.#drained.resolve()
      case 'closed':
        return this.#closed.resolve()
    }
  }

  #startThread(thread: number, isShared: boolean): void {
    const { platform, logger, modules, imports, workerId, values, maxTaskHeapMb, host } = this.#options
    if (host !== undefined) {
      this.#threads.set(thread, new BorrowedThread(host, this.#handlerOf(thread)))
      return this.#onReport(thread, { type: 'loaded', tasks: [], code: new Map() })
    }
    const program = this.#findProgram()
    const data = {
      modules: modules.map(String),
      imports,
      code: this.#code,
      record: this.#record,
      workerId,
      isShared,
      valuesFolder: values.folder,
      programMark: this.#programs.mark,
    }
    const warn = (): void =>
      logger.log('warn', 'a thread is still loading the task modules', { modules: data.modules.join(', ') })
    const slow: Timer = platform.clock.setTimer(SLOW_LOAD_MS, warn, { unref: true })
    const print = this.#options.taskOutput === 'log' ? printToLog(logger) : printUnchanged
    const options = { program, data, maxTaskHeapMb, print, clock: platform.clock }
    this.#threads.set(thread, new ThreadHandle(options, this.#handlerOf(thread, slow)))
  }

  /** An installation has a copy of the program in memory, for the time after its files are removed. */
  #findProgram(): URL {
    try {
      return threadProgram()
    } catch {
      // The thread reports the missing file, like a missing module.
      return this.#program!
    }
  }

  /** The first report, or the end of the thread, cancels `slow`. */
  #handlerOf(thread: number, slow?: Timer): ThreadHandler {
    return {
      onReport: report => {
        slow?.cancel()
        this.#onReport(thread, report)
      },
      onNews: news => this.step({ type: 'threadSeen', thread, ...news }),
      onUnloadable: error => this.#onUnloadable(error),
      onEnded: crash => {
        slow?.cancel()
        this.#threads.delete(thread)
        this.step({ type: 'threadEnded', thread, crash })
      },
    }
  }

  async #endThread(thread: number, reason: EndReason): Promise<void> {
    const { logger } = this.#options
    if (reason === 'stuck') logger.log('warn', 'a task did not end when its signal was aborted')
    if (reason === 'blocked') logger.log('warn', 'a task has blocked its thread, so its neighbours run again')
    const isClosed = await this.#threads.get(thread)?.end(CLOSE_MS[reason])
    if (isClosed === false) logger.log('warn', 'a thread has ended before its resources were closed')
  }

  #onUnloadable(error: TaskModuleError): void {
    if (this.#code === undefined) return this.#loaded.reject(error)
    if (error.message !== this.#loadError)
      this.#options.logger.log('error', 'a thread cannot start, so this node has fewer slots', {
        reason: error.message,
      })
    this.#loadError = error.message
  }

  #onReport(thread: number, report: ThreadReport): void {
    switch (report.type) {
      case 'loaded':
        this.#code ??= report.code!
        this.#record ??= report.record
        this.#loadError = undefined
        if (report.code !== undefined) this.#loaded.resolve(describeCode(report.tasks, report.code))
        return this.step({ type: 'threadLoaded', thread })
      case 'value':
        return void this.#answer(report.question).then(answer =>
          this.#threads.get(thread)?.send({ type: 'value', number: report.number, answer }),
        )
      case 'job':
        return void this.#options.jobs
          .answer(report.question)
          .then(
            answer => ({ answer }),
            (error: unknown) => ({ answer: {}, error: describeThrown(error) }),
          )
          .then(reply => this.#threads.get(thread)?.send({ type: 'job', number: report.number, ...reply }))
      case 'output':
        return report.owned && this.#onEvents(report.owned)
      case 'steps':
        return this.#onSteps(thread, report)
      case 'calling': {
        const attempt = this.machine.find(report.id)?.attempt
        return attempt && this.#handler.onBegun([{ attempt, atMs: this.#options.platform.clock.nowMs() }])
      }
      case 'needsPermit':
        return this.#permits.grant()
      case 'stopped':
        return this.step({ type: 'attemptStopped', thread, id: report.id })
      case 'timeout':
        return this.step({ type: 'timeoutChanged', thread, id: report.id, leftMs: report.leftMs })
      case 'strayed':
        return this.#options.logger.log('warn', 'a task has parked while it awaited work outside of a step', {
          task: report.task,
          taskId: report.taskId,
          advice: 'move that work into a step; the task stays parked until its open wait ends',
        })
      case 'waits':
        // An attempt may wait for a task behind it in its own chunk.
        if (this.#options.limits.threads === undefined) this.#threads.get(thread)?.look(true)
        return this.#handler.onWaits(report.waits)
      case 'opening':
      case 'opened':
        return this.step({ type: 'threadOpening', thread, isOver: report.type === 'opened' })
      case 'program':
        return this.step({ type: 'programStarted', thread, id: report.id })
      case 'uncaught':
        return this.#onUncaught(thread, report)
      case 'closed':
        for (const error of report.errors)
          this.#options.logger.log('warn', 'a resource failed to close', { reason: summaryOf(error) })
    }
  }

  #onEvents(owned: OwnedEvents): void {
    const attempt = owned.attemptId === undefined ? undefined : this.machine.find(owned.attemptId)?.attempt
    if (attempt !== undefined)
      for (const event of owned.events) (attempt.recorder ??= new AttemptRecorder()).add(event)
    this.#handler.onEvents(owned)
    const last = owned.events.findLast(event => event.type === 'progress')
    if (attempt === undefined || last === undefined) return
    const line = JSON.stringify([last.atMs, last.value])
    this.#handler.onProgress({ id: attempt.id, backlogId: attempt.spec.ownerId, index: attempt.index, line })
  }

  #onSteps(thread: number, { ids, lines, hasPing }: StepMail): void {
    const own: StepLine[] = []
    for (const [at, id] of ids.entries()) {
      const attempt = this.machine.find(id)?.attempt
      if (attempt !== undefined)
        own.push({ id, backlogId: attempt.spec.ownerId, index: attempt.index, line: lines[at]! })
    }
    this.#handler.onSteps(own)
    const asker = this.#threads.get(thread)
    if (hasPing) this.#handler.onPing(() => asker?.send({ type: 'pong', inheritedId: this.#inheritedId }))
  }

  #onUncaught(
    thread: number,
    { error, isRejection, origin }: ThreadReport & { readonly type: 'uncaught' },
  ): void {
    if (origin?.isRunning === true) {
      this.step({ type: 'attemptCrashed', thread, id: origin.id, failure: crashOf(error) })
    } else {
      const what = isRejection ? 'an unhandled rejection' : 'an uncaught error'
      const where = origin === undefined ? 'outside of all tasks' : 'after the end of its task'
      this.#options.logger.log('warn', `${what} ${where}`, { ...origin?.name, reason: summaryOf(error) })
    }
    if (!isRejection) this.step({ type: 'threadTainted', thread })
  }

  async #answer(question: ValueQuestion): Promise<ValueAnswer> {
    const { values } = this.#options
    try {
      if (values.folder === undefined) {
        if (question.type === 'put') return { reference: await values.put(question.jobId, question.text) }
        if (question.type === 'obtain') return { text: await values.get(question.jobId, question.reference) }
      } else {
        if (question.type === 'share') return { reference: await values.share(question.jobId, question.key) }
        if (question.type === 'obtain') await values.obtain(question.jobId, question.reference)
      }
      return {}
    } catch (error) {
      if (error instanceof RetryLaterError) return { failure: messageOf(error.cause), delayMs: error.delayMs }
      return { failure: messageOf(error) }
    }
  }
}
