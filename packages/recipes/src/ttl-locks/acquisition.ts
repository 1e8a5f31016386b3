import { listShared, shutdownOf, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { childPath, LOCK_BLOCK_PATH, type Stat } from '@conclave/protocol'
import { LockCall, type Grant } from './lock-call.ts'
import {
  dropOps,
  holderPath,
  ignoreMissing,
  isFrom,
  readHolders,
  renewOps,
  takeOps,
  touch,
  waiterName,
  waitersAmong,
  wasRenewed,
  type Terms,
  type TimedHolder,
} from './lock-znodes.ts'
import { ageOfBlock, ttlLocksBlockedSince } from './restore-block.ts'
import { isStandIn } from './stand-in.ts'

/** The first waiter asks for the time at least this often, because the clock of the servers can jump. */
const MAX_SLEEP_MS = 60_000

/** The clients that have logged why `tryAcquire` fails after a restore. Programs call it in a loop. */
const WARNED = new WeakSet<ZooKeeper>()

export interface LockRequest extends Terms {
  readonly locks: readonly string[]
  /** A random id. After a lost reply, it shows which holders this request has created. */
  readonly id: string
  readonly reentrant: boolean
  readonly waits: boolean
}

interface SeenLock {
  readonly lock: string
  readonly exists: boolean
  readonly holder: TimedHolder | undefined
  readonly waiters: readonly string[]
}

/**
 * Takes several locks in one transaction. A waiter queues at each lock that it finds busy, and keeps these places, so it cannot
 * starve. It watches one znode: its predecessor, or else the holder. Only the order depends on the queues, and never the exclusion.
 */
export class Acquisition {
  readonly #call: LockCall
  readonly #request: LockRequest
  /** The name of this waiter in every queue, also in a later session. */
  #name: string | undefined
  /** A request can take a lock twice, after a lost reply. Each holder still needs a mark of its own. */
  #marks = 0
  #stopWatching: (() => void) | undefined
  #hasWarned = false

  constructor(call: LockCall, request: LockRequest) {
    this.#call = call
    this.#request = request
  }

  /** Resolves with `false` if a lock is busy, and the request does not wait. */
  async run(): Promise<Grant | false> {
    await this.#call.sweepSometimes()
    try {
      return await this.#call.repeat(wake => this.#step(wake))
    } finally {
      this.#stopWatching?.()
    }
  }

  /** Removes what `run` has left, if the caller gets no grant. Goes on until the servers answer or the client closes. */
  async undo(): Promise<void> {
    const { zk, root, mayHaveChanged } = this.#call
    const { locks, id } = this.#request
    const name = this.#name
    const call = new LockCall(zk, root)
    if (name !== undefined)
      await call.repeat(() =>
        Promise.all(locks.map(lock => zk.delete(childPath(lock, name)).catch(ignoreMissing))),
      )
    // Another call of the same owner may rely on a renewed lock.
    if (mayHaveChanged) await call.drop(locks, each => isFrom(each, id) && !wasRenewed(each))
  }

  async #step(wake: () => void): Promise<Grant | false | undefined> {
    this.#stopWatching?.()
    // `#read` sends a `sync` first, so the read of the block is current, too.
    const [seen, sinceMs] = await Promise.all([this.#read(), ttlLocksBlockedSince(this.#call.zk)])
    const blockedMs = await this.#blockedMs(seen, sinceMs)
    const busy = seen.filter(each => this.#isBusy(each))
    const standInsMs = busy.map(({ holder }) => (holder && isStandIn(holder) ? holder.remainingMs : 0))
    this.#warnOfRestore(Math.max(blockedMs, ...standInsMs))
    // A blocked request joins no queue, where it would delay requests with a shorter time to live.
    if (blockedMs > 0) {
      if (!this.#request.waits) return false
      await this.#wakeOnChange(LOCK_BLOCK_PATH, blockedMs, wake)
      return undefined
    }
    if (busy.length === 0) return this.#take(seen)
    if (!this.#request.waits) return false
    const toJoin = busy.filter(each => !this.#isQueued(each))
    if (toJoin.length > 0) await this.#join(toJoin).then(wake)
    else await this.#watch(busy[0]!, wake)
    return undefined
  }

  async #read(): Promise<readonly SeenLock[]> {
    const { zk } = this.#call
    const { locks } = this.#request
    const [holders, ...lists] = await Promise.all([
      readHolders(zk, locks),
      ...locks.map(lock => listShared(zk, lock).catch(ignoreMissing)),
    ])
    return locks.map((lock, index) => ({
      lock,
      exists: lists[index] !== undefined,
      holder: holders.find(each => each.lock === lock),
      waiters: waitersAmong(lists[index]?.children ?? []),
    }))
  }

  /** A restore does not hold back a request that only renews its own locks. */
  async #blockedMs(seen: readonly SeenLock[], sinceMs: number | undefined): Promise<number> {
    const { zk, root } = this.#call
    const { ttlMs } = this.#request
    const isOwn = (each: SeenLock): boolean => (each.holder?.remainingMs ?? 0) > 0 && !this.#isBusy(each)
    if (sinceMs === undefined || seen.every(isOwn)) return 0
    return Math.max(0, ttlMs - (await ageOfBlock(zk, sinceMs, { folder: root, enoughMs: ttlMs })))
  }

  #warnOfRestore(remainingMs: number): void {
    const { zk, root } = this.#call
    const { waits } = this.#request
    if (remainingMs === 0 || (waits ? this.#hasWarned : WARNED.has(zk))) return
    this.#hasWarned = true
    if (!waits) WARNED.add(zk)
    const message = 'a lock is blocked, because its holder from before a restore may still be at work'
    shutdownOf(zk).settings.logger.log('warn', message, {
      path: root,
      ...(remainingMs < Infinity && { remainingMs }),
      advice: "if all such holders have stopped, run 'conclave locks unblock'",
    })
  }

  #isBusy(seen: SeenLock): boolean {
    const { holder } = seen
    const { owner, id, reentrant } = this.#request
    if (holder === undefined || holder.remainingMs === 0) return this.#predecessorAt(seen) !== undefined
    return reentrant ? holder.owner !== owner : !isFrom(holder, id)
  }

  #isQueued({ waiters }: SeenLock): boolean {
    return this.#name !== undefined && waiters.includes(this.#name)
  }

  #predecessorAt({ waiters }: SeenLock): string | undefined {
    return waiters.findLast(name => this.#name === undefined || name < this.#name)
  }

  async #take(seen: readonly SeenLock[]): Promise<Grant> {
    const { zk, root } = this.#call
    try {
      return await this.#call.grant(
        seen.flatMap(each => this.#opsFor(each)),
        this.#request.ttlMs,
      )
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') await zk.ensurePath(root)
      throw error
    }
  }

  #opsFor(seen: SeenLock): readonly TransactionOp[] {
    const { lock, exists, holder } = seen
    const ops: TransactionOp[] = []
    if (!exists) ops.push({ op: 'create', path: lock, mode: 'container' })
    if (this.#isQueued(seen)) ops.push({ op: 'delete', path: childPath(lock, this.#name!) })
    if (holder !== undefined && holder.remainingMs > 0) return [...ops, ...renewOps(holder, this.#request)]
    if (holder !== undefined) ops.push(...dropOps(holder))
    return [...ops, ...takeOps(lock, `${this.#request.id}.${this.#marks++}`, this.#request)]
  }

  async #join(queues: readonly SeenLock[]): Promise<void> {
    const { zk } = this.#call
    const name = (this.#name ??= waiterName((await touch(zk, queues[0]!.lock)).mzxid))
    const data = this.#request.owner
    await zk.multi(
      queues.map(({ lock }) => ({ op: 'create', path: childPath(lock, name), data, mode: 'ephemeral' })),
    )
  }

  async #watch(seen: SeenLock, wake: () => void): Promise<void> {
    const predecessor = this.#predecessorAt(seen)
    const holder = predecessor === undefined ? seen.holder : undefined
    const path = predecessor === undefined ? holderPath(seen.lock) : childPath(seen.lock, predecessor)
    const stat = await this.#wakeOnChange(path, holder?.remainingMs, wake)
    if (holder !== undefined && stat.mzxid !== holder.stat.mzxid) wake()
  }

  /** Also wakes after `afterMs`. Rejects with `NO_NODE` if the znode is gone, which repeats the step. */
  async #wakeOnChange(path: string, afterMs: number | undefined, wake: () => void): Promise<Stat> {
    const { zk } = this.#call
    const timer =
      afterMs === undefined ? undefined : zk.platform.clock.setTimer(Math.min(afterMs, MAX_SLEEP_MS), wake)
    this.#stopWatching = () => {
      timer?.cancel()
      zk.forgetWatcher(path, wake)
    }
    // Unlike `exists`, this leaves no watch on a znode that is gone.
    return (await zk.getData(path, { watch: wake })).stat
  }
}
