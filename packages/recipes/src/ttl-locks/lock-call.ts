import type { MultiResult, TransactionOp, ZooKeeper } from '@conclave/client'
import { codeOf, ConclaveError } from '@conclave/core'
import { fencingTokenOf } from '../fencing-tokens.ts'
import { until } from '../until.ts'
import {
  dropOps,
  listLocks,
  readHolders,
  renewOps,
  type Holder,
  type Terms,
  type TimedHolder,
} from './lock-znodes.ts'

/** These codes mean that another call has changed a lock after this call has read it. */
const CONFLICTS: readonly unknown[] = ['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION', 'NOT_EMPTY']

/** How many locks a search reads at a time. */
const BATCH = 128

/** An acquisition then examines four other locks on average, so about a quarter of the stored locks can be expired. */
const SWEEP_CHANCE = 4 / BATCH

export interface Grant {
  readonly fencingToken: bigint
  readonly expiresAtMs: number
  /** By the clocks of this process. The time to live has begun no earlier. */
  readonly sentAt: { readonly nowMs: number; readonly wallMs: number }
}

/** The requests of one call of `TtlLocks`. Each change reads the holders, and commits only if they are still the same. */
export class LockCall {
  readonly zk: ZooKeeper
  readonly root: string
  readonly #signal: AbortSignal | undefined
  /** The transactions that the servers have applied, or may have. */
  #commits = 0

  constructor(zk: ZooKeeper, root: string, signal?: AbortSignal) {
    this.zk = zk
    this.root = root
    this.#signal = signal
  }

  get mayHaveChanged(): boolean {
    return this.#commits > 0
  }

  /** Repeats a step after a conflict or a lost connection. A step without a result runs again when it calls `wake`. */
  repeat<T extends object | boolean>(step: (wake: () => void) => Promise<T | undefined>): Promise<T> {
    return until<T>(this.zk, this.#signal, async watch => {
      const wake = watch as () => void
      try {
        return await step(wake)
      } catch (error) {
        if (!CONFLICTS.includes(codeOf(error))) throw error
        wake()
        return undefined
      }
    })
  }

  /** Commits operations that take or renew locks. */
  async grant(ops: readonly TransactionOp[], ttlMs: number): Promise<Grant> {
    const { clock } = this.zk.platform
    const sentAt = { nowMs: clock.nowMs(), wallMs: clock.wallMs() }
    const { czxid, mtime } = (await this.#commit(ops))
      .flatMap(result => (result.op === 'setData' ? [result.stat] : []))
      .reduce((newest, each) => (each.czxid > newest.czxid ? each : newest))
    return {
      fencingToken: await fencingTokenOf(this.zk, this.root, czxid),
      expiresAtMs: mtime + ttlMs,
      sentAt,
    }
  }

  /** Renews all locks, or none. */
  extend(locks: readonly string[], terms: Terms, isOwn: (holder: Holder) => boolean): Promise<Grant | false> {
    return this.repeat<Grant | false>(async () => {
      const own = (await readHolders(this.zk, locks)).filter(each => isOwn(each) && each.remainingMs > 0)
      if (own.length < locks.length) return false
      return this.grant(
        own.flatMap(each => renewOps(each, terms)),
        terms.ttlMs,
      )
    })
  }

  /** Removes the chosen holders, and counts those that had not expired. */
  async drop(locks: readonly string[], isChosen: (holder: TimedHolder) => boolean): Promise<number> {
    let sent: readonly TimedHolder[] | undefined
    await this.repeat(async () => {
      // After a lost reply, the same owner may have taken a lock again. That holder must stay.
      const chosen = (await readHolders(this.zk, locks)).filter(
        each => isChosen(each) && (sent?.some(({ stat }) => stat.czxid === each.stat.czxid) ?? true),
      )
      if (chosen.length === 0) return true
      const before = this.#commits
      try {
        await this.#commit(chosen.flatMap(dropOps))
      } finally {
        if (this.#commits > before) sent ??= chosen
      }
      return true
    })
    const dropped = sent ?? []
    // Apache ZooKeeper removes only 10,000 containers per minute. The servers refuse this for a lock in use.
    for (const { lock } of dropped) this.zk.delete(lock).catch(() => {})
    return dropped.filter(({ remainingMs }) => remainingMs > 0).length
  }

  async dropAll(isChosen: (holder: Holder) => boolean): Promise<number> {
    const locks = await this.repeat(() => listLocks(this.zk, this.root))
    let count = 0
    for (let at = 0; at < locks.length; at += BATCH)
      count += await this.drop(locks.slice(at, at + BATCH), isChosen)
    return count
  }

  /** Removes some expired locks. Chance decides, because a process may live for only one call. Never rejects. */
  async sweepSometimes(): Promise<void> {
    const { zk, root } = this
    const { random } = zk.platform
    if (random.float() >= SWEEP_CHANCE) return
    try {
      const locks = await listLocks(zk, root)
      const sample = locks.filter(() => random.float() < BATCH / locks.length)
      await new LockCall(zk, root, this.#signal).drop(sample, ({ remainingMs }) => remainingMs === 0)
    } catch {
      // The trouble of another lock must not fail this call.
    }
  }

  async #commit(ops: readonly TransactionOp[]): Promise<readonly MultiResult[]> {
    this.#signal?.throwIfAborted()
    this.#commits++
    try {
      return await this.zk.multi(ops, { signal: this.#signal })
    } catch (error) {
      if (error instanceof ConclaveError && error.outcome === 'not-applied') this.#commits--
      throw error
    }
  }
}
