import { mapPacked, deferred, MachineRunner, type Clock } from '@conclave/core'
import { batchesOf, LinkError } from '../base/link/link.ts'
import type {
  AwaitedTask,
  HeldBacklogs,
  JobName,
  LeaderMessage,
  ResultItem,
  WaitItem,
} from '../base/link/messages.ts'
import { elapsedMs, momentOf, type Moment } from '../base/link/moment.ts'
import type { WorkerLink } from '../base/link/worker-link.ts'
import { RETURNED, type AttemptResult } from '../base/tasks/outcome.ts'
import { decodeQueuedInput } from '../base/tasks/queued-input.ts'
import { holdsOthers, postponementOf } from '../base/tasks/retry-later.ts'
import { Interleaver } from './interleaver.ts'
import { processMoment } from './permit/thread-permit.ts'
import { ProgressReports } from './progress-reports.ts'
import type { Attempt, AttemptOutcome, AttemptSpec, AttemptStart } from './run-events.ts'
import { timeLeftFor, type StopTerms } from './permit/stop-terms.ts'
import type { TaskRunner } from './task-runner.ts'
import type { AttemptWait, StepLine } from './thread-messages.ts'
import type { WorkerEffect, WorkerEvent } from './worker-events.ts'
import { WorkerMachine } from './worker-machine.ts'

/** If an assignment seems older than this, the leader's reading of the worker's clocks may be outdated. */
const USUAL_DELAY_MS = 20

/** The link to a leader. */
export type LinkToLeader = Pick<WorkerLink, 'send' | 'close'>

type Runner = Pick<
  TaskRunner,
  'reserveIds' | 'step' | 'tellAttempts' | 'tellRelinked' | 'tellDeadlock' | 'tellLimited' | 'lazyResults'
>

/** A worker's side of its talk with the present leader. It passes assigned tasks to the runner, and their results back. */
export class Assignments {
  readonly progress: ProgressReports
  readonly #runner: Runner
  readonly #clock: Clock
  readonly #machine = new WorkerMachine()
  readonly #steps: MachineRunner<WorkerEvent, WorkerEffect>
  readonly #left = deferred<void>()
  /** By the id of the attempt. Each new leader must learn them. */
  readonly #waits = new Map<number, AttemptWait>()
  /** By the id of the job. See `JobName`. */
  readonly #submittedAtMs = new Map<string, number>()
  /** The ids of the backlogs with a limit of concurrency. */
  readonly #limited = new Set<string>()
  /** The attempts that have asked other tasks to wait. Until the leader confirms them, it may have sent such tasks. */
  #holds: AttemptOutcome[] = []
  /** The callbacks of the pings without an answer, in order. */
  readonly #pings: (() => void)[] = []
  #leader: LinkToLeader | undefined
  /** Each link has its own. The leader takes back the tasks of an incomplete interleaving when the worker links again. */
  #interleaver = new Interleaver()
  #leaderToken = -1n
  /** That of the last assignment. */
  #spec: AttemptSpec | undefined

  constructor(runner: Runner, clock: Clock) {
    this.#runner = runner
    this.#clock = clock
    this.progress = new ProgressReports({
      clock,
      send: reports => this.#sendLines('progress', reports),
      isHeld: ({ backlogId, index }) => this.#machine.has(backlogId, index),
    })
    this.#steps = new MachineRunner(this.#machine, clock, {
      run: effect => this.#perform(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  /** The highest fencing token of any leader so far. A leader with a lower token has been deposed. */
  get leaderToken(): bigint {
    return this.#leaderToken
  }

  get leader(): LinkToLeader | undefined {
    return this.#leader
  }

  get isLeaving(): boolean {
    return this.#machine.isLeaving
  }

  /** Whether the worker has tasks, or results that are not durable yet. */
  get isHolding(): boolean {
    return this.#machine.inspect().held > 0
  }

  /** Replaces the link, and returns what the leader must know. Throws `LinkError` for a deposed leader. */
  onLeader(link: LinkToLeader, fencingToken: bigint): HeldBacklogs {
    if (fencingToken < this.#leaderToken)
      throw new LinkError(`a leader with a higher token than ${fencingToken} has been here`)
    this.#leaderToken = fencingToken
    const previous = this.#leader
    this.#leader = link
    this.#interleaver = new Interleaver()
    previous?.close()
    return this.#machine.held().map(({ backlogId, items }) => ({ ...this.#nameOf(backlogId), items }))
  }

  /** Drops all tasks and results, and accepts any token. */
  forgetLeaders(): void {
    const link = this.#leader
    if (link !== undefined) this.onClose(link)
    link?.close()
    this.#leaderToken = -1n
    this.dropAll()
  }

  /** Drops all tasks and results. */
  dropAll(): void {
    for (const { backlogId } of this.#machine.held())
      this.#steps.step({ type: 'dropped', backlogId, isLost: true })
  }

  onOpen(): void {
    this.progress.forgetLeader()
    this.#steps.step({ type: 'linked' })
    this.progress.flush()
    this.#runner.tellRelinked()
    this.onWaits([...this.#waits.values()])
    for (const onPong of this.#pings.splice(0)) this.ping(onPong)
  }

  reportClock(): void {
    this.#leader?.send({ type: 'clock', sentAt: momentOf(this.#clock) })
  }

  /** Without a link, the ping waits for the next leader. */
  ping(onPong: () => void): void {
    this.#pings.push(onPong)
    this.#leader?.send({ type: 'stepPing' })
  }

  onMessage(link: LinkToLeader, message: LeaderMessage, lines: readonly string[]): void {
    if (link !== this.#leader) return
    switch (message.type) {
      case 'assign':
        return this.#onAssign(message, lines)
      case 'release':
        return this.#steps.step({
          type: 'released',
          backlogId: message.jobId,
          indexes: message.indexes,
          isLost: message.isLost,
        })
      case 'drop':
        return this.#steps.step({ type: 'dropped', backlogId: message.jobId, isLost: message.isLost })
      case 'recall':
        this.#runner.step({ type: 'recall', ownerIds: message.jobIds, isStrict: message.isStrict })
        return message.isStrict && link.send({ type: 'recalled' })
      case 'limit':
        return this.#learnLimit(message.jobId, true)
      case 'hurry':
        return this.#hurry(message.only)
      case 'dismiss':
        return this.#steps.step({ type: 'dismissed' })
      case 'deadlock': {
        const id = this.#machine.runningId(message.jobId, message.index)
        return id === undefined ? undefined : this.#runner.tellDeadlock(id, message.reason)
      }
      case 'journal':
        return this.#onJournal(message, lines)
      case 'stepPong':
        return this.#pings.shift()?.()
      case 'accepted':
    }
  }

  onClose(link: LinkToLeader): void {
    if (link !== this.#leader) return
    this.#leader = undefined
    this.#steps.step({ type: 'unlinked' })
  }

  onBegun(starts: readonly AttemptStart[]): void {
    this.#steps.step({ type: 'begun', starts })
  }

  onEnded(outcomes: readonly AttemptOutcome[]): void {
    if (this.#waits.size > 0) for (const { attempt } of outcomes) this.#waits.delete(attempt.id)
    for (const outcome of outcomes) if (holdsOthers(outcome)) this.#holds.push(outcome)
    this.#steps.step({ type: 'ended', outcomes })
  }

  onWaits(waits: readonly AttemptWait[]): void {
    const items: WaitItem[] = []
    for (const wait of waits) {
      const { id, backlogId, index, targets } = wait
      const hasWaited = this.#waits.delete(id)
      if (this.#machine.runningId(backlogId, index) !== id) continue
      if (targets.length > 0) this.#waits.set(id, wait)
      if (targets.length > 0 || hasWaited) items.push([backlogId, index, targets])
    }
    for (const batch of batchesOf(items, item => JSON.stringify(item).length))
      this.#leader?.send({ type: 'waits', waits: batch })
  }

  /** Without a link the requests are lost, and their attempts repeat them on the next link. */
  onSteps(lines: readonly StepLine[]): void {
    const running = lines.filter(
      ({ id, backlogId, index }) => this.#machine.runningId(backlogId, index) === id,
    )
    this.#sendLines('steps', running)
  }

  #sendLines(type: 'steps' | 'progress', lines: readonly StepLine[]): void {
    for (const jobId of new Set(lines.map(({ backlogId }) => backlogId))) {
      const own = lines.filter(({ backlogId }) => backlogId === jobId)
      for (const batch of batchesOf(own, ({ line }) => line.length))
        this.#leader?.send(
          { type, jobId, items: mapPacked(batch, ({ index }) => index) },
          mapPacked(batch, ({ line }) => line),
        )
    }
  }

  /** The worker is cut off. It aborts the attempts that must stop, and begins no other. */
  abort(terms: StopTerms): void {
    if (!this.isHolding) return
    this.#runner.step({
      type: 'cutOff',
      mustStop: attempt => timeLeftFor(attempt, this.#limited.has(attempt.spec.ownerId), terms) <= 0,
    })
  }

  /** Passes a change of the `StopTerms` on to the threads at once. */
  tellTerms(): void {
    this.#runner.tellLimited([...this.#limited])
  }

  /** Gives the tasks that wait for a slot back to the leader. */
  returnWaiting(): void {
    this.#runner.step({ type: 'recall', ownerIds: this.#machine.held().map(({ backlogId }) => backlogId) })
  }

  /** Resolves when the leader has recorded or taken back everything, or on timeout. */
  leave(withinMs: number): Promise<void> {
    this.#steps.step({ type: 'leave', withinMs })
    return this.#left.promise
  }

  close(): void {
    this.#steps.close()
    this.progress.close()
    this.#left.resolve()
  }

  #hurry(only: AwaitedTask | undefined): void {
    const id = only === undefined ? Infinity : this.#machine.runningId(...only)
    if (id !== undefined) this.#runner.lazyResults.collect(id)
  }

  #onJournal({ jobId, items }: LeaderMessage & { readonly type: 'journal' }, lines: readonly string[]): void {
    const news: [id: number, entries: string][] = []
    for (const [at, index] of items.entries()) {
      const id = this.#machine.runningId(jobId, index)
      if (id !== undefined) news.push([id, lines[at]!])
    }
    this.#runner.tellAttempts(news)
  }

  #nameOf(jobId: string): JobName {
    return { jobId, submittedAtMs: this.#submittedAtMs.get(jobId) }
  }

  /** Drops the tasks of an earlier job with the same id. */
  #learnName({ jobId, submittedAtMs }: JobName): void {
    const known = this.#submittedAtMs.get(jobId)
    if (submittedAtMs === undefined || submittedAtMs === known) return
    if (known !== undefined) this.#steps.step({ type: 'dropped', backlogId: jobId })
    for (const id of this.#submittedAtMs.keys()) if (!this.#machine.holds(id)) this.#submittedAtMs.delete(id)
    this.#submittedAtMs.set(jobId, submittedAtMs)
  }

  #learnLimit(backlogId: string, isLimited: boolean): void {
    if (isLimited === this.#limited.has(backlogId)) return
    for (const id of this.#limited) if (id === backlogId || !this.#machine.holds(id)) this.#limited.delete(id)
    if (isLimited) this.#limited.add(backlogId)
    this.tellTerms()
  }

  /** A freeze or a slow network may have delayed the assignment, so its arrival says nothing about its age. */
  #toProcessMoment(assignedAt: Moment): Moment {
    const [nowMs, wallMs] = processMoment()
    const ageMs = Math.max(0, elapsedMs(assignedAt, momentOf(this.#clock)))
    if (ageMs > USUAL_DELAY_MS) this.reportClock()
    return [nowMs - ageMs, wallMs - ageMs]
  }

  #onAssign(message: LeaderMessage & { readonly type: 'assign' }, inputs: readonly string[]): void {
    const {
      jobId,
      queue,
      task,
      timeoutMs = Infinity,
      priority = 0,
      fencingToken = this.#leaderToken,
      items,
    } = message
    if (items.length !== inputs.length) throw new LinkError('an assignment without its inputs')
    this.#learnName(message)
    this.#learnLimit(jobId, message.isLimited === true)
    const next: AttemptSpec = {
      lane: message.isLent === true ? 'lent' : 'assigned',
      ownerId: jobId,
      submittedAtMs: message.submittedAtMs,
      queue,
      task,
      timeoutMs,
      priority,
      attempts: message.attempts,
      isPaced: message.isPaced,
      isAtMostOnce: message.isAtMostOnce,
      assignedAt: message.assignedAt && this.#toProcessMoment(message.assignedAt),
      fencingToken: BigInt(fencingToken),
      leaderToken: this.#leaderToken,
    }
    // A chunk contains attempts of one spec object, so small assignments would otherwise keep the chunks small.
    const spec = this.#spec !== undefined && isSameSpec(next, this.#spec) ? this.#spec : (this.#spec = next)
    const firstId = this.#runner.reserveIds(items.length)
    if (message.isLazy === true) this.#runner.lazyResults.allowFrom(firstId)
    else this.#runner.lazyResults.collect()
    const attempts = mapPacked(items, ([index, number], i) => ({
      id: firstId + i,
      spec,
      index,
      number,
      input: inputs[i]!,
    }))
    for (const alike of this.#interleaver.add(attempts, message.interleaving))
      this.#steps.step({
        type: 'assigned',
        attempts: this.#holds.length === 0 ? alike : this.#returnHeld(alike),
      })
  }

  /** Gives the attempts that must wait back to the leader, and returns the others. */
  #returnHeld(attempts: readonly Attempt[]): Attempt[] {
    this.#holds = this.#holds.filter(({ attempt }) => this.#machine.has(attempt.spec.ownerId, attempt.index))
    const held = new Set(
      attempts.filter(
        attempt =>
          !this.#machine.has(attempt.spec.ownerId, attempt.index) &&
          this.#holds.some(hold => isHeldBy(attempt, hold)),
      ),
    )
    for (const backlogId of new Set(Array.from(held, ({ spec }) => spec.ownerId))) {
      const own = [...held].filter(({ spec }) => spec.ownerId === backlogId)
      const results = own.map(({ index, number }) => ({ index, attempt: number, runMs: 0, ...RETURNED }))
      this.#perform({ type: 'send', backlogId, results })
    }
    return attempts.filter(attempt => !held.has(attempt))
  }

  #perform(effect: WorkerEffect): void {
    switch (effect.type) {
      case 'add':
      case 'cancel':
      case 'recall':
        return this.#runner.step(effect)
      case 'sendBegun':
        for (const items of batchesOf(effect.items, ([jobId]) => jobId.length + 32))
          this.#leader?.send({ type: 'begun', items })
        return
      case 'send':
        this.progress.flush(effect.results)
        for (const batch of batchesOf(effect.results, sizeOf)) {
          const lines = mapPacked(batch, ({ json }) => json)
          this.#leader?.send(
            {
              type: 'results',
              ...this.#nameOf(effect.backlogId),
              items: mapPacked(batch, toResultItem),
              hasMore: effect.hasMore,
            },
            lines,
          )
        }
        return
      case 'sendLeaving':
        return this.#leader?.send({ type: 'leaving' })
      case 'left':
        return this.#left.resolve()
    }
  }
}

function isSameSpec(a: AttemptSpec, b: AttemptSpec): boolean {
  for (const name in a) if (a[name as keyof AttemptSpec] !== b[name as keyof AttemptSpec]) return false
  return true
}

function isHeldBy(attempt: Attempt, hold: AttemptOutcome): boolean {
  if (attempt.spec.queue === undefined || attempt.spec.queue !== hold.attempt.spec.queue) return false
  const [key, heldKey] = [attempt, hold.attempt].map(({ input }) => {
    const { extras } = decodeQueuedInput(input)
    return extras?.key ?? extras?.orderKey
  })
  return postponementOf(hold)!.scope === 'queue' || (key !== undefined && key === heldKey)
}

function sizeOf({ json, log }: AttemptResult): number {
  return log === undefined ? json.length : json.length + JSON.stringify(log).length
}

/** Rounds the run time up to microseconds, because numbers with many digits are slow to write and parse as JSON. */
function toResultItem({ index, attempt, end, runMs, log }: AttemptResult): ResultItem {
  const roundedMs = Math.ceil(runMs * 1000) / 1000
  return log === undefined ? [index, attempt, end, roundedMs] : [index, attempt, end, roundedMs, log]
}
