import { NoNodeError, shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, isRecord, messageOf, uuid, warnAloud, type Clock } from '@conclave/core'
import { recipePath } from '../recipe-path.ts'
import { decodeRecord, encodeRecord } from '../record-format.ts'
import { untilAnswered } from '../until-answered.ts'

/** The znode keeps this many claims, so the clocks of replicas may differ by as many ticks. */
const MAX_CLAIMS = 100

/** How long a claim still waits for the servers after the next tick has come, or a shutdown has begun. */
const GRACE_MS = 3_000

/** Claims that lie further ahead come from a wrong clock, and must not block the other replicas. */
const MAX_AHEAD_MS = 600_000

/** The tick's scheduled time, and a random id by which its owner recognizes the claim after a lost reply. */
type Claim = readonly [timeMs: number, id: string]

/**
 * Grants each tick of one job to at most one replica. A claim outlasts its run and its session, unlike a lock, so a replica whose
 * timer fires later still finds it.
 *
 * @internal
 */
export class TickClaims {
  /** The job's name. */
  readonly name: string
  /** The clock of the connection. */
  readonly clock: Clock
  readonly #zk: ZooKeeper
  readonly #path: string
  /** The ticks that are being claimed or are running. */
  readonly #open = new Set<Promise<void>>()
  /** Ends the wait of the latest claim after a delay. */
  #giveUpAfter: ((delayMs: number) => void) | undefined
  #isClosed = false

  /** Throws `UsageError`. */
  constructor(zk: ZooKeeper, name: string) {
    this.#zk = zk
    this.name = name
    this.clock = zk.platform.clock
    this.#path = recipePath('job', name)
  }

  /** If this replica must run the tick, resolves with a function to call after the run. Warns and rejects if no server has decided. */
  async claim(timeMs: number): Promise<(() => void) | undefined> {
    const shutdown = shutdownOf(this.#zk)
    // A replica that shuts down leaves the tick to the others.
    if (this.#isClosed || this.#zk.state === 'closed' || shutdown.hasBegun('leave')) return undefined
    const { promise, resolve } = deferred()
    const forget = shutdown.add('finish', () => this.close())
    const finish = (): void => {
      this.#open.delete(promise)
      forget()
      resolve()
    }
    this.#open.add(promise)
    try {
      if (await this.#writeUntilSuperseded([timeMs, uuid(this.#zk.platform.random).slice(0, 8)]))
        return finish
    } catch (error) {
      finish()
      this.warn(
        `this replica skips a tick of ${this.name}, because it could not claim it`,
        timeMs,
        messageOf(error),
      )
      throw error
    }
    finish()
    return undefined
  }

  /** Claims no further tick, and waits for the running ticks, for at most `drainTimeoutMs`. */
  async close(): Promise<void> {
    this.#isClosed = true
    // During an outage, a waiting claim would only delay the exit.
    const limitWait = (): void => this.#giveUpAfter?.(this.#zk.state === 'connected' ? GRACE_MS : 0)
    limitWait()
    const unsubscribe = this.#zk.on('state', limitWait)
    try {
      await shutdownOf(this.#zk).within(`the running tick of ${this.name}`, () => Promise.all(this.#open))
    } finally {
      unsubscribe()
    }
  }

  /** Reports a problem with one tick, also to a program without a logger. */
  warn(message: string, timeMs: number, reason?: string): void {
    warnAloud(shutdownOf(this.#zk).settings.logger, message, { tick: new Date(timeMs).toISOString(), reason })
  }

  async #writeUntilSuperseded(claim: Claim): Promise<boolean> {
    const giveUp = new AbortController()
    const abort = (): void => giveUp.abort(new Error('no server has answered'))
    this.#giveUpAfter?.(GRACE_MS)
    const giveUpAfter = (delayMs: number): void => {
      if (delayMs === 0) abort()
      else this.clock.setTimer(delayMs, abort, { unref: true })
    }
    this.#giveUpAfter = giveUpAfter
    try {
      return await untilAnswered(this.#zk, () => this.#write(claim, giveUp.signal), giveUp.signal)
    } finally {
      if (this.#giveUpAfter === giveUpAfter) this.#giveUpAfter = undefined
    }
  }

  async #write(claim: Claim, signal: AbortSignal): Promise<boolean> {
    const [timeMs, id] = claim
    const { claims, version } = await this.#read(signal)
    const earlier = claims.find(([each]) => each === timeMs)
    if (earlier !== undefined) return earlier[1] === id
    const horizonMs = this.clock.wallMs() + MAX_AHEAD_MS
    // The claim of such an old tick may have been evicted.
    if (claims.length >= MAX_CLAIMS && claims.every(([each]) => each > timeMs && each < horizonMs))
      return false
    const data = encodeRecord({ claims: [...claims, claim].slice(-MAX_CLAIMS) })
    await this.#zk.setData(this.#path, data, { expectedVersion: version, signal })
    return true
  }

  /** A stale read does no harm, because the write expects its version. */
  async #read(signal: AbortSignal): Promise<{ claims: readonly Claim[]; version: number }> {
    try {
      const { data, stat } = await this.#zk.getData(this.#path, { signal })
      const record = decodeRecord(data, this.#path)
      const claims = isRecord(record) && Array.isArray(record['claims']) ? record['claims'] : []
      return { claims: claims.filter((each): each is Claim => Array.isArray(each)), version: stat.version }
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error
    }
    await this.#zk.ensurePath(this.#path)
    return this.#read(signal)
  }
}
