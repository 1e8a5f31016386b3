import { ConnectionLossError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { messageOf, orAborted, TimeoutError, type Logger } from '@conclave/core'
import { limited } from '@conclave/recipes'
import type { DueSession } from './expiry-machine.ts'
import { LogFollower } from './log-follower.ts'
import { LogWriter } from './log-writer.ts'
import { encodeRenewal, SessionExpiry } from './session-expiry.ts'
import { StoreLayout } from './store-layout.ts'
import type { Session, StoreState } from './store-state.ts'
import type { Command, Verdict } from './write-machine.ts'

/** An ensemble elects a new leader in less time. Consul holds requests as long. */
const WRITE_TIMEOUT_MS = 7_000

/** Consul's keys and sessions in ZooKeeper. Any number of processes can serve the same store. */
export class KeyStore {
  readonly #zk: ZooKeeper
  readonly #logger: Logger
  readonly #layout: StoreLayout
  readonly #follower: LogFollower
  readonly #writer: LogWriter
  readonly #expiry: SessionExpiry

  constructor(zk: ZooKeeper, root: string, logger: Logger) {
    this.#zk = zk
    this.#logger = logger
    this.#layout = new StoreLayout(root)
    this.#follower = new LogFollower(zk, this.#layout, logger)
    this.#writer = new LogWriter(zk, this.#layout, this.#follower, logger)
    this.#expiry = new SessionExpiry(zk, this.#layout.sessions, due => this.#expire(due))
  }

  /** The last known state. */
  get state(): StoreState {
    return this.#follower.state
  }

  get events(): LogFollower['events'] {
    return this.#follower.events
  }

  async start(signal?: AbortSignal): Promise<void> {
    await orAborted(this.#follower.catchUp('session'), signal)
    await this.#expiry.start(signal)
  }

  close(): Promise<void> {
    this.#follower.close()
    return this.#expiry.close()
  }

  /** Resolves when the state has the writes that any process has confirmed so far. */
  catchUp(level: 'fresh' | 'linearizable', timeoutMs: number): Promise<void> {
    return this.#limited(signal => orAborted(this.#follower.catchUp(level), signal), timeoutMs)
  }

  write(command: Command): Promise<Verdict> {
    return this.#limited(signal => this.#writer.write(command, signal))
  }

  /** Resolves to `undefined` if the session has ended. */
  renew(id: string): Promise<Session | undefined> {
    return this.#limited(async signal => {
      if (!this.state.sessions.has(id)) await orAborted(this.#follower.catchUp('linearizable'), signal)
      const session = this.state.sessions.get(id)
      if (session === undefined) return undefined
      try {
        await this.#zk.setData(this.#layout.session(id), encodeRenewal(session.ttlMs), { signal })
        return session
      } catch (error) {
        if (error instanceof NoNodeError) return undefined
        throw error
      }
    })
  }

  /** Requests that have not been sent in time are never sent. */
  async #limited<T>(run: (signal: AbortSignal) => Promise<T>, timeoutMs = WRITE_TIMEOUT_MS): Promise<T> {
    try {
      return await limited(this.#zk.platform.clock, 'the request', { timeoutMs }, run)
    } catch (error) {
      if (!(error instanceof TimeoutError || error instanceof ConnectionLossError)) throw error
      const what = 'no ZooKeeper server with a quorum has answered in time'
      throw new ConnectionLossError({ outcome: error.outcome, cause: error }, what)
    }
  }

  async #expire({ id, renewals }: DueSession): Promise<void> {
    const name = this.state.sessions.get(id)?.name
    try {
      const { type } = await this.write({ type: 'end', id, renewals })
      if (type === 'done') this.#logger.log('info', 'a Consul session has expired', { name })
    } catch (error) {
      this.#logger.log('debug', `cannot end an expired Consul session: ${messageOf(error)}`, { name })
    }
  }
}
