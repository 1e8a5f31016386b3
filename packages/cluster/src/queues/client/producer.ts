import { closedClusterError } from '@conclave/client'
import { Backoff, deferred, onNextTurn, sleep, UsageError, type Deferred, type Timer } from '@conclave/core'
import type { NodeRelease } from '../../base/members/releases.ts'
import { AddUnknownError } from '../model/errors.ts'
import type { Frame, QueueLeaderMessage, ItemStatus, ProducerMessage } from '../model/messages.ts'
import { queueFormatOf, whileRuns } from '../model/old-nodes.ts'
import { InboxWriter, type Measure } from './inbox-writer.ts'
import type { LeaderConnection, RoutedSource } from './leader-connection.ts'
import { featureOf, formatOf, type NewFeature } from './new-features.ts'
import { Outbox, type Entry, type Batch } from './outbox.ts'
import type { OutcomeWatch } from './outcome-watch.ts'
import { Registration } from './registration.ts'

/** How often the producer looks for adds that have waited for too long. */
const CHECK_MS = 100
/** The backoff after another producer has changed the tally of the inbox first. */
const CONFLICT_BACKOFF = { baseMs: 2, maxMs: 100 }

/** See `InboxAnswer` for the strings. */
type Answer = readonly ItemStatus[] | 'forgotten' | 'outdated'

/** What the producer has found out before it cuts a frame. */
interface Plan {
  readonly hasNewFeature: boolean
  /** A node that may read the inbox next, and knows no `NewFeature`. */
  readonly oldNode: NodeRelease | undefined
  /** Present if the frame goes to the inbox. */
  readonly measure: Measure | undefined
}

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
  /** Set once this producer has used a `NewFeature`. */
  #hasNewFeature = false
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
    this.#hasNewFeature ||= featureOf(entry) !== undefined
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
    let plan: Plan = { hasNewFeature: this.#hasNewFeature, oldNode: undefined, measure: undefined }
    if (!this.#isCurrent(plan, leader)) {
      plan = await this.#plan(leader)
      if (!this.#isCurrent(plan, leader)) return
    }
    // The inbox checks the producer's znode. That also covers the uploads, if they share its session.
    const renewing = this.uploads?.renew(this.#registration!.sessionId)
    if (renewing !== undefined) return renewing
    const batch = this.#cut(plan, leader)
    if (batch !== undefined) await this.#deliver(batch, leader, plan.measure)
  }

  /** Waits for a way to the leader or to the inbox, and for a registration that fits it. */
  async #plan(leader: LeaderConnection): Promise<Plan> {
    // The link opens meanwhile.
    if (this.#registration === undefined) await this.#register()
    if (!leader.isOpen) await this.#awaitLink(leader)
    const hasNewFeature = this.#hasNewFeature
    const oldNode = leader.isOpen || !hasNewFeature ? undefined : await this.#inbox?.findOldNode()
    this.#closing.signal.throwIfAborted()
    if (!this.#isRegisteredFor(readableFormat(leader, oldNode))) await this.#register()
    return { hasNewFeature, oldNode, measure: leader.isOpen ? undefined : await this.#inbox?.measure() }
  }

  /** With an inbox, the link may still be closed afterwards. */
  async #awaitLink(leader: LeaderConnection): Promise<void> {
    if (this.#inbox !== undefined) return leader.awaitBriefly()
    while (!leader.isOpen && !this.#closing.signal.aborted) await leader.opened
  }

  /** Whether nothing that the plan rests on has changed during its waits. */
  #isCurrent({ hasNewFeature, oldNode, measure }: Plan, leader: LeaderConnection): boolean {
    const hasSameWay = leader.isOpen === (measure === undefined)
    return (
      hasSameWay &&
      hasNewFeature === this.#hasNewFeature &&
      this.#isRegisteredFor(readableFormat(leader, oldNode))
    )
  }

  /**
   * Whether the registration can send frames of this version. An old leader skips inbox frames of a later
   * version, and a higher frame number would then make them look like repeats.
   */
  #isRegisteredFor(format: number): boolean {
    return this.#registration?.isUsable === true && this.#registration.inboxFormat <= format
  }

  /** Takes the next frame from the outbox, and counts it as sent. */
  #cut({ oldNode, measure }: Plan, leader: LeaderConnection): Batch | undefined {
    const registration = this.#registration!
    const format = readableFormat(leader, oldNode)
    const take = (entry: Entry): Error | string | undefined => {
      const feature = featureOf(entry)
      return feature !== undefined && feature.format > format
        ? tooOld(feature, oldNode)
        : measure?.room.take(entry)
    }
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
    const format = formatOf(batch.entries, this.#registration!.inboxFormat)
    const isServed = (): boolean => (leader.queueFormat ?? 0) >= format
    const hasRoom = isServed() || (await this.#inbox?.measure())?.room.takesAnyFrame
    if (this.#registration!.isLost) return 'forgotten'
    if (isServed()) return this.#toLeader(leader, batch)
    // An open link that does not take the frame leads to an older release, which has taken over.
    if (this.#inbox === undefined) return leader.isOpen ? 'forgotten' : undefined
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

/** The newest format version that the receiver of the next frame can read. */
function readableFormat(leader: LeaderConnection, oldNode: NodeRelease | undefined): number {
  return Math.min(
    leader.queueFormat ?? Infinity,
    oldNode === undefined ? Infinity : queueFormatOf(oldNode.release),
  )
}

function tooOld({ name, release }: NewFeature, oldNode: NodeRelease | undefined): UsageError {
  return new UsageError(
    oldNode === undefined
      ? `${name} need a leader of ${release} or later; upgrade all nodes first`
      : `${name} cannot be used ${whileRuns(oldNode)}`,
  )
}

/** Lets all callbacks of this turn of the event loop add their tasks first. */
export function nextTurn(): Promise<void> {
  return new Promise<void>(onNextTurn)
}
