import {
  Backoff,
  ClosedError,
  deferred,
  onNextTurn,
  sleep,
  UsageError,
  type Deferred,
  type Timer,
} from '@conclave/core'
import { Candidates } from '../../base/members/candidates.ts'
import type { NodeRelease } from '../../base/members/releases.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { AddUnknownError } from '../model/errors.ts'
import type { Frame, QueueLeaderMessage, ItemStatus, ProducerMessage } from '../model/messages.ts'
import { FORMAT_3_RELEASE, queueFormatOf, whileRuns } from '../model/old-nodes.ts'
import { InboxWriter, type Measure } from './inbox-writer.ts'
import type { LeaderConnection, RoutedSource } from './leader-connection.ts'
import { featureOf, formatOf, type NewFeature } from './new-features.ts'
import { Outbox, type Entry, type Batch } from './outbox.ts'
import type { OutcomeWatch } from './outcome-watch.ts'
import { Registration } from './registration.ts'

/** How often the producer looks for adds that have waited for too long. */
const CHECK_MS = 100
/** A leader that does not answer a frame for this long may be frozen. */
const SILENCE_MS = 3_000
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
  readonly #inbox: InboxWriter
  readonly #conflicts: Backoff
  readonly #closing = new AbortController()
  #registration: Registration | undefined
  /** Only once this producer has used a `NewFeature`. */
  #candidates: Candidates | undefined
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
    this.#inbox = new InboxWriter(source, this.#closing.signal)
    this.#conflicts = new Backoff(source.platform.random, CONFLICT_BACKOFF)
  }

  push(entry: Entry): void {
    const refusal = this.#source.route.hub?.refusalOf(entry.what)
    if (refusal !== undefined) {
      entry.isOver = true
      return entry.reject(refusal)
    }
    if (featureOf(entry) !== undefined)
      this.#candidates ??= new Candidates(this.#source.zk, this.#source.layout)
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
    return this.#inbox.untilRead(signal)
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
      failure !== undefined && !isSent
        ? failure
        : new ClosedError('the connection to the cluster', isSent ? 'unknown' : 'not-applied'),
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

  /** Never await between `cut` and the send. An abort there would wrongly report that nothing was added. */
  async #sendNext(leader: LeaderConnection): Promise<void> {
    const { clock } = this.#source.platform
    const { signal } = this.#closing
    // The link opens meanwhile.
    if (this.#registration === undefined) await this.#register()
    const { hub } = this.#source.route
    if (!leader.isOpen && hub !== undefined) return leader.opened
    if (!leader.isOpen) await leader.awaitBriefly()
    const candidates = this.#candidates
    const oldNode =
      leader.isOpen || candidates === undefined
        ? undefined
        : await untilAnswered(this.#source.zk, () => candidates.oldestBefore(FORMAT_3_RELEASE), signal)
    signal.throwIfAborted()
    const readable = (): number =>
      Math.min(
        leader.queueFormat ?? Infinity,
        oldNode === undefined ? Infinity : queueFormatOf(oldNode.release),
      )
    // An old leader skips inbox frames of a later version. A later frame number would make them look like repeats.
    if (this.#registration?.isUsable !== true || this.#registration.inboxFormat > readable())
      await this.#register()
    if (!leader.isOpen && hub !== undefined) return
    const measure = leader.isOpen ? undefined : await this.#inbox.measure()
    const registration = this.#registration!
    if (!registration.isUsable || (leader.isOpen && measure !== undefined)) return
    if (candidates !== this.#candidates) return
    const format = readable()
    if (registration.inboxFormat > format) return
    // The inbox checks the producer's znode. That also covers the uploads, if they share its session.
    const renewing = this.uploads?.renew(registration.sessionId)
    if (renewing !== undefined) return renewing
    const take = (entry: Entry): Error | string | undefined => {
      const feature = featureOf(entry)
      return feature !== undefined && feature.format > format
        ? tooOld(feature, oldNode)
        : measure?.room.take(entry)
    }
    const batch = this.#outbox.cut(registration.nextFrame, clock.nowMs(), take)
    if (batch === undefined) return
    registration.use(batch.frame)
    for (const entry of batch.entries) entry.isSent = true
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
    if (this.#source.route.hub !== undefined) while (!leader.isOpen && !signal.aborted) await leader.opened
    else if (!leader.isOpen) await leader.awaitBriefly()
    signal.throwIfAborted()
    const format = formatOf(batch.entries, this.#registration!.inboxFormat)
    const isServed = (): boolean => (leader.queueFormat ?? 0) >= format
    // An older release has taken over, and a hub has no inbox.
    if (this.#source.route.hub !== undefined && !isServed()) return 'forgotten'
    const hasRoom = isServed() || (await this.#inbox.measure()).room.takesAnyFrame
    if (this.#registration!.isLost) return 'forgotten'
    if (isServed()) return this.#toLeader(leader, batch)
    if (hasRoom) return this.#toInbox(batch)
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
    const answer = await this.#inbox.write(batch, this.#registration!, measure)
    if (answer !== 'written') return answer
    this.#conflicts.reset()
    this.afterInbox = true
    return []
  }

  #check(): void {
    const { clock } = this.#source.platform
    const nowMs = clock.nowMs()
    const { hub } = this.#source.route
    this.#outbox.expire(nowMs, hub?.trouble)
    // A tunnel has heartbeats of its own, and may be slow.
    if (hub === undefined && this.#exchange !== undefined && nowMs - this.#exchange.sentAtMs >= SILENCE_MS)
      this.#exchange.leader.reset()
    this.#checking = this.#outbox.isEmpty ? undefined : clock.setTimer(CHECK_MS, () => this.#check())
  }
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
