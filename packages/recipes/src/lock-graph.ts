import { NoAuthError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { checkOptions, orAborted, UsageError, type OptionNames } from '@conclave/core'
import { childPath, parentPath } from '@conclave/protocol'
import { isCandidate, isInternalElection } from './election-rule.ts'
import { readElections, type ElectionState } from './elections/read-election.ts'
import { inOrder } from './queue/contenders.ts'
import { isReader } from './read-write-lock.ts'
import { SERVICE_SHARDS_ROOT } from './recipe-path.ts'
import { isBatchFolder } from './topics/topic-format.ts'
import { holderPath, isTtlLock, readHolder, waitersAmong } from './ttl-locks/lock-znodes.ts'
import { limitedCall, limitsOf, WAIT_OPTIONS, type WaitOptions } from './wait.ts'

/** A holder of a lock, or a waiter. */
export interface LockContender {
  /** Its znode. */
  readonly path: string
  /** The owner name that the contender chose. Without a name: its session id in hexadecimal. */
  readonly owner: string
  readonly isReader: boolean
  /** 0 for a holder of `TtlLocks`. */
  readonly sessionId: bigint
  /** When it began to wait, by the clock of the servers, in milliseconds since 1970. */
  readonly sinceMs: number
  /**
   * Only for a holder of `TtlLocks`: its end by the clock of the servers, or `null` if it has none. An expired holder is listed
   * until an acquisition removes it.
   */
  readonly expiresAtMs?: number | null
}

/** A lock or a semaphore that is in use. */
export interface LockState {
  readonly path: string
  /** One holder, several readers, or all permit holders of a semaphore. */
  readonly holders: readonly LockContender[]
  /** In queue order. */
  readonly waiters: readonly LockContender[]
  /** The number of further contenders, beyond `maxContenders`. */
  readonly moreContenders: number
}

/** `waiter` waits for a lock that `holder` has. Both are owners. */
export interface LockWait {
  readonly waiter: string
  readonly holder: string
  readonly lock: string
}

/** The holders and waiters of all locks that were found. */
export interface LockGraph {
  readonly locks: readonly LockState[]
  /**
   * Cycles of owners that wait for each other. This is a deadlock, unless one of the owners does several things at once
   * and can release its lock. A semaphore counts only while it has one holder, because its waiters need just one
   * permit. A holder that will expire does not count.
   */
  readonly cycles: readonly (readonly LockWait[])[]
  /**
   * The paths of znodes that this client may not read. The graph lacks the locks below them, and each lock with such a znode
   * as a contender.
   */
  readonly hidden: readonly string[]
  /** `false` if `maxZnodes` has ended the search. */
  readonly isComplete: boolean
}

/** Limits the load on the servers. Default: no limits. */
export interface LockGraphOptions extends WaitOptions {
  /** How many znodes to search at most. */
  readonly maxZnodes?: number | undefined
  /** How many contenders of each lock to read at most. The first in the queue come first. */
  readonly maxContenders?: number | undefined
  /** Returns `true` for a znode that the search leaves out, with everything below it. */
  readonly skip?: ((path: string) => boolean) | undefined
}

/** The names of contenders in this library, Apache Curator and kazoo. Elections are not locks. */
const CONTENDER_NAME = /(?:-lock-|-lease-|-__READ__|-__WRIT__|__lock__|__rlock__)-?\d+$/
/** The names below `<semaphore>/leases`. The semaphore of kazoo has another layout. */
const PERMIT_NAME = /-lease-\d+$/

const OPTIONS: OptionNames<LockGraphOptions> = {
  maxZnodes: true,
  maxContenders: true,
  skip: true,
  ...WAIT_OPTIONS,
}

/**
 * Finds all `Lock`s, `ReadWriteLock`s, `TtlLocks` and `Semaphore`s in use at a path and below it, including those of Apache
 * Curator, and the locks of kazoo. It reads the list of children of every znode there, so limit the search in a large
 * tree, or name a lower path. This is not a snapshot: locks can change meanwhile. Contenders with the same owner count
 * as one process.
 */
export async function lockGraph(
  zk: ZooKeeper,
  root: string = '/',
  options: LockGraphOptions = {},
): Promise<LockGraph> {
  checkOptions('lockGraph', options, OPTIONS)
  return limitedCall(zk, `reading the locks below ${root}`, limitsOf(options), signal =>
    orAborted(readGraph(zk, root, { ...options, signal }), signal),
  )
}

/** Like `lockGraph`, and lists the elections that the same walk passes. Only a search of their own tree shows the locks of shards. @internal */
export async function locksAndElections(
  zk: ZooKeeper,
  root: string,
): Promise<LockGraph & { readonly elections: readonly ElectionState[] }> {
  const paths: string[] = []
  const graph = await readGraph(
    zk,
    root,
    { skip: path => (path === SERVICE_SHARDS_ROOT || isBatchFolder(path)) && path !== root },
    path => paths.push(path),
  )
  return { ...graph, elections: await readElections(zk, paths) }
}

async function readGraph(
  zk: ZooKeeper,
  root: string,
  options: LockGraphOptions,
  onElection?: (path: string) => void,
): Promise<LockGraph> {
  const { signal, maxZnodes, skip, maxContenders = Infinity } = options
  const found = new Map<string, LockState>()
  const hidden: string[] = []
  let isComplete = true
  const walk = zk.walk(root, {
    maxZnodes,
    skip,
    signal,
    onLimit: () => (isComplete = false),
    onHidden: path => hidden.push(path),
  })
  for await (const { path, children } of walk) {
    if (children.some(isCandidate) && !isInternalElection(path)) onElection?.(path)
    const names = inOrder(children.filter(name => CONTENDER_NAME.test(name)))
    if (names.length === 0 && !isTtlLock(path)) continue
    try {
      if (names.length === 0) {
        const lock = await readTtlLock(zk, { path, children }, maxContenders)
        if (lock !== undefined) found.set(path, lock)
        continue
      }
      const reads = names.slice(0, maxContenders).map(name => readContender(zk, path, name))
      const contenders = (await Promise.all(reads)).filter(each => each !== undefined)
      const moreContenders = Math.max(0, names.length - maxContenders)
      if (contenders.length > 0) found.set(path, { path, ...inRoles(contenders), moreContenders })
    } catch (error) {
      // Without all contenders, nobody knows who holds the lock. The walk reports the hidden znode.
      if (!(error instanceof NoAuthError)) throw error
    }
  }
  const locks = joinSemaphores(found)
  return { locks, cycles: cyclesIn(locks.flatMap(waitsOf)), hidden, isComplete }
}

async function readTtlLock(
  zk: ZooKeeper,
  { path, children }: { readonly path: string; readonly children: readonly string[] },
  maxContenders: number,
): Promise<LockState | undefined> {
  const holder = await readHolder(zk, path).catch((error: unknown) => {
    // A foreign znode with such a name must not hide the other locks.
    if (error instanceof UsageError) return undefined
    throw error
  })
  const holders = (holder === undefined ? [] : [holder]).map(({ owner, stat, expiresAtMs }) => ({
    path: holderPath(path),
    owner,
    isReader: false,
    sessionId: 0n,
    sinceMs: stat.ctime,
    expiresAtMs: expiresAtMs === Infinity ? null : expiresAtMs,
  }))
  const names = waitersAmong(children)
  const reads = names
    .slice(0, Math.max(0, maxContenders - holders.length))
    .map(name => readContender(zk, path, name))
  const waiters = (await Promise.all(reads)).filter(each => each !== undefined)
  if (holders.length + waiters.length === 0) return undefined
  return { path, holders, waiters, moreContenders: names.length - reads.length }
}

/** Returns `undefined` if the znode is gone or persistent. Nobody waits for a persistent znode. */
async function readContender(zk: ZooKeeper, lock: string, name: string): Promise<LockContender | undefined> {
  const path = childPath(lock, name)
  try {
    const { data, stat } = await zk.getData(path)
    const { ephemeralOwner: sessionId, ctime: sinceMs } = stat
    if (sessionId === 0n) return undefined
    const owner =
      data === null || data.length === 0 ? BigInt.asUintN(64, sessionId).toString(16) : String(data)
    return { path, owner, isReader: isReader(name), sessionId, sinceMs }
  } catch (error) {
    if (error instanceof NoNodeError) return undefined
    throw error
  }
}

/** The first contender holds the lock. If it is a reader, so do the readers directly behind it. */
function inRoles(contenders: readonly LockContender[]): Pick<LockState, 'holders' | 'waiters'> {
  if (contenders.some(isPermit)) return { holders: contenders, waiters: [] }
  const writer = contenders.findIndex(each => !each.isReader)
  const holders = writer === -1 ? contenders.length : Math.max(1, writer)
  return { holders: contenders.slice(0, holders), waiters: contenders.slice(holders) }
}

function isPermit({ path }: LockContender): boolean {
  return PERMIT_NAME.test(path)
}

/** A semaphore has its permits in one znode, and the lock for which its waiters queue in another. */
function joinSemaphores(found: Map<string, LockState>): readonly LockState[] {
  for (const permits of [...found.values()].filter(({ holders }) => holders.some(isPermit))) {
    const path = parentPath(permits.path)
    const queue = found.get(childPath(path, 'locks'))
    const waiters = queue === undefined ? [] : [...queue.holders, ...queue.waiters]
    // The first waiter has already created the znode of its permit, but does not have the permit yet.
    const isLastWaiting = permits.holders.at(-1)?.sessionId === waiters[0]?.sessionId
    const holders = isLastWaiting ? permits.holders.slice(0, -1) : permits.holders
    const moreContenders = permits.moreContenders + (queue?.moreContenders ?? 0)
    found.delete(permits.path)
    if (queue !== undefined) found.delete(queue.path)
    found.set(path, { path, holders, waiters, moreContenders })
  }
  return [...found.values()]
}

function waitsOf({ path, holders, waiters }: LockState): readonly LockWait[] {
  if (holders.length > 1 && holders.some(isPermit)) return []
  return waiters.flatMap(({ owner: waiter }) =>
    holders
      .filter(({ owner, expiresAtMs }) => owner !== waiter && typeof expiresAtMs !== 'number')
      .map(({ owner: holder }) => ({ waiter, holder, lock: path })),
  )
}

/** Runs a depth-first search, and reports each cycle that it finds. */
function cyclesIn(waits: readonly LockWait[]): readonly (readonly LockWait[])[] {
  const cycles: (readonly LockWait[])[] = []
  const done = new Set<string>()
  const waitsOfOwner = new Map<string, LockWait[]>()
  for (const wait of waits) {
    const others = waitsOfOwner.get(wait.waiter)
    if (others === undefined) waitsOfOwner.set(wait.waiter, [wait])
    else others.push(wait)
  }
  const visit = (owner: string, trail: readonly LockWait[]): void => {
    const start = trail.findIndex(({ waiter }) => waiter === owner)
    if (start !== -1) cycles.push(trail.slice(start))
    if (start !== -1 || done.has(owner)) return
    for (const wait of waitsOfOwner.get(owner) ?? []) visit(wait.holder, [...trail, wait])
    done.add(owner)
  }
  for (const owner of waitsOfOwner.keys()) visit(owner, [])
  return cycles
}
