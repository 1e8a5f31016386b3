import { AsyncLocalStorage } from 'node:async_hooks'
import { nodeClock, YoungMap } from '@conclave/core'
import type { Ending } from '../../tasks/outcome.ts'
import { crashOf, PROGRAM_GRACE_MS, type AbortReason } from '../../tasks/task-abort.ts'
import { describeThrown, failureOf } from '../../tasks/task-error.ts'
import { MAX_CALL_CHARS } from '../../tasks/task.ts'
import { decodeValue, encodeValue, encodingOf } from '../../tasks/value-encoding.ts'
import { resultOwnerOf } from '../../values/queued-owner.ts'
import { ThreadValues } from '../../values/thread-values.ts'
import { isLarge, isReference } from '../../values/value-reference.ts'
import { IDLE } from '../run-events.ts'
import { ThreadMemory } from '../thread-memory.ts'
import type { ThreadChunk, ThreadCommand, ThreadData, ThreadMessage } from '../thread-messages.ts'
import { RunningAttempt } from './attempt.ts'
import { AttemptWaits } from './attempt-waits.ts'
import type { LoadedTasks } from './load-tasks.ts'
import { markPrograms } from './mark-programs.ts'
import { ThreadResources } from './resources.ts'
import { HolderDisplay } from './show-holder.ts'
import { StepHost } from './step-host.ts'
import { TaskOutput } from './task-output.ts'
import { ThreadJobs } from './thread-jobs.ts'

/** The code of a step's function. */
interface StepScope {
  readonly attempt: RunningAttempt
  readonly step: string
}

/** Runs attempts inside a task thread. It knows which attempt each callback, error, line of output and program belongs to. */
export class AttemptHost {
  readonly #data: ThreadData
  readonly #tasks: LoadedTasks
  readonly #send: (message: ThreadMessage) => void
  readonly #memory: ThreadMemory
  readonly #output: TaskOutput
  readonly #services: { readonly output: TaskOutput; readonly steps: StepHost }
  readonly #values: ThreadValues
  readonly #waits: AttemptWaits
  readonly #jobs: ThreadJobs
  readonly #resources = new ThreadResources()
  readonly #current = new AsyncLocalStorage<RunningAttempt | StepScope>()
  /** The attempts that wait for a promise, by id. */
  readonly #waiting = new YoungMap<number, RunningAttempt>()
  #holders: HolderDisplay | undefined
  /** In a thread that is not shared: lets the next attempt begin. */
  #onFree: (() => void) | undefined
  #isWakingNode = false
  #isClosed = false

  /** Call this before the user's modules load, because they may keep the functions that it replaces. */
  constructor(data: ThreadData, tasks: LoadedTasks, send: (message: ThreadMessage) => void) {
    this.#data = data
    this.#tasks = tasks
    this.#send = send
    this.#memory = new ThreadMemory(data.memory)
    this.#output = new TaskOutput(data.workerId, this.#memory, send)
    this.#values = new ThreadValues(data.valuesFolder, (number, question) =>
      send({ type: 'value', number, question }),
    )
    this.#jobs = new ThreadJobs(this.#values, (number, question) => send({ type: 'job', number, question }))
    const steps = new StepHost({
      values: this.#values,
      jobsOf: attempt => this.#jobs.portsOf(attempt),
      send,
      wakeNode: () => this.#wakeNodeSoon(),
      end: (attempt, ending) => this.#end(attempt, ending),
      nameOf: task => tasks.nameOf(task),
      runStep: (attempt, step, run) => this.#current.run({ attempt, step }, run),
      currentStep: () => (this.#current.getStore() as Partial<StepScope> | undefined)?.step,
    })
    this.#services = { output: this.#output, steps }
    const current = (): RunningAttempt | undefined => this.#attempt
    this.#waits = new AttemptWaits(current, waits => send({ type: 'waits', waits }))
    this.#output.capture('stdout', current)
    this.#output.capture('stderr', current)
    markPrograms(current, ({ id }) => {
      send({ type: 'program', id })
      return `${data.programMark}${id}`
    })
  }

  /** Call this when the modules have loaded. Until then, an uncaught error ends the thread. */
  start(): void {
    if (this.#data.isShared) this.#holders = new HolderDisplay(this.#memory, () => this.#attempt?.id)
    // A program with its own handlers expects that such errors do no harm.
    const isAlone = (name: string): boolean => process.listenerCount(name) === 1
    process.prependListener(
      'uncaughtException',
      error => isAlone('uncaughtException') && this.#onUncaught(error, false),
    )
    process.prependListener('unhandledRejection', error => {
      if (!isAlone('unhandledRejection')) return
      // Without any handler for rejections, Node.js would call the program's handler for exceptions.
      if (isAlone('uncaughtException')) this.#onUncaught(error, true)
      else process.emit('uncaughtException', error as Error)
    })
    process.on('exit', () => {
      const attempt = this.#attempt
      if (attempt !== undefined) this.#send({ type: 'exiting', id: attempt.id })
    })
  }

  perform(command: ThreadCommand): void {
    if (!this.#data.isShared) this.#memory.beat(IDLE)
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
      case 'deadlock':
        return this.#waits.fail(command.id, command.reason)
      case 'abort':
        return this.#abort(command.id, command.reason)
      case 'close':
        this.#isClosed = true
        return void this.#resources.close().then(errors => this.#send({ type: 'closed', errors }))
    }
  }

  /** The attempt whose code runs. */
  get #attempt(): RunningAttempt | undefined {
    const scope = this.#current.getStore()
    return scope instanceof RunningAttempt ? scope : scope?.attempt
  }

  async #runChunk(chunk: ThreadChunk): Promise<void> {
    for (let at = 0; at < chunk.ids.length && this.#memory.begin(chunk.firstTicket + at); at++) {
      const attempt = new RunningAttempt(chunk, at, this.#services)
      this.#run(attempt)
      // The promise of a task that parks never settles.
      if (attempt.isRunning && !this.#data.isShared)
        await new Promise<void>(resolve => (this.#onFree = resolve))
    }
    if (!this.#data.isShared) this.#send({ type: 'outcomes' })
  }

  /** Creates no promise for a synchronous task, because a promise costs as much as a small task. */
  #run(attempt: RunningAttempt): void {
    const { input } = attempt
    const succeed = (json: string): void => this.#finish(attempt, { end: 'succeeded', json })
    const fail = (error: unknown): void => this.#finish(attempt, failureOf(describeThrown(error)), error)
    let result: string | Promise<string>
    this.#holders?.enter(attempt.id)
    try {
      const isReady = this.#resources.areOpen && !isReference(input)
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
      await this.#resources.open()
    }
    const text = isReference(input) ? await this.#values.load(attempt.spec.ownerId, input) : input
    attempt.signal.throwIfAborted()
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
      const value = this.#tasks.find(attempt.spec.task)(decodeValue(input), attempt.context)
      // Query builders and promise libraries return objects that are no `Promise`.
      if (typeof (value as PromiseLike<unknown> | null | undefined)?.then !== 'function')
        return this.#encode(attempt, value, input)
      return Promise.resolve(value).then(awaited => this.#encode(attempt, awaited, input))
    }
    const around = attempt.diagnostics?.around
    return this.#current.run(attempt, around === undefined ? call : () => around(call))
  }

  #encode(
    { spec, context, replay, inlineBytes }: RunningAttempt,
    value: unknown,
    input: string,
  ): string | Promise<string> {
    const json = encodeValue(value, 'result', encodingOf(input))
    if (inlineBytes === undefined ? !isLarge(json) : Buffer.byteLength(json) <= inlineBytes) return json
    replay?.onReturning()
    if (context.taskId !== undefined) return this.#values.store(resultOwnerOf(context.taskId), json)
    if (spec.lane !== 'call') return this.#values.store(spec.ownerId, json)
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
    // The attempt may have failed only because its resources were closed.
    if (this.#isClosed) return
    this.#output.reportDropped()
    const wasFilling = this.#memory.isFilling
    if (!this.#memory.write(outcome)) this.#send({ type: 'outcomes', outcome })
    else if (!wasFilling && this.#memory.isFilling) this.#send({ type: 'outcomes' })
    else if (this.#data.isShared) this.#wakeNodeSoon()
  }

  /** One message has the requests, and announces the outcomes, of this turn of the event loop. */
  #wakeNodeSoon(): void {
    if (this.#isWakingNode) return
    this.#isWakingNode = true
    setImmediate(() => {
      this.#isWakingNode = false
      const mail = this.#services.steps.takeMail()
      this.#send(mail === undefined ? { type: 'outcomes' } : { type: 'steps', ...mail })
    })
  }

  #abort(id: number, reason: AbortReason): void {
    const attempt = this.#waiting.get(id)
    if (attempt === undefined) return
    this.#current.run(attempt, () => attempt.abort(reason))
    attempt.replay?.abort()
    const { programs } = attempt
    if (programs === undefined) return
    // The node finds programs only on Linux.
    nodeClock.setTimer(PROGRAM_GRACE_MS, () => {
      for (const program of programs) program.kill('SIGKILL')
    })
  }

  #onUncaught(thrown: unknown, isRejection: boolean): void {
    const attempt = this.#attempt
    const error = describeThrown(thrown)
    if (attempt?.isRunning === true) attempt.crash ??= crashOf(error)
    else if (attempt !== undefined)
      this.#output.log(attempt, `uncaught after the end of the task: ${error.stack ?? error.message}`)
    this.#send({ type: 'uncaught', error, isRejection, origin: attempt?.origin })
  }
}
