// Servers that have lost their data give out low fencing tokens again, and cannot know it. Only a client that has seen the
// earlier tokens can tell.

import { outsideRequests, shutdownOf, type ZooKeeper } from '@conclave/client'
import { warnAloud } from '@conclave/core'
import { decodeTokenOffset, TOKEN_OFFSET_PATH } from '@conclave/protocol'
import type { Lease } from './lease.ts'
import { until } from './until.ts'

/** Gets the lock or election that has shown a fallen token, or `undefined` when the problem is over. */
type Listener = (path: string | undefined) => void

const histories = new WeakMap<ZooKeeper, TokenHistory>()

export function tokenHistoryOf(zk: ZooKeeper): TokenHistory {
  if (!histories.has(zk)) histories.set(zk, new TokenHistory(zk))
  return histories.get(zk)!
}

/** Sets the client's one listener for fallen tokens. @internal */
export function onFallenTokens(zk: ZooKeeper, listener: Listener): void {
  tokenHistoryOf(zk).listener = listener
}

/** The tokens that one client has seen. A fall lasts until the offset is raised, and the client holds no lease with a low token. */
export class TokenHistory {
  listener: Listener | undefined
  readonly #zk: ZooKeeper
  #sessionId: bigint | undefined
  #highest = 0n
  /** The highest token of all earlier sessions. Each write of the present session must get a higher token. */
  #floor = 0n
  #isAwaitingRaise = false
  /** The low leases, plus the wait for a raise. */
  #causes = 0

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /** Takes any token, including an old token of another process. */
  onSeen(token: bigint): void {
    if (this.#zk.sessionId !== this.#sessionId) this.#floor = this.#highest
    this.#sessionId = this.#zk.sessionId
    if (token > this.#highest) this.#highest = token
  }

  /** Takes the token of a write that this session has just made. */
  onWritten(path: string, token: bigint): void {
    if (token > this.#floor || this.#isAwaitingRaise) return
    this.#isAwaitingRaise = true
    warnAloud(
      shutdownOf(this.#zk).settings.logger,
      "fencing tokens have gone back, because the servers have lost data; run 'conclave zk raise-tokens', and then restart this program",
      { path, from: String(this.#floor), to: String(token) },
    )
    const removeCause = this.#addCause(path)
    const onRaised = (): void => {
      this.#isAwaitingRaise = false
      removeCause()
    }
    // The problem stays if the offset cannot be read.
    outsideRequests(() => this.#untilRaised()).then(onRaised, () => {})
  }

  /** A lease keeps its token after a raise. */
  onGranted(path: string, lease: Lease): void {
    if (lease.fencingToken <= this.#floor && !lease.signal.aborted)
      lease.signal.addEventListener('abort', this.#addCause(path), { once: true })
  }

  #addCause(path: string): () => void {
    if (this.#causes++ === 0) this.listener?.(path)
    return () => {
      if (--this.#causes === 0) this.listener?.(undefined)
    }
  }

  #untilRaised(): Promise<true> {
    const zk = this.#zk
    return until(zk, undefined, async watch => {
      if ((await zk.exists(TOKEN_OFFSET_PATH, { watch })) === null) return undefined
      const { data, stat } = await zk.getData(TOKEN_OFFSET_PATH)
      return stat.mzxid + decodeTokenOffset(data).offset > this.#floor || undefined
    })
  }
}
