import { assert, type ConclaveError, type Machine } from '@conclave/core'
import { withCauses } from '../../base/tasks/failure-causes.ts'
import {
  ENTRIES_LIMIT,
  ENTRY_BYTES,
  isReadyStep,
  isRepeatable,
  MAX_JOURNAL_ENTRIES,
} from '../../base/tasks/journal-entry.ts'
import type { EntryEnd, JournalEntry } from '../../base/tasks/journal-entry.ts'
import { RETURNED, type Ending } from '../../base/tasks/outcome.ts'
import { DuplicateStepError, JournalLimitError, withoutStack } from '../../base/tasks/step-errors.ts'
import {
  encodeRestart,
  type Restart,
  type StepRequest,
  type StepRequests,
} from '../../base/tasks/step-request.ts'
import { isLarge, isReference } from '../../storage/values/value-reference.ts'
import { openCallsOf, type CallState } from './call-state.ts'
import { EventWaits } from './event-waits.ts'
import { causesOf, rivalsOfSleep } from './failure-causes.ts'
import { mismatchOf } from './mismatch.ts'
import type { JobCall, ReplayEffect, ReplayEvent, StepCall } from './replay-events.ts'
import { RequestOutbox } from './request-outbox.ts'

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
  /** Like `#after`, but it includes the events that were held back for the losers of races. */
  #reached = 0
  /** How many ends the task has got, and the call of the last. */
  #deliveries = 0
  #last: CallState | undefined
  readonly #calls = new Map<string, CallState>()
  /** Set once the task waits for an event. */
  #waits: EventWaits | undefined
  /** The ends that the task has called for and not got, the earliest last. An end that no call names holds up nothing. */
  readonly #due: { readonly name: string; readonly end: EntryEnd }[] = []
  /** The calls that the task waits for. */
  readonly #awaited = new Set<string>()
  /** The steps whose functions run, the jobs that are being submitted, and the children that are being prepared. */
  readonly #running = new Set<string>()
  /** The children with a large input that is not stored yet, and those behind them. So children keep their order. */
  readonly #preparing = new Set<string>()
  readonly #outbox = new RequestOutbox()
  /** Whether the present leader sends new ends to this attempt. Each message subscribes. */
  #isSubscribed = false
  #finish: { readonly ending: Ending; readonly waitsForSteps: boolean } | undefined
  /** Replaces whatever the task returns afterwards. */
  #interruption: Ending | undefined
  #isAborted = false
  #hasEnded = false
  #needsTurn = false
  #effects: ReplayEffect[] = []

  get needsTurn(): boolean {
    return this.#needsTurn && !this.#hasEnded
  }

  /** Whether the task has made all recorded calls, and has got their ends. */
  get isPastJournal(): boolean {
    return this.#due.length === 0 && this.#reached >= this.#seen && this.#calls.size >= this.#entries.size
  }

  /** Changed code may skip recorded ends, so a running step counts too. Ask between turns, when every branch has made its call. */
  get hasCaughtUp(): boolean {
    return this.isPastJournal || (this.#due.length === 0 && this.#running.size > 0)
  }

  /** Estimates the size of the journal with all requests. */
  get journalBytes(): number {
    let bytes = this.#calls.size * ENTRY_BYTES
    for (const { end } of this.#entries.values()) bytes += Buffer.byteLength(end?.value ?? '')
    for (const request of this.#outbox.unconfirmed)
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
        return this.#onAwaited(this.#calls.get(event.name))
      case 'lost': {
        const state = this.#calls.get(event.name)
        if (state !== undefined) state.lostTo = event.winner
        return
      }
      case 'ran':
        return this.#ran(event)
      case 'permitted': {
        const state = this.#calls.get(event.name)!
        // Another attempt with the same ticket may have recorded the step meanwhile.
        const isRecorded = this.#entries.get(event.name)?.end !== undefined
        return isRecorded ? this.#stopRunning(event.name) : this.#run(state, state.run)
      }
      case 'refused':
        this.#stopRunning(event.name)
        this.#finish = { ending: RETURNED, waitsForSteps: true }
        return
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
      case 'interrupted':
        this.#stopRunning(event.name)
        // The task must not take this for a failed step, but another attempt may fare better.
        this.#interruption ??= { end: 'failed', json: event.error }
        return this.#finished(this.#interruption)
      case 'recorded':
        return this.#recorded(event.entries)
      case 'relinked':
        this.#outbox.resend()
        this.#isSubscribed = false
        return
      case 'returning':
        // These are the losers of races. They must not park the task.
        return this.#awaited.clear()
      case 'finished':
        return this.#finished(event.ending, event.thrownBy, event.causedBy)
      case 'restarted':
        return this.#restarted(event.restart)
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
    const state: CallState = { call, after: this.#after, begunAt: this.#deliveries }
    this.#calls.set(name, state)
    if (call.kind === 'event') (this.#waits ??= new EventWaits(this.#entries)).add(state)
    const entry = this.#entries.get(name)
    if (entry !== undefined) {
      this.#follow(state, entry)
      if (entry.end !== undefined && entry.end.order < this.#seen) this.#makeDue(name, entry.end)
    } else if (call.kind === 'step' || call.kind === 'job') this.#run(state)
    else if (call.kind === 'event') this.#requestEvent(state)
    else if (call.kind === 'child' && (this.#preparing.size > 0 || isLarge(call.input))) {
      this.#preparing.add(name)
      this.#run(state)
    } else this.#request({ ...call, after: this.#after })
  }

  #onAwaited(state: CallState | undefined): void {
    if (state === undefined) return
    state.awaitedAt ??= this.#deliveries
    if (state.deliveredAt !== undefined) return
    const { name } = state.call
    state.lostTo = undefined
    this.#awaited.add(name)
    if (this.#waits?.held.delete(state) === true) this.#makeDue(name, this.#entries.get(name)!.end!)
  }

  #run(state: CallState, attempt = 1): void {
    const { name } = state.call
    state.run = attempt
    this.#running.add(name)
    this.#effects.push({ type: 'run', name, attempt })
  }

  #ran({ name, status, value, runMs, isFinal }: Extract<ReplayEvent, { type: 'ran' }>): void {
    this.#running.delete(name)
    const { call, after, run = 1 } = this.#calls.get(name)!
    const request = { kind: 'step', name, after, status, value, runMs } as const
    const { attempts, backoff } = call as Extract<StepCall, { kind: 'step' }>
    if (attempts === undefined) return this.#request(request)
    const runsAgain = status === 'failed' && run < attempts && isFinal !== true
    this.#request({ ...request, attempts: run, retry: runsAgain ? { backoff } : undefined })
  }

  #requestEvent(wait: CallState): void {
    const losers = (wait.losers = this.#waits!.losersFor(wait))
    this.#outbox.add({
      ...(wait.call as Extract<StepCall, { kind: 'event' }>),
      after: wait.after,
      losers: losers.length === 0 ? undefined : losers,
      isAhead: this.#waits!.isAhead(wait) || undefined,
    })
  }

  #stopRunning(name: string): void {
    this.#running.delete(name)
    this.#preparing.delete(name)
  }

  #request(request: StepRequest): void {
    // Another attempt with the same ticket may have been faster.
    const entry = this.#entries.get(request.name)
    if (entry === undefined || (entry.kind === 'step' && entry.end === undefined)) this.#outbox.add(request)
  }

  #recorded(entries: readonly JournalEntry[]): void {
    for (const entry of entries) {
      const { name, end } = entry
      this.#outbox.confirm(entry)
      if (this.#entries.get(name)?.end !== undefined) continue
      this.#entries.set(name, entry)
      if (end !== undefined) this.#ended[end.order] = entry
      const known = this.#calls.get(name)
      if (known !== undefined) this.#follow(known, entry)
    }
    for (let entry; (entry = this.#ended[this.#seen]) !== undefined; this.#seen++)
      if (this.#calls.has(entry.name)) this.#makeDue(entry.name, entry.end!)
  }

  /** Compares a call with its entry, and runs a step again whose backoff is over. */
  #follow(state: CallState, entry: JournalEntry): void {
    const error = mismatchOf(state.call, entry)
    if (error !== undefined) return this.#fail(error)
    if (!isReadyStep(entry) || this.#isAborted || this.#finish !== undefined) return
    const attempt = entry.attempts! + 1
    if (attempt > (state.run ?? 0) && !this.#running.has(entry.name)) this.#run(state, attempt)
  }

  #makeDue(name: string, end: EntryEnd): void {
    const at = this.#due.findIndex(other => other.end.order < end.order)
    this.#due.splice(at < 0 ? this.#due.length : at, 0, { name, end })
  }

  #finished(ending: Ending, thrownBy?: string, causedBy: readonly string[] = []): void {
    if (this.#finish?.ending === RETURNED) return this.#turned()
    if (this.#interruption !== undefined) this.#finish = { ending: this.#interruption, waitsForSteps: true }
    else if (ending.end === 'succeeded') this.#finish = { ending, waitsForSteps: false }
    else {
      const names = thrownBy === undefined ? causedBy : [thrownBy]
      const thrown = names.map(name => this.#calls.get(name)!)
      // A further attempt would get the same error from a child, a job, a wait, or a step that has had its attempts.
      const isFinal = thrownBy !== undefined && !isRepeatable(this.#entries.get(thrownBy)!)
      const causes = causesOf([...this.#calls.values()], thrown, this.#last)
      // Even an empty list says something: no caught failure is the cause, however similar its error is.
      const hasCauses =
        causes.unhandled.length + causes.others.length > 0 ||
        this.#ended.some(each => each?.end!.status === 'failed')
      const failure: Ending = isFinal ? { ...ending, end: 'unrecoverable' } : ending
      this.#finish = {
        ending: hasCauses ? withCauses(failure, causes) : failure,
        // The next attempt would run the siblings of a failed step again, while they still run here.
        waitsForSteps: names
          .map(name => this.#entries.get(name)!)
          .some(entry => entry.kind === 'step' || isRepeatable(entry)),
      }
    }
    this.#turned()
  }

  #restarted(restart: Omit<Restart, 'read'>): void {
    const read = [...this.#calls.values()]
      .filter(({ call, deliveredAt }) => call.kind === 'event' && deliveredAt !== undefined)
      .map(({ call }) => call.name)
    const json = encodeRestart({ ...restart, read })
    // The next round must not run beside the steps of this round.
    this.#finish ??= { ending: { end: 'parked', json }, waitsForSteps: true }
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
      if (isBusy || this.#outbox.unconfirmed.some(isNeeded)) this.#send()
      else this.#end(ending)
    } else if (this.#due.length > 0) this.#deliver()
    else {
      for (const wait of this.#waits?.takers() ?? []) this.#requestEvent(wait)
      if (isIdle && this.#awaited.size > 0) this.#park()
      else this.#send()
    }
  }

  #deliver(): void {
    const { name, end } = this.#due.at(-1)!
    const state = this.#calls.get(name)!
    const { kind } = state.call
    const isHeld = kind === 'event' && state.lostTo !== undefined
    // Later ends wait behind a large value, because their order decides races.
    if (!isHeld && isReference(end.value) && state.value !== 'loaded') {
      if (state.value === undefined) this.#effects.push({ type: 'load', name, reference: end.value })
      state.value = 'loading'
      return this.#send()
    }
    this.#due.pop()
    this.#reached = Math.max(this.#reached, end.order + 1)
    this.#awaited.delete(name)
    this.#needsTurn = true
    if (isHeld) return void this.#waits!.held.add(state)
    state.deliveredAt = ++this.#deliveries
    this.#last = state
    if (kind === 'event') this.#waits!.onDelivered(state)
    if (kind === 'sleep')
      state.overtaken = rivalsOfSleep([...this.#awaited].map(each => this.#calls.get(each)!))
    this.#after = Math.max(this.#after, end.order + 1)
    this.#effects.push({ type: 'deliver', name, end })
  }

  #park(): void {
    const requests = this.#outbox.unconfirmed
    if (requests.some(({ kind }) => kind === 'step') || !this.#outbox.fitsOneMessage) return this.#send()
    const parked: StepRequests = {
      seen: this.#seen,
      requests,
      ...openCallsOf(this.#calls.values(), this.#entries),
    }
    this.#end({ end: 'parked', json: JSON.stringify(parked) })
  }

  #send(): void {
    // An attempt that only waits for its own steps needs no subscription, because each request gets an answer.
    const mustSubscribe = !this.#isSubscribed && [...this.#awaited].some(name => !this.#running.has(name))
    if (!this.#outbox.hasUnsent && !mustSubscribe) return
    this.#isSubscribed = true
    for (const requests of this.#outbox.takeUnsent())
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
    for (const { name } of this.#outbox.unconfirmed)
      assert(this.#entries.get(name)?.end === undefined, 'no entry with an end has a request')
    for (const [at, { name, end }] of this.#due.entries()) {
      assert(this.#calls.get(name)!.deliveredAt === undefined, 'each end is delivered once')
      assert(end.order < (this.#due[at - 1]?.end.order ?? this.#seen), 'due ends are in order')
    }
  }

  inspect(): { readonly seen: number; readonly running: number; readonly unconfirmed: number } {
    return { seen: this.#seen, running: this.#running.size, unconfirmed: this.#outbox.unconfirmed.length }
  }
}
