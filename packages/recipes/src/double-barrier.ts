import { listShared, NoNodeError, oncePerList, type Watcher, type ZooKeeper } from '@conclave/client'
import { assert, checkOptions, codeOf, UsageError, uuid } from '@conclave/core'
import { childPath, type Stat } from '@conclave/protocol'
import { ensureContainer } from './ensure-container.ts'
import { guaranteedDelete } from './guaranteed-delete.ts'
import { until } from './until.ts'
import { limited, limitedCall, WAIT_OPTIONS, type WaitOptions } from './wait.ts'

/** The znode that lets all members start. Apache Curator and kazoo use the same name. */
const READY = 'ready'

/** The members among the children, sorted by name. */
const membersOf = oncePerList(
  (children): ReadonlySet<string> => new Set(children.filter(name => name !== READY).sort()),
)

/**
 * A barrier at which `count` members start together and end together. It can be used again and again.
 *
 * Guarantees: `enter` resolves after `count` members have entered. `leave` resolves after all of them have left. A member
 * whose session ends counts as one that has left.
 *
 * Suspended: a waiting member keeps its place until its session expires, and continues after the reconnect.
 *
 * Session lost: a member that waits in `enter` enters again in the next session. If the others have started meanwhile, it starts
 * late, and they do not wait for it. It cannot know this any more when the servers have removed the unused `<path>`, after a
 * minute at the earliest. Then it waits for the next use.
 *
 * Znodes: `<path>/<id>`, ephemeral, one for each member. `<path>/ready`, persistent, exists while all members are inside. Each
 * start also writes to `<path>`, so that the version counts the uses.
 * `DistributedDoubleBarrier` of Apache Curator and `DoubleBarrier` of kazoo use the same znodes.
 */
export class DoubleBarrier {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #count: number
  /** The name of this member's znode between `enter` and `leave`. */
  #member: string | undefined
  /** The session in which `#member` enters. */
  #sessionId: bigint | undefined
  /** The state of `<path>` before this member has entered. */
  #before: Stat | undefined

  constructor(zk: ZooKeeper, path: string, count: number) {
    if (!Number.isSafeInteger(count) || count < 1) {
      throw new UsageError(`a barrier needs a whole number of members, and not ${count}`)
    }
    this.#zk = zk
    this.#path = path
    this.#count = count
  }

  /**
   * Resolves when all members have entered. If it rejects, the member is no longer in the barrier, but the others may have
   * started already.
   */
  async enter(options: WaitOptions = {}): Promise<void> {
    if (this.#member !== undefined) throw new UsageError(`this member has already entered ${this.#path}`)
    this.#rename()
    this.#before = undefined
    try {
      await limitedCall(this.#zk, `entering ${this.#path}`, options, async signal => {
        await until(this.#zk, signal, watch => this.#awaitEarlierUse(watch, signal))
        this.#sessionId ??= this.#zk.sessionId
        let isReady = false
        await until(this.#zk, signal, async watch => {
          // Members of kazoo remove `ready` as soon as they leave.
          const onReady: Watcher = event => {
            isReady ||= event.type === 'nodeCreated'
            watch(event)
          }
          return isReady ? true : this.#tryEnter(onReady, signal)
        })
      })
    } catch (error) {
      if (this.#sessionId !== undefined)
        guaranteedDelete(this.#zk, childPath(this.#path, this.#member!)).catch(() => {})
      this.#member = undefined
      throw error
    }
  }

  /** Others may still wait for the old name to leave, so this member never enters twice with the same name. */
  #rename(): void {
    this.#member = uuid(this.#zk.platform.random)
    this.#sessionId = this.#zk.sessionId
  }

  /**
   * Until the members of an earlier use have left, their `ready` would let this member start alone. The znodes of dead members
   * stay until their sessions expire. If all have died, nobody has removed their `ready`.
   */
  async #awaitEarlierUse(watch: Watcher, signal: AbortSignal): Promise<true | undefined> {
    const { children, version } = await this.#list(signal, watch)
    if (!children.includes(READY)) return true
    if (children.length > 1) return undefined
    await this.#endUse(version, signal)
    return true
  }

  async #tryEnter(watch: Watcher, signal: AbortSignal): Promise<true | undefined> {
    if (!(await this.#createOwn(signal))) return true
    const ready = childPath(this.#path, READY)
    if ((await this.#zk.exists(ready, { watch, signal })) !== null) return true
    if (membersOf((await this.#list(signal)).children).size < this.#count) return undefined
    const start = [
      { op: 'create', path: ready },
      { op: 'setData', path: this.#path, data: null },
    ] as const
    await this.#zk.multi(start, { signal }).catch(ignoreIf('NODE_EXISTS'))
    return true
  }

  /**
   * Creates the znode of this member, unless an earlier attempt in this session has created it. Resolves with `false` if the
   * others have started with the znode of an earlier session.
   */
  async #createOwn(signal: AbortSignal): Promise<boolean> {
    const path = childPath(this.#path, this.#member!)
    if ((await this.#zk.exists(path, { signal })) === null) {
      if (await this.#haveStarted(signal)) return false
      await this.#zk.create(path, null, { mode: 'ephemeral', signal })
    }
    // The session can change during each request.
    if (this.#sessionId === this.#zk.session.sessionId) return true
    await this.#delete(this.#member!, signal)
    this.#rename()
    return this.#createOwn(signal)
  }

  /** Whether the barrier has opened since this member began to enter. If so, the others counted this member's znode. */
  async #haveStarted(signal: AbortSignal): Promise<boolean> {
    await ensureContainer(this.#zk, this.#path, signal)
    const { stat } = await this.#zk.getData(this.#path, { level: 'fresh', signal })
    this.#before ??= stat
    return stat.czxid === this.#before.czxid && stat.version > this.#before.version
  }

  /**
   * Resolves when all members have left, or at once if the session has ended since `enter`. If it rejects, this member has
   * left, too, but does not wait for the others.
   */
  async leave(options: WaitOptions = {}): Promise<void> {
    checkOptions('leave', options, WAIT_OPTIONS)
    const own = this.#member
    if (own === undefined) throw new UsageError(`this member has not entered ${this.#path}`)
    this.#member = undefined
    /** The members of this use of the barrier. A fast member may already have entered for the next use. */
    let members: ReadonlySet<string> | undefined
    let version: number | undefined
    try {
      await limited(this.#zk.platform.clock, `leaving ${this.#path}`, options, signal =>
        until(this.#zk, signal, async watch => {
          const listing = await this.#list(signal)
          const children = membersOf(listing.children)
          // The session has ended since `enter`, so the others do not wait for this member.
          const isOut = this.#sessionId !== this.#zk.session.sessionId || !children.has(own)
          if (members === undefined && isOut) return true
          members ??= children
          version ??= listing.version
          const present = [...children].filter(name => members!.has(name))
          return this.#tryLeave(own, { children: present, version }, watch, signal)
        }),
      )
    } catch (error) {
      guaranteedDelete(this.#zk, childPath(this.#path, own)).catch(() => {})
      throw error
    }
  }

  /**
   * The first member leaves last. All others wait for it, and it waits for the last of them. So each departure wakes
   * one member.
   */
  async #tryLeave(
    own: string,
    { children: present, version }: Listing,
    watch: Watcher,
    signal: AbortSignal,
  ): Promise<true | undefined> {
    const first = present[0]
    const isLast = first === own && present.length === 1
    if (first !== own || isLast) await this.#delete(own, signal)
    if (first === undefined || isLast) {
      await this.#endUse(version, signal)
      return true
    }
    const awaited = first === own ? present.at(-1) : first
    assert(awaited !== undefined, 'somebody else is present')
    const stat = await this.#zk.exists(childPath(this.#path, awaited), { watch, signal })
    // The next attempt reads the list again.
    if (stat === null) watch({ type: 'nodeDeleted', path: awaited })
    return undefined
  }

  async #list(signal: AbortSignal, watch?: Watcher): Promise<Listing> {
    try {
      const { children, stat } = await listShared(this.#zk, this.#path, { signal, watch })
      return { children, version: stat.version }
    } catch (error) {
      if (error instanceof NoNodeError) return { children: [], version: 0 }
      throw error
    }
  }

  /** Deletes `ready`, unless it belongs to a later use of the barrier. */
  async #endUse(expectedVersion: number, signal: AbortSignal): Promise<void> {
    const ops = [
      { op: 'check', path: this.#path, expectedVersion },
      { op: 'delete', path: childPath(this.#path, READY) },
    ] as const
    await this.#zk.multi(ops, { signal }).catch(ignoreIf('NO_NODE')).catch(ignoreIf('BAD_VERSION'))
  }

  #delete(name: string, signal: AbortSignal): Promise<void> {
    return this.#zk.delete(childPath(this.#path, name), { signal }).catch(ignoreIf('NO_NODE'))
  }
}

interface Listing {
  readonly children: readonly string[]
  /** Rises each time that the barrier opens. */
  readonly version: number
}

function ignoreIf(code: string): (error: unknown) => void {
  return error => {
    if (codeOf(error) !== code) throw error
  }
}
