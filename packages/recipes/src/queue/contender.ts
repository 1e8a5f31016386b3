import {
  ClientClosedError,
  isTransient,
  LEASE_MARGIN_PART,
  listShared,
  NoNodeError,
  type Data,
  type Stat,
  type Watcher,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, codeOf, deferred, MachineRunner } from '@conclave/core'
import { baseName, childPath, SHORT_LEASE_MS } from '@conclave/protocol'
import { awaitBriefly, awaitCleanUp } from '../clean-up.ts'
import { LeaseEndedError } from '../errors.ts'
import { ensureContainer } from '../ensure-container.ts'
import { historyFor, newFencingToken, prefetchTokenOffset } from '../fencing-tokens.ts'
import { guaranteedDelete } from '../guaranteed-delete.ts'
import type { Lease } from '../lease.ts'
import { limited, type WaitOptions } from '../wait.ts'
import {
  ContenderMachine,
  type ContenderEffect,
  type ContenderEvent,
  type EndReason,
  type Reply,
} from './contender-machine.ts'
import { hasSpentNumber, oneAtATime, type EntryRule } from './contenders.ts'
import { LongLine } from './long-line.ts'
import { renumber } from './renumber.ts'

/**
 * The znode whose creation wakes the waiting contenders of a session, for a hand-over. It never exists longer than one
 * transaction. A `LeaderLatch` of Apache Curator watches the candidate before it, so a write to this candidate would
 * use up its watch.
 */
export function callPath(queuePath: string, sessionId: bigint): string {
  return childPath(queuePath, `call-${BigInt.asUintN(64, sessionId).toString(16)}`)
}

/** What distinguishes the queue of one recipe from the others. */
export interface Queue {
  /** The right, for messages: `the lock /deploy`. */
  readonly what: string
  /** The parent of the contenders. It is created as a container, so it disappears some time after the last contender. */
  readonly path: string
  /** The names of the contenders, between the GUID and the sequence number. */
  readonly name: string
  /** The data of the contender's znode. A function is called each time the contender enters the queue. */
  readonly data: Data | (() => Data)
  readonly rule: EntryRule
  /**
   * Whether the order of the grants can differ from the order of creation. The contender then also watches its `callPath`,
   * because a holder can hand over to it. See `ContenderMachineOptions.takesOffice`. Default `false`.
   */
  readonly takesOffice?: boolean
  /** Whether each contender watches the whole list. Default `false`. */
  readonly watchesList?: boolean
  /** Whether a contender gives up its place if another contender is ahead. Default `false`. */
  readonly leavesIfOccupied?: boolean
  /** Called when a change has woken a waiting contender. */
  readonly onWakeUp?: () => void
  /** Called with the path of the predecessor, each time this contender begins to wait for a predecessor. */
  readonly onPredecessor?: ((path: string) => void) | undefined
}

const holders = new WeakMap<Lease, Contender>()

/** Aborts the signal of a lease, but keeps the right, so that the holder can finish. */
export function askToStop(lease: Lease, reason: EndReason): void {
  holders.get(lease)?.abortSignal(reason)
}

/** Releases a lease for a caller that has given up. See `awaitBriefly`. */
export function releaseBriefly(lease: Lease): Promise<void> {
  return holders.get(lease)?.releaseBriefly() ?? lease.release()
}

/** Executes what a contender machine decides, from the place in the queue to the end of the lease. */
export class Contender {
  readonly #zk: ZooKeeper
  readonly #queue: Queue
  readonly #machine: ContenderMachine
  readonly #runner: MachineRunner<ContenderEvent, ContenderEffect>
  readonly #backoff: Backoff
  readonly #granted = deferred<Lease>()
  #isGranted = false
  /** Created when somebody asks for the signal. Most locks are released before that. */
  #over: AbortController | undefined
  #endReason: EndReason | undefined
  readonly #offs: readonly (() => void)[]
  readonly #onChanged: Watcher = () => {
    if (this.#machine.inspect().phase === 'waiting') this.#queue.onWakeUp?.()
    this.#runner.step({ type: 'changed' })
  }
  readonly #onOwn: Watcher = () => this.#runner.step({ type: 'ownChanged' })
  /** The path of the znode whose deletion this contender awaits. */
  #awaited: string | undefined
  /** The data of the contender's own znode. */
  #data: Data = null
  /** See `callPath`. */
  #call: string | undefined
  /** Persistent znodes among the children, which are not contenders. */
  readonly #ignored = new Set<string>()
  #line: LongLine | undefined
  #remove: (path: string) => Promise<void>
  #removal: Promise<void> = Promise.resolve()
  /** The last failure, for the error that ends the wait. */
  #cause: unknown

  constructor(zk: ZooKeeper, queue: Queue) {
    this.#zk = zk
    this.#queue = queue
    this.#backoff = new Backoff(zk.platform.random)
    this.#remove = path => guaranteedDelete(zk, path)
    const { rule, takesOffice = false } = queue
    this.#machine = new ContenderMachine({
      rule,
      takesOffice,
      // The machine needs the margin only in a session, and there may be none yet.
      get marginMs() {
        const shortMs = zk.hasShortLease ? SHORT_LEASE_MS : Infinity
        return (
          Math.min(zk.session.negotiatedTimeoutMs, zk.maxStallMs ?? Infinity, shortMs) * LEASE_MARGIN_PART
        )
      },
    })
    this.#runner = new MachineRunner(this.#machine, zk.platform.clock, {
      run: effect => this.#run(effect),
      wakeEvent: () => ({ type: 'wake', deadlineMs: zk.sessionDeadlineMs }),
    })
    this.#offs = [
      zk.on('state', ({ state }) => {
        if (state === 'connected' || state === 'lost' || state === 'closed')
          this.#runner.step({ type: state })
      }),
      zk.proveSession(() => this.#wake()),
      zk.on('stalled', () => this.#wake()),
      zk.on('closing', () => this.#runner.step({ type: 'closed' })),
    ]
  }

  /** Resolves with the lease. If the wait ends first, nothing of the contender remains. */
  acquire(options: WaitOptions): Promise<Lease> {
    const { platform, state } = this.#zk
    return limited(platform.clock, `the wait for ${this.#queue.what}`, options, signal => {
      signal.addEventListener('abort', () => this.#runner.step({ type: 'release' }))
      if (signal.aborted) this.#runner.step({ type: 'release' })
      else if (state === 'closed') this.#runner.step({ type: 'closed' })
      else this.#runner.step({ type: 'start', connected: state === 'connected' })
      return this.#granted.promise
    })
  }

  /** Continues a lease with another znode of this session, which already has the right. */
  adopt(path: string, fencingToken: bigint): Promise<Lease> {
    const { sessionDeadlineMs: deadlineMs } = this.#zk
    this.#runner.step({ type: 'adopted', name: baseName(path), token: fencingToken, deadlineMs })
    return this.#granted.promise
  }

  /** See `askToStop`. */
  abortSignal(reason: EndReason): void {
    if (!this.#signal.aborted) this.#over!.abort(this.#endedError(reason))
  }

  /** Ends the wait or the lease. Resolves when the znode is gone. */
  release(): Promise<void> {
    this.#runner.step({ type: 'release' })
    return this.#removal
  }

  releaseBriefly(): Promise<void> {
    return awaitBriefly(this.#zk, this.release())
  }

  /**
   * Ends the lease, and then calls `remove` instead of only deleting the znode. Rejects with the error of `remove`.
   * `release` does not reject with that error, because the right is released anyway.
   */
  async releaseWith(remove: (path: string) => Promise<void>): Promise<void> {
    let failure: unknown
    this.#remove = path => remove(path).catch((error: unknown) => void (failure = error))
    await this.release()
    if (failure !== undefined) throw failure
  }

  /** Ends the lease if its time is over. */
  #wake(): void {
    this.#runner.step({ type: 'wake', deadlineMs: this.#zk.sessionDeadlineMs })
  }

  #run(effect: ContenderEffect): void {
    switch (effect.type) {
      case 'enter':
        return this.#answer(effect.attempt, this.#enter())
      case 'move':
        return this.#answer(effect.attempt, this.#move(effect))
      case 'list':
        return this.#answer(effect.attempt, this.#list())
      case 'waitFor':
        return this.#answer(effect.attempt, this.#waitFor(effect.name))
      case 'takeOffice':
        return this.#answer(effect.attempt, this.#takeOffice(effect.name))
      case 'verify':
        return this.#answer(effect.attempt, this.#verify(effect.name))
      case 'withdraw':
        this.#removal = this.#remove(this.#pathOf(effect.name))
        // `release` reports a failure. After an aborted wait, nobody waits for this promise.
        this.#removal.catch(() => {})
        return
      case 'granted':
        this.#isGranted = true
        return this.#granted.resolve(this.#lease(effect))
      case 'ended':
        for (const off of this.#offs) off()
        this.#setAwaited(undefined)
        this.#line?.leave(this)
        if (this.#call !== undefined) this.#zk.forgetWatcher(this.#call, this.#onChanged)
        this.#endReason = effect.reason
        this.#over?.abort(this.#endedError(effect.reason))
        if (!this.#isGranted) this.#granted.reject(this.#endedError(effect.reason))
    }
  }

  #endedError(reason: EndReason): LeaseEndedError {
    return new LeaseEndedError(this.#queue.what, reason, this.#cause)
  }

  get #signal(): AbortSignal {
    if (this.#over === undefined) {
      this.#over = new AbortController()
      if (this.#endReason !== undefined) this.#over.abort(this.#endedError(this.#endReason))
    }
    return this.#over.signal
  }

  /** Turns the result of a request into the machine's next event. Reports a transient failure after a delay. */
  #answer(attempt: number, request: Promise<Reply | undefined>): void {
    request.then(
      reply => {
        this.#backoff.reset()
        const { sessionDeadlineMs: deadlineMs } = this.#zk
        if (reply !== undefined) this.#runner.step({ ...reply, attempt, deadlineMs })
      },
      (error: unknown) => {
        this.#cause = error
        const kind = kindOf(error)
        const failed = (): void => this.#runner.step({ type: 'failed', attempt, kind })
        if (kind === 'uncertain') this.#zk.platform.clock.setTimer(this.#backoff.nextDelayMs(), failed)
        else failed()
      },
    )
  }

  async #enter(): Promise<Reply> {
    const { path, data, name } = this.#queue
    this.#data = typeof data === 'function' ? data() : data
    prefetchTokenOffset(this.#zk, path)
    for (;;) {
      const creating = this.#zk.createProtected(childPath(path, name), this.#data, {
        mode: 'ephemeralSequential',
      })
      // The server executes the requests in order, so this list usually contains the new znode.
      const listing = this.#queue.takesOffice === true ? [] : this.#children().catch(() => [])
      try {
        const { path: own, stat } = await creating
        if (hasSpentNumber(own)) return await this.#renumber(own, stat.czxid)
        const token = await newFencingToken(this.#zk, path, stat.czxid).catch((error: unknown) => {
          guaranteedDelete(this.#zk, own).catch(() => {})
          throw error
        })
        return { type: 'entered', name: baseName(own), token, children: this.#withoutIgnored(await listing) }
      } catch (error) {
        if (!(error instanceof NoNodeError)) throw error
      }
      await ensureContainer(this.#zk, path)
    }
  }

  async #renumber(own: string, spentZxid: bigint): Promise<Reply> {
    const { path, leavesIfOccupied = false } = this.#queue
    await guaranteedDelete(this.#zk, own)
    const options = { spentZxid, leavesIfOccupied, signal: this.#signal }
    try {
      return { type: await renumber(this.#zk, path, options) }
    } catch (error) {
      // The servers have deleted the empty container, which has the same effect.
      if (codeOf(error) === 'NO_NODE') return { type: 'renumbered' }
      throw error
    }
  }

  async #move({ own, kept, name }: ContenderEffect & { type: 'move' }): Promise<Reply> {
    const [from, to] = [this.#pathOf(own), this.#pathOf(name)]
    try {
      await this.#zk.multi([
        { op: 'delete', path: this.#pathOf(kept) },
        { op: 'delete', path: from },
        { op: 'create', path: to, data: this.#data, mode: 'ephemeral' },
      ])
    } catch (error) {
      for (const path of [from, to]) guaranteedDelete(this.#zk, path).catch(() => {})
      throw error
    }
    // The order of the grants differs from the order of creation, so nobody needs this token.
    return { type: 'entered', name, token: 0n, children: [] }
  }

  async #list(): Promise<Reply> {
    // The watch is set before the list is read, so the contender misses no hand-over.
    if (this.#queue.takesOffice === true) this.#awaitCall().catch(() => {})
    const children = await (this.#line?.readUpTo(this.#machine.inspect().own) ?? this.#children())
    return { type: 'listed', children: this.#withoutIgnored(children) }
  }

  async #awaitCall(): Promise<void> {
    const path = callPath(this.#queue.path, this.#zk.session.sessionId)
    this.#call = path
    await this.#zk.exists(path, { watch: this.#onChanged })
    // The reply sets the watch, and it can come after the end.
    if (this.#endReason !== undefined) this.#zk.forgetWatcher(path, this.#onChanged)
  }

  async #children(): Promise<readonly string[]> {
    const watch = this.#queue.watchesList === true ? this.#onChanged : undefined
    const { path, rule } = this.#queue
    const { children } = await listShared(this.#zk, path, { watch })
    if (rule === oneAtATime && this.#endReason === undefined)
      this.#line = LongLine.keep(this.#zk, path, children, this)
    return children
  }

  #withoutIgnored(children: readonly string[]): readonly string[] {
    return this.#ignored.size === 0 ? children : children.filter(name => !this.#ignored.has(name))
  }

  /**
   * A watch on the children of an ephemeral znode reports only its deletion. A watch on the data would also report writes. If the znode is gone already, the server sets no watch.
   */
  async #waitFor(name: string): Promise<Reply | undefined> {
    const path = this.#pathOf(name)
    this.#setAwaited(path)
    this.#queue.onPredecessor?.(path)
    const { stat } = await this.#zk.getChildren(path, { watch: this.#onChanged })
    const isPersistent = stat.ephemeralOwner === 0n
    // The reply sets the watch, and it can come after the end of the wait.
    if (isPersistent || this.#awaited !== path) this.#zk.forgetWatcher(path, this.#onChanged)
    if (!isPersistent) return this.#queue.leavesIfOccupied ? { type: 'occupied' } : undefined
    this.#ignored.add(name)
    this.#runner.step({ type: 'changed' })
    return undefined
  }

  /** A wait that ends must leave no watcher on a znode that lives long. */
  #setAwaited(path: string | undefined): void {
    if (this.#awaited !== undefined && this.#awaited !== path)
      this.#zk.forgetWatcher(this.#awaited, this.#onChanged)
    this.#awaited = path
  }

  /**
   * Writes to the parent, not to its own znode. A `LeaderLatch` of Apache Curator that waits behind this candidate watches its
   * data, and would lose this watch with the first write.
   */
  async #takeOffice(name: string): Promise<Reply> {
    const [, written] = await this.#zk.multi([
      { op: 'check', path: this.#pathOf(name) },
      { op: 'setData', path: this.#queue.path, data: name },
    ])
    const { mzxid } = (written as { readonly stat: Stat }).stat
    return { type: 'officeTaken', fencingToken: await newFencingToken(this.#zk, this.#queue.path, mzxid) }
  }

  async #verify(name: string): Promise<Reply> {
    const stat = await this.#zk.exists(this.#pathOf(name), { watch: this.#onOwn })
    return { type: 'verified', mine: stat?.ephemeralOwner === this.#zk.session.sessionId }
  }

  #lease({ name, fencingToken }: ContenderEffect & { type: 'granted' }): Lease {
    const path = this.#pathOf(name)
    const release = (): Promise<void> => awaitCleanUp(this.#zk, this.release())
    const signal = (): AbortSignal => this.#signal
    const lease: Lease = {
      fencingToken,
      path,
      check: { op: 'check', path },
      get signal() {
        return signal()
      },
      isHeld: () => this.#isHeld(),
      release,
      [Symbol.asyncDispose]: release,
    }
    holders.set(lease, this)
    historyFor(this.#zk, this.#queue.path)?.onGranted(this.#queue.path, lease)
    return lease
  }

  #isHeld(): boolean {
    if (this.#endReason !== undefined) return false
    // The timer of the lease can be late.
    this.#wake()
    return this.#endReason === undefined
  }

  #pathOf(name: string): string {
    return childPath(this.#queue.path, name)
  }
}

function kindOf(error: unknown): 'uncertain' | 'gone' | 'fatal' {
  // This is also the code of a `MultiError`.
  if (codeOf(error) === 'NO_NODE') return 'gone'
  // The state of the client reports this. Until then, treat the reply as lost.
  if (error instanceof ClientClosedError) return 'uncertain'
  return isTransient(error) ? 'uncertain' : 'fatal'
}
