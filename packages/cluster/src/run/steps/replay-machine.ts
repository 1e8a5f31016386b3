import { assert, type ConclaveError, type Machine } from '@conclave/core'
import { ENTRIES_LIMIT, ENTRY_BYTES, isRepeatable, MAX_JOURNAL_ENTRIES } from '../../tasks/journal-entry.ts'
import type { EntryEnd, JournalEntry } from '../../tasks/journal-entry.ts'
import { RETURNED, type Ending } from '../../tasks/outcome.ts'
import { DuplicateStepError, JournalLimitError, withoutStack } from '../../tasks/step-errors.ts'
import type { StepRequest } from '../../tasks/step-request.ts'
import { isLarge, isReference } from '../../values/value-reference.ts'
import { mismatchOf } from './mismatch.ts'
import type { JobCall, ReplayEffect, ReplayEvent, StepCall } from './replay-events.ts'

/** The inputs and values of one message. A thousand children with large inputs would not fit into a frame. */
const MAX_REQUEST_CHARS = 1024 * 1024

interface Call {
  readonly call: StepCall
  /** See `JournalEntry.after`. */
  readonly after: number
  isDelivered: boolean
  /** Only if its value is a reference. */
  value?: 'loading' | 'loaded'
}

/**
 * Decides what one attempt at a task with steps does: which steps run, in which order the task learns of ends, what the leader
 * must record, and when the attempt parks. It delivers one end per turn, so that every run of the task sees the same order.
 */
export class ReplayMachine implements Machine<ReplayEvent, ReplayEffect> {
  readonly wakeAtMs = undefined
  /** The durable entries, by name. */
  readonly #entries = new Map<string, JournalEntry>()
  /** The entries with an end, by its order. A lost message leaves a gap. */
  readonly #ended: (JournalEntry | undefined)[] = []
  /** How many ends have arrived without a gap. Only they count. */
  #seen = 0
  /** One more than the highest order that was delivered. */
  #after = 0
  readonly #calls = new Map<string, Call>()
  /** The ends that the task has called for and not got, the earliest last. An end that no call names holds up nothing. */
  readonly #due: { readonly name: string; readonly end: EntryEnd }[] = []
  /** The calls that the task waits for. */
  readonly #awaited = new Set<string>()
  /** The steps whose functions run, the jobs that are being submitted, and the children that are being prepared. */
  readonly #running = new Set<string>()
  /** The children with a large input that is not stored yet, and those behind them. So children keep their order. */
  readonly #preparing = new Set<string>()
  readonly #unconfirmed = new Map<string, StepRequest>()
  #unsent: StepRequest[] = []
  /** Whether the present leader sends new ends to this attempt. Each message subscribes. */
  #isSubscribed = false
  #finish: { readonly ending: Ending; readonly waitsForSteps: boolean } | undefined
  /** Replaces whatever the task returns afterwards. */
  #valueFailure: Ending | undefined
  #isAborted = false
  #hasEnded = false
  #needsTurn = false
  #effects: ReplayEffect[] = []

  get needsTurn(): boolean {
    return this.#needsTurn && !this.#hasEnded
  }

  /** Estimates the size of the journal with all requests. */
  get journalBytes(): number {
    let bytes = this.#calls.size * ENTRY_BYTES
    for (const { end } of this.#entries.values()) bytes += Buffer.byteLength(end?.value ?? '')
    for (const request of this.#unconfirmed.values())
      if (request.kind === 'step') bytes += Buffer.byteLength(request.value)
    return bytes
  }

  step(event: ReplayEvent): readonly ReplayEffect[] {
    this.#effects = []
    this.#needsTurn = true
    if (!this.#hasEnded) this.#handle(event)
    return this.#effects
  }

  #handle(event: ReplayEvent): void {
    switch (event.type) {
      case 'called':
        return this.#called(event.call)
      case 'awaited':
        if (this.#calls.get(event.name)?.isDelivered !== true) this.#awaited.add(event.name)
        return
      case 'ran': {
        const { name, status, value, runMs } = event
        this.#running.delete(name)
        const { after } = this.#calls.get(name)!
        return this.#request({ kind: 'step', name, after, status, value, runMs })
      }
      case 'submitted': {
        const { name, submission } = event
        this.#running.delete(name)
        const { call, after } = this.#calls.get(name)!
        const { task, options } = call as JobCall
        return this.#request({
          kind: 'job',
          name,
          after,
          task,
          allowFailures: options.allowFailures,
          ...submission,
        })
      }
      case 'prepared': {
        const { name } = event.call
        this.#stopRunning(name)
        return this.#request({ ...event.call, after: this.#calls.get(name)!.after })
      }
      case 'loaded':
        this.#calls.get(event.name)!.value = 'loaded'
        return
      case 'valueFailed':
        this.#stopRunning(event.name)
        // The task must not take this for a failed step, but another attempt may fare better.
        this.#valueFailure ??= { end: 'failed', json: event.error }
        return this.#finished(this.#valueFailure, undefined)
      case 'recorded':
        return this.#recorded(event.entries)
      case 'relinked':
        this.#unsent = [...this.#unconfirmed.values()]
        this.#isSubscribed = false
        return
      case 'returning':
        // These are the losers of races. They must not park the task.
        return this.#awaited.clear()
      case 'finished':
        return this.#finished(event.ending, event.thrownBy)
      case 'broken':
        return this.#end({ end: 'unrecoverable', json: event.error })
      case 'aborted':
        this.#isAborted = true
        return
      case 'turned':
        return this.#turned()
    }
  }

  #called(call: StepCall): void {
    if (this.#isAborted || this.#finish !== undefined) return
    const { name } = call
    if (this.#calls.has(name))
      return this.#fail(
        new DuplicateStepError(
          `the task uses the name '${name}' twice; in a loop, add the index to the name`,
        ),
      )
    if (this.#calls.size === MAX_JOURNAL_ENTRIES)
      return this.#fail(new JournalLimitError(`'${name}' cannot be recorded: ${ENTRIES_LIMIT}`))
    this.#calls.set(name, { call, after: this.#after, isDelivered: false })
    const entry = this.#entries.get(name)
    if (entry !== undefined) {
      this.#compare(call, entry)
      if (entry.end !== undefined && entry.end.order < this.#seen) this.#makeDue(name, entry.end)
    } else if (call.kind === 'step' || call.kind === 'job') this.#run(name)
    else if (call.kind === 'child' && (this.#preparing.size > 0 || isLarge(call.input))) {
      this.#preparing.add(name)
      this.#run(name)
    } else this.#request({ ...call, after: this.#after })
  }

  #run(name: string): void {
    this.#running.add(name)
    this.#effects.push({ type: 'run', name })
  }

  #stopRunning(name: string): void {
    this.#running.delete(name)
    this.#preparing.delete(name)
  }

  #request(request: StepRequest): void {
    // Another attempt with the same ticket may have been faster.
    if (this.#entries.has(request.name)) return
    this.#unconfirmed.set(request.name, request)
    this.#unsent.push(request)
  }

  #recorded(entries: readonly JournalEntry[]): void {
    for (const entry of entries) {
      const { name, end } = entry
      if (this.#entries.get(name)?.end !== undefined) continue
      this.#entries.set(name, entry)
      this.#unconfirmed.delete(name)
      if (end !== undefined) this.#ended[end.order] = entry
      const known = this.#calls.get(name)
      if (known !== undefined) this.#compare(known.call, entry)
    }
    for (let entry; (entry = this.#ended[this.#seen]) !== undefined; this.#seen++)
      if (this.#calls.has(entry.name)) this.#makeDue(entry.name, entry.end!)
  }

  #compare(call: StepCall, entry: JournalEntry): void {
    const error = mismatchOf(call, entry)
    if (error !== undefined) this.#fail(error)
  }

  #makeDue(name: string, end: EntryEnd): void {
    const at = this.#due.findIndex(other => other.end.order < end.order)
    this.#due.splice(at < 0 ? this.#due.length : at, 0, { name, end })
  }

  #finished(ending: Ending, thrownBy: string | undefined): void {
    const entry = thrownBy === undefined ? undefined : this.#entries.get(thrownBy)!
    const isRepeated = entry !== undefined && isRepeatable(entry)
    // A further attempt would get the same error from a child, a job or a wait.
    const isFinal = entry !== undefined && !isRepeated
    // The next attempt would run the siblings of a failed step again, while they still run here.
    this.#finish = {
      ending: this.#valueFailure ?? (isFinal ? { ...ending, end: 'unrecoverable' } : ending),
      waitsForSteps: isRepeated || this.#valueFailure !== undefined,
    }
    this.#turned()
  }

  #turned(): void {
    this.#needsTurn = false
    const isIdle = this.#running.size === 0
    if (this.#isAborted) {
      if (isIdle && (this.#finish !== undefined || this.#awaited.size > 0)) this.#end(RETURNED)
    } else if (this.#finish !== undefined) {
      const { ending, waitsForSteps } = this.#finish
      const isNeeded = ({ kind }: StepRequest): boolean =>
        kind === 'child' || (kind === 'step' && ending.end !== 'succeeded')
      const isBusy = waitsForSteps ? !isIdle : this.#preparing.size > 0
      if (isBusy || [...this.#unconfirmed.values()].some(isNeeded)) this.#send()
      else this.#end(ending)
    } else if (this.#due.length > 0) this.#deliver()
    else if (isIdle && this.#awaited.size > 0) this.#park()
    else this.#send()
  }

  #deliver(): void {
    const { name, end } = this.#due.at(-1)!
    const call = this.#calls.get(name)!
    // Later ends wait behind a large value, because their order decides races.
    if (isReference(end.value) && call.value !== 'loaded') {
      if (call.value === undefined) this.#effects.push({ type: 'load', name, reference: end.value })
      call.value = 'loading'
      return this.#send()
    }
    this.#due.pop()
    call.isDelivered = true
    this.#awaited.delete(name)
    this.#after = Math.max(this.#after, end.order + 1)
    this.#needsTurn = true
    this.#effects.push({ type: 'deliver', name, end })
  }

  #park(): void {
    const requests = [...this.#unconfirmed.values()]
    const chars = requests.reduce((sum, request) => sum + charsOf(request), 0)
    if (chars > MAX_REQUEST_CHARS || requests.some(({ kind }) => kind === 'step')) return this.#send()
    this.#end({ end: 'parked', json: JSON.stringify({ seen: this.#seen, requests }) })
  }

  #send(): void {
    // An attempt that only waits for its own steps needs no subscription, because each request gets an answer.
    const mustSubscribe = !this.#isSubscribed && [...this.#awaited].some(name => !this.#running.has(name))
    if (this.#unsent.length === 0 && !mustSubscribe) return
    this.#isSubscribed = true
    let requests: StepRequest[] = []
    let chars = 0
    for (const request of this.#unsent.splice(0)) {
      if (chars > MAX_REQUEST_CHARS) {
        this.#effects.push({ type: 'send', requests: { seen: this.#seen, requests } })
        ;[requests, chars] = [[], 0]
      }
      requests.push(request)
      chars += charsOf(request)
    }
    this.#effects.push({ type: 'send', requests: { seen: this.#seen, requests } })
  }

  /** The task cannot catch such an error. A `catch` would take it for a failed step, and might undo finished work. */
  #fail(error: ConclaveError): void {
    this.#end({ end: 'unrecoverable', json: JSON.stringify(withoutStack(error)) })
  }

  #end(ending: Ending): void {
    if (!this.#hasEnded) this.#effects.push({ type: 'end', ending })
    this.#hasEnded = true
  }

  validate(): void {
    for (const name of this.#unconfirmed.keys())
      assert(!this.#entries.has(name), 'the journal has no unconfirmed request')
    for (const [at, { name, end }] of this.#due.entries()) {
      assert(!this.#calls.get(name)!.isDelivered, 'each end is delivered once')
      assert(end.order < (this.#due[at - 1]?.end.order ?? this.#seen), 'due ends are in order')
    }
  }

  inspect(): { readonly seen: number; readonly running: number; readonly unconfirmed: number } {
    return { seen: this.#seen, running: this.#running.size, unconfirmed: this.#unconfirmed.size }
  }
}

function charsOf(request: StepRequest): number {
  if (request.kind === 'child') return request.input.length
  return request.kind === 'step' ? request.value.length : 0
}
