import { closedClusterError } from '@conclave/client'
import { Backoff, deferred, onNextTurn, sleep, type Deferred, type Timer } from '@conclave/core'
import { AddUnknownError } from '../model/errors.ts'
import type { Frame, QueueLeaderMessage, ItemStatus, ProducerMessage } from '../model/messages.ts'
import { InboxWriter, type Measure } from './inbox-writer.ts'
import type { LeaderConnection, RoutedSource } from './leader-connection.ts'
import { Outbox, type Entry, type Batch } from './outbox.ts'
import type { OutcomeWatch } from './outcome-watch.ts'
import { Registration } from './registration.ts'

/** How often the producer looks for adds that have waited for too long. */
const CHECK_MS = 100
/** The backoff after another producer has changed the tally of the inbox first. */
const CONFLICT_BACKOFF = { baseMs: 2, maxMs: 100 }

/** See `InboxAnswer` for the strings. */
type Answer = readonly ItemStatus[] | 'forgotten' | 'outdated'

/** See `LargeInputs`. */
interface Uploads {
  renew(sessionId: bigint): Promise<void> | undefined
  discard(entries: readonly Entry[]): void
}

/** Sends adds and commands, one frame at a time. The next frame has everything that was added meanwhile. */
export class Producer {
  /** Set while a leader may not have read all frames of this producer from the inbox. */
  afterInbox: true | undefined
  uploads: Uploads | undefined
  readonly #source: RoutedSource
  readonly #leader: () => Promise<LeaderConnection>
  readonly #outcomes: OutcomeWatch
  readonly #outbox = new Outbox()
  readonly #inbox: InboxWriter | undefined
  readonly #conflicts: Backoff
  readonly #closing = new AbortController()
  #registration: Registration | undefined
  #isRunning = false
  #checking: Timer | undefined
  /** The frame that waits for the leader's answer. `undefined` resolves it when the link ends. */
  #exchange:
    | {
        readonly frame: Frame
        readonly sentAtMs: number
        readonly leader: LeaderConnection
        readonly answer: Deferred<Answer | undefined>
      }
    | undefined
  #idle: Deferred<void> | undefined

  /** `leader` resolves to the started connection. */
  constructor(source: RoutedSource, leader: () => Promise<LeaderConnection>, outcomes: OutcomeWatch) {
    this.#outcomes = outcomes
    this.#source = source
    this.#leader = leader
    this.#inbox = source.route.hasInbox ? new InboxWriter(source, this.#closing.signal) : undefined
    this.#conflicts = new Backoff(source.platform.random, CONFLICT_BACKOFF)
  }

  push(entry: Entry): void {
    const refusal = this.#source.route.refusalOf(entry.what)
    if (refusal !== undefined) {
      entry.isOver = true
      return entry.reject(refusal)
    }
    this.#outbox.push(entry)
    this.#checking ??= this.#source.platform.clock.setTimer(CHECK_MS, () => this.#check())
    if (this.#isRunning) return
    this.#isRunning = true
    void this.#run()
  }

  onAnswer(message: Extract<QueueLeaderMessage, { type: 'added' | 'forgotten' }>): void {
    if (this.#exchange?.frame.number !== message.number) return
    if (message.type === 'added') this.#outcomes.onAdded(this.#exchange.frame, message.isWatched === true)
    this.#exchange.answer.resolve(message.type === 'added' ? message.notes : 'forgotten')
  }

  /** Whether a leader may still apply the entry, even if its caller has given up. */
  isSending(entry: Entry): boolean {
    return this.#outbox.isInFlight(entry)
  }

  /** Resolves when a leader has read this producer's frames from the inbox, or when no node runs. */
  untilRead(signal: AbortSignal | undefined): Promise<void> {
    return this.#inbox?.untilRead(signal) ?? Promise.resolve()
  }

  onUnlinked(): void {
    this.#exchange?.answer.resolve(undefined)
  }

  /** The servers have lost the queues. */
  onLost(): void {
    this.#registration?.lose()
  }

  /** Resolves when every add has its answer. */
  idle(): Promise<void> {
    return this.#isRunning ? (this.#idle ??= deferred()).promise : Promise.resolve()
  }

  close(failure?: Error): void {
    this.#closing.abort()
    this.#checking?.cancel()
    this.#outbox.clear(({ isSent }) =>
      failure !== undefined && !isSent ? failure : closedClusterError(isSent ? 'unknown' : 'not-applied'),
    )
    this.onUnlinked()
  }

  async #run(): Promise<void> {
    const { clock } = this.#source.platform
    const { signal } = this.#closing
    try {
      const leader = await this.#leader()
      while (!this.#outbox.isEmpty) {
        await nextTurn()
        if (this.#outbox.isEmpty) break
        const waitMs = this.#outbox.readyAtMs - clock.nowMs()
        // New adds to other queues must not wait for a full queue.
        if (waitMs > 0) await sleep(clock, Math.min(10, waitMs), signal)
        else await this.#sendNext(leader)
      }
    } catch (error) {
      this.#outbox.clear(() => error)
    }
    this.#isRunning = false
    this.#idle?.resolve()
    this.#idle = undefined
  }

  async #register(): Promise<void> {
    const previous = this.#registration
    previous?.end()
    this.#registration = undefined
    this.#registration = await Registration.take(this.#source.route, this.#closing.signal, previous)
  }

  /** Never await between `#cut` and the send. An abort there would wrongly report that nothing was added. */
  async #sendNext(leader: LeaderConnection): Promise<void> {
    let measure: Measure | undefined
    if (!this.#isCurrent(measure, leader)) {
      measure = await this.#prepare(leader)
      if (!this.#isCurrent(measure, leader)) return
    }
    // The inbox checks the producer's znode. That also covers the uploads, if they share its session.
    const renewing = this.uploads?.renew(this.#registration!.sessionId)
    if (renewing !== undefined) return renewing
    const batch = this.#cut(measure)
    if (batch !== undefined) await this.#deliver(batch, leader, measure)
  }

  /** Waits for a registration, and for a way to the leader or to the inbox. Resolves to a measure if the frame goes to the inbox. */
  async #prepare(leader: LeaderConnection): Promise<Measure | undefined> {
    // The link opens meanwhile.
    if (this.#registration === undefined) await this.#register()
    if (!leader.isOpen) await this.#awaitLink(leader)
    this.#closing.signal.throwIfAborted()
    if (this.#registration?.isUsable !== true) await this.#register()
    return leader.isOpen ? undefined : this.#inbox?.measure()
  }

  /** With an inbox, the link may still be closed afterwards. */
  async #awaitLink(leader: LeaderConnection): Promise<void> {
    if (this.#inbox !== undefined) return leader.awaitBriefly()
    while (!leader.isOpen && !this.#closing.signal.aborted) await leader.opened
  }

  /** Whether the registration is usable, and the frame's destination is still the right one. */
  #isCurrent(measure: Measure | undefined, leader: LeaderConnection): boolean {
    return leader.isOpen === (measure === undefined) && this.#registration?.isUsable === true
  }

  /** Takes the next frame from the outbox, and counts it as sent. */
  #cut(measure: Measure | undefined): Batch | undefined {
    const registration = this.#registration!
    const take = (entry: Entry): Error | string | undefined => measure?.room.take(entry)
    const batch = this.#outbox.cut(registration.nextFrame, this.#source.platform.clock.nowMs(), take)
    if (batch === undefined) return undefined
    registration.use(batch.frame)
    for (const entry of batch.entries) entry.isSent = true
    return batch
  }

  /** Sends a frame until it has an answer, and passes that to the outbox. */
  async #deliver(batch: Batch, leader: LeaderConnection, measure: Measure | undefined): Promise<void> {
    const { clock } = this.#source.platform
    const { signal } = this.#closing
    const registration = this.#registration!
    let answer = await (measure === undefined ? this.#toLeader(leader, batch) : this.#toInbox(batch, measure))
    if (answer === 'forgotten' && measure === undefined) {
      // No leader has seen this frame before, so none has applied it.
      this.uploads?.discard(batch.entries)
      registration.end()
      this.#registration = undefined
      answer = 'outdated'
    }
    while (answer === undefined) answer = await this.#repeat(leader, batch)
    signal.throwIfAborted()
    if (answer === 'outdated') {
      this.#outbox.putBack()
      return sleep(clock, this.#conflicts.nextDelayMs(), signal)
    }
    if (answer !== 'forgotten') return this.#outbox.answered(answer, clock.nowMs())
    this.#registration = undefined
    this.#outbox.failed(() => new AddUnknownError())
  }

  /** Sends a frame again whose outcome is unknown, to a leader or to the inbox. */
  async #repeat(leader: LeaderConnection, batch: Batch): Promise<Answer | undefined> {
    const { signal } = this.#closing
    if (!leader.isOpen) await this.#awaitLink(leader)
    signal.throwIfAborted()
    const hasRoom = leader.isOpen || (await this.#inbox?.measure())?.room.takesAnyFrame
    if (this.#registration!.isLost) return 'forgotten'
    if (leader.isOpen) return this.#toLeader(leader, batch)
    if (this.#inbox === undefined) return undefined
    if (hasRoom === true) return this.#toInbox(batch)
    await sleep(this.#source.platform.clock, CHECK_MS, signal)
    return undefined
  }

  async #toLeader(leader: LeaderConnection, { frame, lines }: Batch): Promise<Answer | undefined> {
    const answer = deferred<Answer | undefined>()
    this.#exchange = { frame, sentAtMs: this.#source.platform.clock.nowMs(), leader, answer }
    leader.send(
      {
        type: 'frame',
        frame,
        afterInbox: this.afterInbox,
        watch: this.#outcomes.isEager || undefined,
      } satisfies ProducerMessage,
      lines,
    )
    const result = await answer.promise
    this.#exchange = undefined
    if (result !== undefined) this.afterInbox = undefined
    return result
  }

  async #toInbox(batch: Batch, measure?: Measure): Promise<Answer> {
    const answer = await this.#inbox!.write(batch, this.#registration!, measure)
    if (answer !== 'written') return answer
    this.#conflicts.reset()
    this.afterInbox = true
    return []
  }

  #check(): void {
    const { clock } = this.#source.platform
    const nowMs = clock.nowMs()
    const { trouble, silenceMs } = this.#source.route
    this.#outbox.expire(nowMs, trouble)
    if (this.#exchange !== undefined && nowMs - this.#exchange.sentAtMs >= silenceMs)
      this.#exchange.leader.reset()
    this.#checking = this.#outbox.isEmpty ? undefined : clock.setTimer(CHECK_MS, () => this.#check())
  }
}

/** Lets all callbacks of this turn of the event loop add their tasks first. */
export function nextTurn(): Promise<void> {
  return new Promise<void>(onNextTurn)
}
