import { outsideRequests, type ZooKeeper } from '@conclave/client'
import { checkOptions, processName, UsageError, uuid, type OptionNames } from '@conclave/core'
import { awaitBriefly } from '../clean-up.ts'
import { limitedCall, limitsOf, orGivenUp, WAIT_OPTIONS, type WaitOptions } from '../wait.ts'
import { Acquisition, type LockRequest } from './acquisition.ts'
import { LockCall, type Grant } from './lock-call.ts'
import { lockPath, type Terms } from './lock-znodes.ts'
import { whileExtended } from './while-extended.ts'

/** The options of a release. */
export interface TtlLockOwnerOptions extends WaitOptions {
  /** Every call with this text acts as the holder, in any process. Use the id of a request or a workflow. */
  readonly owner: string
}

/** The options of an extension. */
export interface TtlLockOptions extends TtlLockOwnerOptions {
  /** How long the locks last from now on, by the clock of the servers. With `Infinity`, they last until their release. */
  readonly ttlMs: number
}

/** The options of an acquisition. */
export interface TtlLockAcquireOptions extends TtlLockOptions {
  /** Whether the owner gets a lock that it holds already, with the new `ttlMs`. One release still frees it. Default: `true`. */
  readonly reentrant?: boolean | undefined
}

/** What the owner of locks with a time to live gets. */
export interface TtlLockGrant {
  /** Grows with every holder of a name. An extension keeps it. For names that were taken separately, it is the newest token. */
  readonly fencingToken: bigint
  /** By the clock of the servers, in milliseconds since 1970, or `Infinity`. */
  readonly expiresAtMs: number
}

const OWNER_OPTIONS: OptionNames<TtlLockOwnerOptions> = { owner: true, ...WAIT_OPTIONS }
const TTL_OPTIONS: OptionNames<TtlLockOptions> = { ttlMs: true, ...OWNER_OPTIONS }
const ACQUIRE_OPTIONS: OptionNames<TtlLockAcquireOptions> = { reentrant: true, ...TTL_OPTIONS }

const MAX_NAMES = 1_000
const MAX_TEXT_CHARS = 1_000

/**
 * Named locks that outlive their process. Each has an owner and a time to live, and any process can extend or release it.
 *
 * Guarantees: a name has at most one owner at a time, by the clock of the servers. Each holder has a greater fencing token than
 * the one before. A call takes all of its names or none. Waiters enter in order, and the end of a holder wakes one of them.
 *
 * Suspended, or session lost: the locks stay. Calls go on after the reconnect, unless `timeoutMs` or `signal` ends them.
 *
 * After a restore on other servers: an acquisition waits until its `ttlMs` has passed since the restore, or until `conclave locks unblock`.
 *
 * Znodes: `<path>/<name>.ttl-lock`, with a persistent holder and ephemeral waiters.
 *
 * @example
 * await new TtlLocks(zk, '/shop').acquire(['cart-17', 'sku-4'], { owner: 'checkout-81', ttlMs: 30_000 })
 */
export class TtlLocks {
  /** The znode whose children are the locks. */
  readonly path: string
  readonly #zk: ZooKeeper

  /** Sends no requests. The first acquisition creates `path`. */
  constructor(zk: ZooKeeper, path: string) {
    if (typeof path !== 'string' || !path.startsWith('/'))
      throw new UsageError("the path of TtlLocks must begin with '/'")
    this.path = path
    this.#zk = zk
  }

  /**
   * Waits until it can take all names. Rejects with `TimeoutError` after `timeoutMs`, and with `AbortedError` when the signal
   * aborts. If the error has the outcome `unknown`, the owner may hold the names.
   */
  async acquire(names: string | readonly string[], options: TtlLockAcquireOptions): Promise<TtlLockGrant> {
    checkOptions('acquire', options, ACQUIRE_OPTIONS)
    return publicGrant((await this.#take(this.#requestOf(names, options), options)) as Grant)
  }

  /** Takes all names, or resolves with `null` if others hold or await one of them, or a restore blocks them. Waits only for the servers. */
  async tryAcquire(
    names: string | readonly string[],
    options: TtlLockAcquireOptions,
  ): Promise<TtlLockGrant | null> {
    checkOptions('tryAcquire', options, ACQUIRE_OPTIONS)
    const grant = await this.#take({ ...this.#requestOf(names, options), waits: false }, options)
    return grant === false ? null : publicGrant(grant)
  }

  /** Gives all names a new time to live. Resolves with `null`, and changes nothing, unless the owner still holds them all. */
  async extend(names: string | readonly string[], options: TtlLockOptions): Promise<TtlLockGrant | null> {
    checkOptions('extend', options, TTL_OPTIONS)
    const locks = this.#locksOf(names)
    const terms = termsOf(options)
    const grant = await this.#runUnshed('extending', options, call =>
      call.extend(locks, terms, each => each.owner === terms.owner),
    )
    return grant === false ? null : publicGrant(grant)
  }

  /** Frees those of the names that the owner holds. Resolves with `true` if it still held them all. */
  async release(names: string | readonly string[], options: TtlLockOwnerOptions): Promise<boolean> {
    checkOptions('release', options, OWNER_OPTIONS)
    const locks = this.#locksOf(names)
    const owner = checkText('owner', options.owner)
    const count = await this.#runUnshed('releasing', options, call =>
      call.drop(locks, each => each.owner === owner),
    )
    return count === locks.length
  }

  /** Frees all names that the owner holds, and resolves with their number. It reads every lock at `path`. */
  async releaseAll(options: TtlLockOwnerOptions): Promise<number> {
    checkOptions('releaseAll', options, OWNER_OPTIONS)
    const owner = checkText('owner', options.owner)
    return this.#runUnshed('releasing', options, call => call.dropAll(each => each.owner === owner))
  }

  /**
   * Waits for the names, extends them while the function runs, and releases them. It is never reentrant, and the default owner
   * is unique. The function's signal aborts before the locks can expire, when an extension finds them released, and when the
   * client closes. The call then waits for the function, and rejects with `LeaseEndedError`.
   */
  async withLock<T>(
    names: string | readonly string[],
    work: (held: { readonly fencingToken: bigint; readonly signal: AbortSignal }) => T | Promise<T>,
    options: WaitOptions & { readonly ttlMs: number; readonly owner?: string | undefined },
  ): Promise<T> {
    checkOptions('withLock', options, TTL_OPTIONS)
    const { ttlMs, owner = `${processName()} ${uuid(this.#zk.platform.random)}` } = options
    const request = this.#requestOf(names, { owner, ttlMs, reentrant: false })
    const grant = (await this.#take(request, options)) as Grant
    const { fencingToken } = grant
    return whileExtended(this.#zk, { root: this.path, request, grant, givenUp: options.signal }, signal =>
      work({ fencingToken, signal }),
    )
  }

  async #take(request: LockRequest, options: WaitOptions): Promise<Grant | false> {
    let undo: (() => Promise<void>) | undefined
    try {
      return await this.#run('the wait for', options, call => {
        const acquisition = new Acquisition(call, request)
        const running = acquisition.run()
        undo = () => Promise.allSettled([running]).then(() => acquisition.undo())
        return running
      })
    } catch (error) {
      if (undo !== undefined) await awaitBriefly(this.#zk, Promise.allSettled([outsideRequests(undo)]))
      throw error
    }
  }

  /** A holder must always be able to keep or free its locks. */
  #runUnshed<T>(what: string, options: WaitOptions, act: (call: LockCall) => Promise<T>): Promise<T> {
    return outsideRequests(() => this.#run(what, options, act))
  }

  #run<T>(what: string, options: WaitOptions, act: (call: LockCall) => Promise<T>): Promise<T> {
    return limitedCall(this.#zk, `${what} locks at ${this.path}`, limitsOf(options), signal => {
      signal.throwIfAborted()
      const call = new LockCall(this.#zk, this.path, signal)
      return orGivenUp(act(call), signal, () => call.mayHaveChanged)
    })
  }

  #requestOf(names: string | readonly string[], options: TtlLockAcquireOptions): LockRequest {
    const { reentrant = true } = options
    if (typeof reentrant !== 'boolean') throw new UsageError('reentrant must be true or false')
    const id = uuid(this.#zk.platform.random)
    return { ...termsOf(options), locks: this.#locksOf(names), id, reentrant, waits: true }
  }

  #locksOf(names: string | readonly string[]): readonly string[] {
    const distinct = [...new Set([names].flat())]
    if (distinct.length === 0 || distinct.length > MAX_NAMES)
      throw new UsageError(`a call takes 1 to ${MAX_NAMES} names of locks, not ${distinct.length}`)
    return distinct.map(name => lockPath(this.path, checkText('name', name)))
  }
}

function publicGrant({ fencingToken, expiresAtMs }: Grant): TtlLockGrant {
  return { fencingToken, expiresAtMs }
}

function termsOf({ owner, ttlMs }: TtlLockOptions): Terms {
  if (typeof ttlMs !== 'number' || !(ttlMs > 0))
    throw new UsageError('ttlMs must be a number of milliseconds above 0, or Infinity')
  return { owner: checkText('owner', owner), ttlMs: Math.ceil(ttlMs) }
}

function checkText(what: string, text: unknown): string {
  if (typeof text !== 'string' || text === '' || text.length > MAX_TEXT_CHARS)
    throw new UsageError(`the ${what} of a lock must be a text of 1 to ${MAX_TEXT_CHARS} characters`)
  if (/\p{Surrogate}/u.test(text))
    throw new UsageError(`the ${what} of a lock contains half of a surrogate pair`)
  return text
}
