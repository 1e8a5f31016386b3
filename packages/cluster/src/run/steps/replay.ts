import { types } from 'node:util'
import { messageOf, UsageError, type Timer } from '@conclave/core'
import {
  ALWAYS_INLINE_BYTES,
  inlineBytesOf,
  type EntryEnd,
  type JournalEntry,
} from '../../base/tasks/journal-entry.ts'
import type { JobSummary, MapInputs, MapOptions, MappedJob } from '../../base/tasks/mapped-job.ts'
import type { Ending, TaskEnd } from '../../base/tasks/outcome.ts'
import { postponementOf, RetryLaterError } from '../../base/tasks/retry-later.ts'
import { reviveError } from '../../base/tasks/step-errors.ts'
import type {
  RestartOptions,
  SpawnOptions,
  StepFunctions,
  StepOptions,
  WaitForOptions,
} from '../../base/tasks/step-functions.ts'
import type { StepRequests, Submission } from '../../base/tasks/step-request.ts'
import { TaskAbortedError } from '../../base/tasks/task-abort.ts'
import { describeThrown, failureOf, type TaskError } from '../../base/tasks/task-error.ts'
import { decodeValue, encodeValue, type ValueEncoding } from '../../base/tasks/value-encoding.ts'
import { decodeReference, isLarge } from '../../storage/values/value-reference.ts'
import { hasLimits, LimitedRuns, type StepRun } from './limited-runs.ts'
import type { ChildCall, JobCall, ReplayEvent, StepCall } from './replay-events.ts'
import { ReplayMachine } from './replay-machine.ts'
import {
  childCall,
  eventCall,
  jobCall,
  restartCall,
  sleepCall,
  stepAttemptsOf,
  stepCall,
} from './step-calls.ts'
import { WatchedPromise } from './watched-promise.ts'

/** Runs a step, submits a job, or prepares a child. */
type Run = (attempt: number) => void

interface OpenCall {
  readonly kind: StepCall['kind']
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
  readonly run: Run | undefined
}

/** The count of a step that has `attempts` of its own. */
export interface StepTries {
  readonly number: number
  readonly maxAttempts: number
}

/** What `map` needs. */
export interface JobPorts {
  /** Resolves to the id of the job when that is durable. Reads no inputs if an earlier attempt has submitted it. */
  submit(call: JobCall, inputs: MapInputs<unknown>): Promise<string>
  open(summary: JobSummary): MappedJob<unknown>
}

/** Keeps the values that are too large for the log. */
export interface ValuePorts {
  /** Resolves to a reference, which stays valid for as long as a task needs it. */
  store(text: string): Promise<string>
  load(reference: string): Promise<string>
}

/** What a `Replay` needs from the place where it runs. */
export interface ReplayPorts {
  /** The queue of the task. */
  readonly queue: string
  /** The encoding of the task's input. */
  readonly encoding?: ValueEncoding
  readonly jobs: JobPorts
  readonly values: ValuePorts
  nowMs(): number
  setTimer(delayMs: number, action: () => void): Timer
  /** The reason of the attempt's signal. */
  abortReason(): unknown
  /** Call `turn` once, when no microtask is left. */
  requestTurn(): void
  send(requests: StepRequests): void
  /** Called in each turn in which the task is past its recorded work. */
  onCaughtUp?(): void
  /** Called once. The task's code may never go on after this. */
  end(ending: Ending): void
  /** Returns the name of an exported task. */
  nameOf(task: unknown): string | undefined
  /** Whether the node's session and its leader let this attempt begin a step. After a promise, ask again. Default: always. */
  mayRun?(): boolean | Promise<void>
  /** Calls `run`. In all code that `run` starts, `currentStep` returns the name. */
  runStep(name: string, run: () => unknown, tries?: StepTries): unknown
  currentStep(): string | undefined
}

/** Connects the code of one attempt with its `ReplayMachine`. It needs no thread. */
export class Replay {
  readonly #machine = new ReplayMachine()
  readonly #ports: ReplayPorts
  readonly #calls = new Map<string, OpenCall>()
  /** Set once a step has limits of its own. */
  #runs: LimitedRuns | undefined
  /** The name of the call that has rejected with each error. */
  #thrownBy: Map<unknown, string> | undefined
  /** The large values that wait for their delivery, by name. */
  #loaded: Map<string, string> | undefined
  /** Resolves when the last child is prepared. */
  #preparing: Promise<void> | undefined
  /** The calls that wait for `mayRun`. */
  #postponed: Set<string> | undefined
  #isTurnRequested = false
  #isRestarting = false

  /** For the task's context. */
  readonly functions = {
    step: (name: string, run: StepRun, options?: StepOptions) =>
      this.#call(stepCall(name, run, options), attempt => this.#run(name, run, options, attempt)),
    spawn: (name: string, task: unknown, input?: unknown, options?: SpawnOptions) => {
      const child = { task: this.#nameOf(task, 'spawn'), input, parentQueue: this.#ports.queue }
      const call = childCall(name, child, options)
      return this.#call(call, () => this.#prepare(call))
    },
    map: (name: string, task: unknown, inputs: MapInputs<unknown>, options?: MapOptions) => {
      const call = jobCall(name, this.#nameOf(task, 'map'), inputs, options)
      return this.#call(call, () => this.#submit(call, inputs))
    },
    sleep: (name: string, ms: number) => this.#call(sleepCall(name, ms)),
    waitFor: (name: string, options?: WaitForOptions) => this.#call(eventCall(name, options)),
    restart: (input: unknown, options?: RestartOptions) => this.#restart(input, options),
  } as StepFunctions

  constructor(ports: ReplayPorts) {
    this.#ports = ports
  }

  /** Whether the task has got all recorded ends. */
  get isPastJournal(): boolean {
    return this.#machine.isPastJournal
  }

  /** Takes the journal of the assignment, and each later message of the leader. */
  onRecorded(entries: readonly JournalEntry[]): void {
    this.#step({ type: 'recorded', entries })
  }

  onRelinked(): void {
    this.#step({ type: 'relinked' })
  }

  /** Lets the leader send the ends that this attempt has not seen. */
  askForNews(): void {
    this.#ports.send({ seen: this.#machine.inspect().seen, requests: [] })
  }

  /** The task has returned, but its result is not stored yet. */
  onReturning(): void {
    this.#step({ type: 'returning' })
  }

  /** The task has returned, or has thrown `thrown`. */
  finish(ending: Ending, thrown?: unknown): void {
    // The task has not waited for `restart`.
    if (this.#isRestarting) return
    const causedBy = this.#thrownBy && [...partsOf(thrown)].flatMap(part => this.#thrownBy!.get(part) ?? [])
    this.#step({ type: 'finished', ending, thrownBy: this.#thrownBy?.get(thrown), causedBy })
  }

  abort(): void {
    this.#step({ type: 'aborted' })
    this.#runs?.abort(this.#ports.abortReason())
    for (const name of this.#postponed ?? []) this.#step({ type: 'refused', name })
    this.#postponed?.clear()
  }

  turn(): void {
    this.#isTurnRequested = false
    if (this.#machine.hasCaughtUp) this.#ports.onCaughtUp?.()
    this.#step({ type: 'turned' })
  }

  #call(call: StepCall, run?: Run): Promise<unknown> {
    const { name } = call
    this.#refuseInsideStep(`'${name}'`)
    const { promise, resolve, reject } = WatchedPromise.open({
      name,
      onAwaited: () => this.#step({ type: 'awaited', name }),
      onLost: winner => this.#step({ type: 'lost', name, winner }),
    })
    this.#calls.set(name, { kind: call.kind, resolve, reject, run })
    this.#step({ type: 'called', call })
    return promise
  }

  #refuseInsideStep(what: string): void {
    const outer = this.#ports.currentStep()
    if (outer !== undefined)
      throw new UsageError(`${what} is inside the step '${outer}', which a later run skips; move it out`)
  }

  #restart(input: unknown, options: RestartOptions | undefined): Promise<never> {
    this.#refuseInsideStep('restart')
    const restart = restartCall(input, this.#ports.encoding, options)
    this.#isRestarting = true
    if (isLarge(restart.input)) {
      this.onReturning()
      this.#ports.values
        .store(restart.input)
        .then(
          reference => this.#step({ type: 'restarted', restart: { ...restart, input: reference } }),
          this.#interruption('restart'),
        )
    } else this.#step({ type: 'restarted', restart })
    return new Promise(() => {})
  }

  #nameOf(task: unknown, caller: string): string {
    const name = typeof task === 'function' ? this.#ports.nameOf(task) : (task as string)
    if (name !== undefined || typeof task !== 'function') return name!
    throw new UsageError(
      `${caller} cannot run the function '${task.name}', because no task module exports it, and it is no handler of this worker`,
    )
  }

  #step(event: ReplayEvent): void {
    for (const effect of this.#machine.step(event)) {
      if (effect.type === 'run') this.#begin(effect.name, effect.attempt)
      else if (effect.type === 'deliver') this.#deliver(effect.name, effect.end)
      else if (effect.type === 'load') this.#load(effect.name, effect.reference)
      else if (effect.type === 'send') this.#ports.send(effect.requests)
      else {
        this.#runs?.abort(new TaskAbortedError('ended'))
        this.#postponed?.clear()
        this.#ports.end(effect.ending)
      }
    }
    if (this.#isTurnRequested || !this.#machine.needsTurn) return
    this.#isTurnRequested = true
    this.#ports.requestTurn()
  }

  #begin(name: string, attempt: number): void {
    const verdict = this.#ports.mayRun?.() ?? true
    if (verdict === true) return this.#calls.get(name)!.run!(attempt)
    if (verdict === false) return this.#step({ type: 'refused', name })
    const postponed = (this.#postponed ??= new Set()).add(name)
    void verdict.then(() => postponed.delete(name) && this.#step({ type: 'permitted', name }))
  }

  #run(name: string, run: StepRun, options: StepOptions | undefined, attempt: number): void {
    const startedAtMs = this.#ports.nowMs()
    const record = (status: TaskEnd, value: string, isFinal?: boolean): void => {
      const runMs = Math.round(this.#ports.nowMs() - startedAtMs)
      this.#step({ type: 'ran', name, status, value, runMs, isFinal })
    }
    const fail = (error: unknown): void => {
      const { end, json } = failureOf(describeThrown(error))
      // The step has not failed, so it loses no attempt, and no `catch` must undo earlier steps.
      if (postponementOf({ end, json }) !== undefined) this.#step({ type: 'interrupted', name, error: json })
      else record('failed', json, end === 'unrecoverable')
    }
    const succeed = (value: unknown): void => {
      let text: string
      try {
        // JSON would turn `undefined` into `null`.
        text = encodeValue(value, `step('${name}')`, value === undefined ? 'rich' : options?.encoding)
      } catch (error) {
        return this.#break(describeThrown(error))
      }
      const bytes = Buffer.byteLength(text)
      if (bytes <= ALWAYS_INLINE_BYTES || bytes <= inlineBytesOf(this.#machine.journalBytes))
        return record('succeeded', text)
      this.#ports.values
        .store(text)
        .then(reference => record('succeeded', reference), this.#interruption(name))
    }
    // Only a step with limits gets an argument.
    const limited = (): unknown =>
      (this.#runs ??= new LimitedRuns(this.#ports)).run(run, { name, attempt, timeoutMs: options?.timeoutMs })
    const maxAttempts = stepAttemptsOf(options)
    const tries = maxAttempts === undefined ? undefined : { number: attempt, maxAttempts }
    try {
      const result = this.#ports.runStep(name, hasLimits(options) ? limited : (run as () => unknown), tries)
      Promise.resolve(result).then(succeed, fail)
    } catch (error) {
      fail(error)
    }
  }

  /** The inputs count as the code of a step, because a replay skips them too. */
  #submit(call: JobCall, inputs: MapInputs<unknown>): void {
    const { name } = call
    const record = (submission: Submission): void => this.#step({ type: 'submitted', name, submission })
    ;(this.#ports.runStep(name, () => this.#ports.jobs.submit(call, inputs)) as Promise<string>).then(
      jobId => record({ jobId }),
      (error: unknown) => record({ error: JSON.stringify(describeThrown(error)) }),
    )
  }

  /** After a failure, the later children fail too, because they would overtake this child. */
  #prepare(call: ChildCall): void {
    const prepared = Promise.resolve(this.#preparing).then(async () => {
      if (!isLarge(call.input)) return this.#step({ type: 'prepared', call })
      const input = await this.#ports.values.store(call.input)
      const placing = { ...call.placing, inputOwner: decodeReference(input).owner }
      this.#step({ type: 'prepared', call: { ...call, input, placing } })
    })
    this.#preparing = prepared
    prepared.catch(this.#interruption(call.name))
  }

  #load(name: string, reference: string): void {
    this.#ports.values.load(reference).then(text => {
      ;(this.#loaded ??= new Map()).set(name, text)
      this.#step({ type: 'loaded', name })
    }, this.#interruption(name))
  }

  #interruption(name: string): (cause: unknown) => void {
    return cause => {
      const message = `the large value of '${name}' is not available: ${messageOf(cause)}`
      this.#step({
        type: 'interrupted',
        name,
        error: JSON.stringify(
          cause instanceof RetryLaterError
            ? describeThrown(cause)
            : ({ name: 'Error', message } satisfies TaskError),
        ),
      })
    }
  }

  /** A further attempt would repeat the effects of the step, and could not record it either. */
  #break(error: TaskError): void {
    this.#step({ type: 'broken', error: JSON.stringify(error) })
  }

  #deliver(name: string, { status, value }: EntryEnd): void {
    const promise = this.#calls.get(name)!
    if (status === 'succeeded') {
      // The journal has `null` as its value.
      if (promise.kind === 'sleep') return promise.resolve(undefined)
      const decoded = decodeValue(this.#loaded?.get(name) ?? value)
      this.#loaded?.delete(name)
      return promise.resolve(promise.kind === 'job' ? this.#ports.jobs.open(decoded as JobSummary) : decoded)
    }
    const error = reviveError(JSON.parse(value) as TaskError)
    ;(this.#thrownBy ??= new Map()).set(error, name)
    promise.reject(error)
  }
}

/** Returns an error, its causes, and the parts of each `AggregateError` among them. */
function partsOf(thrown: unknown): Set<unknown> {
  const parts = new Set([thrown])
  for (const part of parts) {
    // Only data properties count, because a getter may throw.
    const read = (key: string): unknown =>
      part instanceof Error || types.isNativeError(part)
        ? Object.getOwnPropertyDescriptor(part, key)?.value
        : undefined
    const errors = read('errors')
    for (const each of [read('cause'), ...(Array.isArray(errors) ? (errors as unknown[]) : [])])
      parts.add(each)
  }
  return parts
}
