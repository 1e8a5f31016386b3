import type { Watcher, ZooKeeper } from '@conclave/client'
import { codeOf, deferred, MachineRunner, messageOf, type Logger } from '@conclave/core'
import { childPath, heartbeatPrefixOf, isHeartbeatPath, SHORT_LEASES_PATH } from '@conclave/protocol'
import { untilAnswered } from '@conclave/recipes'
import { ExpiryMachine, type ExpiryEffect, type ExpiryEvent } from './expiry-machine.ts'
import { offerShortLeases } from './lease-folder.ts'

export interface LeaseExpiryOptions {
  /** A session of the superuser, because nobody else may delete a heartbeat. */
  readonly zk: ZooKeeper
  readonly logger: Logger
  /** How many sessions may have a short lease, if this hub creates the folder. */
  readonly permits: number
  readonly hasQuorum: () => boolean
  readonly closeSession: (sessionId: bigint, signal: AbortSignal) => Promise<unknown>
}

/** Offers short leases, reads their heartbeats, and executes what the expiry machine decides. */
export class LeaseExpiry {
  readonly #options: LeaseExpiryOptions
  readonly #runner: MachineRunner<ExpiryEvent, ExpiryEffect>
  readonly #followed = new Set<string>()
  readonly #closing = new AbortController()

  constructor(options: LeaseExpiryOptions) {
    const { zk, hasQuorum } = options
    const { clock } = zk.platform
    this.#options = options
    this.#runner = new MachineRunner(new ExpiryMachine(clock.nowMs()), clock, {
      run: effect => void (effect.type === 'delete' ? this.#delete(effect) : this.#close(effect.sessionId)),
      wakeEvent: () => ({ type: 'wake', hasQuorum: hasQuorum(), isConnected: zk.state === 'connected' }),
    })
  }

  start(): void {
    this.#followFolder().catch((error: unknown) => this.#warn('this hub ends no short leases', error))
  }

  /** A write of this hub has succeeded after this time. */
  onProbed(tookMs: number): void {
    this.#runner.step({ type: 'probed', tookMs })
  }

  /** Close the client afterwards. That ends the reads. */
  close(): void {
    this.#closing.abort()
    this.#runner.close()
  }

  async #followFolder(): Promise<void> {
    const { zk, permits } = this.#options
    while (!this.#closing.signal.aborted) {
      await untilAnswered(zk, () => offerShortLeases(zk, permits))
      await this.#follow(SHORT_LEASES_PATH, async watch => {
        const { children } = await zk.getChildren(SHORT_LEASES_PATH, { watch })
        for (const name of children) this.#followHeartbeat(name)
        return true
      })
    }
  }

  #followHeartbeat(name: string): void {
    const path = childPath(SHORT_LEASES_PATH, name)
    if (!isHeartbeatPath(path) || this.#followed.has(name)) return
    this.#followed.add(name)
    // A watch from `exists` would stay on the server for ever once the heartbeat is gone.
    this.#follow(path, async watch => {
      const { version, ephemeralOwner: sessionId } = (await this.#options.zk.getData(path, { watch })).stat
      if (!name.startsWith(heartbeatPrefixOf(sessionId))) return false
      this.#runner.step({ type: 'seen', name, version, sessionId })
      return true
    })
      .catch((error: unknown) => this.#warn('a short lease cannot be read', error))
      .finally(() => {
        this.#followed.delete(name)
        this.#runner.step({ type: 'gone', name })
      })
  }

  /** Reads a znode after each change, with one read in flight. Resolves when it is gone, or when `read` returns `false`. */
  async #follow(path: string, read: (watch: Watcher) => Promise<boolean>): Promise<void> {
    const { zk } = this.#options
    let changed = deferred<void>()
    const watch: Watcher = () => changed.resolve()
    try {
      while (await untilAnswered(zk, () => read(watch))) {
        await changed.promise
        changed = deferred()
      }
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    } finally {
      zk.forgetWatcher(path, watch)
    }
  }

  async #delete({ name, version, sessionId }: ExpiryEffect & { type: 'delete' }): Promise<void> {
    const isConfirmed = await this.#options.zk
      .delete(childPath(SHORT_LEASES_PATH, name), { expectedVersion: version })
      .then(
        () => true,
        () => false,
      )
    this.#runner.step({ type: 'deleted', name, sessionId, isConfirmed })
  }

  async #close(sessionId: bigint): Promise<void> {
    const { logger, closeSession } = this.#options
    const session = `0x${BigInt.asUintN(64, sessionId).toString(16)}`
    logger.log('warn', 'a short lease has run out, so its session ends', { session })
    await closeSession(sessionId, this.#closing.signal).catch((error: unknown) =>
      this.#warn(`the session ${session} ends only by its timeout`, error),
    )
  }

  #warn(message: string, error: unknown): void {
    if (!this.#closing.signal.aborted) this.#options.logger.log('warn', message, { reason: messageOf(error) })
  }
}
