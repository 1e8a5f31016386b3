import { ZooKeeper, type ConnectOptions } from '@conclave/client'
import { codeOf, deferred, nodeClock, type Timer } from '@conclave/core'
import { ABSENT_PATH } from './relay-rules.ts'

const TICK_MS = 500
/** Longer than an election of the servers, and shorter than holders keep their locks without an answer. */
const MAX_STALL_MS = 4_000
/** A client waits at most an eighth of the timeout that it asks for between two attempts. The servers grant their minimum. */
const ASKED_SESSION_MS = 800
const CONNECT_MS = 3_000

/** The options of a client that must be back as soon as its server is. */
export const EAGER_SESSION: ConnectOptions = {
  sessionTimeoutMs: ASKED_SESSION_MS,
  connectTimeoutMs: CONNECT_MS,
}

export interface QuorumListener {
  readonly isServerDown: () => boolean
  /** A write has succeeded after this time. */
  readonly onQuorum: (tookMs: number) => void
}

/** Knows whether a hub reaches a majority of its servers. It alone polls for a server, and all other connections wait for it. */
export class QuorumWatch {
  readonly zk: ZooKeeper
  hasQuorum = false
  readonly #listener: QuorumListener
  readonly #first = deferred<void>()
  #isAsking = false
  /** This time is a sum of ticks, so that a stall of the hub itself does not count. */
  #stalledMs = 0
  #timer: Timer | undefined

  private constructor(zk: ZooKeeper, listener: QuorumListener) {
    this.zk = zk
    this.#listener = listener
    zk.on('state', () => void this.#ask())
    this.#tick()
  }

  static async start(
    connect: string,
    options: ConnectOptions,
    listener: QuorumListener,
  ): Promise<QuorumWatch> {
    return new QuorumWatch(await ZooKeeper.connect(connect, { ...options, ...EAGER_SESSION }), listener)
  }

  get firstQuorum(): Promise<void> {
    return this.#first.promise
  }

  close(): Promise<void> {
    this.#timer?.cancel()
    return this.zk.close()
  }

  #tick(): void {
    this.#timer = nodeClock.setTimer(TICK_MS, () => this.#tick())
    this.#stalledMs += TICK_MS
    if (this.#stalledMs > MAX_STALL_MS || this.#listener.isServerDown()) this.hasQuorum = false
    void this.#ask()
  }

  /** A write that fails still needs a majority. A `sync` does not. */
  async #ask(): Promise<void> {
    if (this.#isAsking || this.zk.state !== 'connected') return
    this.#isAsking = true
    const sentMs = nodeClock.nowMs()
    const code = await this.zk.delete(ABSENT_PATH).catch(codeOf)
    this.#isAsking = false
    if (code !== 'NO_NODE') return
    this.#stalledMs = 0
    this.hasQuorum = true
    this.#first.resolve()
    this.#listener.onQuorum(nodeClock.nowMs() - sentMs)
  }
}
