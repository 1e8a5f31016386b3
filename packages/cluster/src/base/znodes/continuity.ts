import type { MultiResult, TransactionOp, ZooKeeper } from '@conclave/client'
import { deferred, type Deferred } from '@conclave/core'
import { DeposedError } from './deposed-error.ts'
import { untilAnswered } from './until-answered.ts'

/** By the fence of their term. */
const CONTINUITIES = new WeakMap<TransactionOp, Continuity>()

/** Returns the continuity of the term whose fence begins this transaction. */
export function continuityOf([fence]: readonly TransactionOp[]): Continuity | undefined {
  return fence && CONTINUITIES.get(fence)
}

/**
 * Makes sure that the servers still have the writes of a term. Servers that start from a copy of their data keep its sessions, so
 * a leader can reconnect with a valid fence. Its next write would leave a gap in a log. So writes wait from the loss of the connection
 * until the last write has been found again.
 */
export class Continuity implements Disposable {
  readonly #zk: ZooKeeper
  readonly #signal: AbortSignal
  readonly #breakFence: () => Promise<unknown>
  readonly #stopListening: () => void
  /** Nobody else creates what a leader creates, but others may change it. */
  #lastWrite: { readonly path: string; readonly mzxid?: bigint } | undefined
  #losses = 0
  #doubt: Deferred<void> | undefined

  /** `breakFence` must make the fence fail. `signal` aborts when the term ends. */
  constructor(zk: ZooKeeper, fence: TransactionOp, signal: AbortSignal, breakFence: () => Promise<unknown>) {
    this.#zk = zk
    this.#signal = signal
    this.#breakFence = breakFence
    this.#stopListening = zk.on('state', ({ state }) => state === 'suspended' && void this.#resolveDoubt())
    CONTINUITIES.set(fence, this)
  }

  /** Present while writes must wait. Rejects with `DeposedError` if the term ends first. */
  get doubt(): Promise<void> | undefined {
    return this.#doubt?.promise
  }

  noteWrite(ops: readonly TransactionOp[], results: readonly MultiResult[]): void {
    const at = ops.findLastIndex(({ op }) => op === 'create' || op === 'setData')
    if (at < 0) return
    const [{ path }, result] = [ops[at]!, results[at]]
    this.#lastWrite = result?.op === 'setData' ? { path, mzxid: result.stat.mzxid } : { path }
  }

  [Symbol.dispose](): void {
    this.#stopListening()
  }

  async #resolveDoubt(): Promise<void> {
    this.#losses++
    if (this.#doubt !== undefined) return
    const doubt = (this.#doubt = deferred())
    doubt.promise.catch(() => {})
    try {
      for (let checked = 0; checked !== this.#losses;) {
        checked = this.#losses
        await untilAnswered(this.#zk, () => this.#check(), this.#signal)
      }
      this.#doubt = undefined
      doubt.resolve()
    } catch (error) {
      doubt.reject(new DeposedError(error))
    }
  }

  /** Somebody may have removed the znode with its job. The term then begins again without need, which costs only time. */
  async #check(): Promise<void> {
    // A reply from before the loss of the connection may still be on its way to `noteWrite`.
    await this.#zk.sync('/')
    if (this.#lastWrite === undefined) return
    const { path, mzxid } = this.#lastWrite
    const stat = await this.#zk.exists(path)
    if (stat === null || stat.mzxid !== (mzxid ?? stat.mzxid)) await this.#breakFence()
  }
}
