// The znodes of a lock with a time to live:
//
//   <name>.ttl-lock      a container; a write to it tells the time and the zxid of the servers
//     holder             the owner and `ttlMs`, which counts from its `mtime`; its `czxid` gives the fencing token
//       <random id>      the mark, which tells this holder from a later one with the same version
//     <ticket>-waiter    ephemeral, with the owner as data

import { NoNodeError, oncePerList, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { childPath, type Stat } from '@conclave/protocol'
import { decodeRecord, encodeRecord } from '../record-format.ts'

const LOCK_SUFFIX = '.ttl-lock'
const WAITER_SUFFIX = '-waiter'

export interface Terms {
  readonly owner: string
  readonly ttlMs: number
}

export interface Holder {
  readonly lock: string
  readonly owner: string
  readonly expiresAtMs: number
  /** Exactly one, unless somebody has changed the znodes by hand. */
  readonly marks: readonly string[]
  readonly stat: Stat
}

export interface TimedHolder extends Holder {
  /** By the clock of the servers. 0 if the lock has expired. */
  readonly remainingMs: number
}

export function lockPath(root: string, name: string): string {
  return childPath(root, name.replace(/[^ -~]|[%/]/gu, encodeURIComponent) + LOCK_SUFFIX)
}

/** @internal */
export function isTtlLock(path: string): boolean {
  return path.endsWith(LOCK_SUFFIX)
}

export function holderPath(lock: string): string {
  return childPath(lock, 'holder')
}

/** The ticket is a zxid, so the queues of all locks agree on the order of their waiters. */
export function waiterName(ticket: bigint): string {
  return ticket.toString(16).padStart(16, '0') + WAITER_SUFFIX
}

export const waitersAmong: (children: readonly string[]) => readonly string[] = oncePerList(children =>
  children.filter(name => name.endsWith(WAITER_SUFFIX)).sort(),
)

export function ignoreMissing(error: unknown): undefined {
  if (error instanceof NoNodeError) return undefined
  throw error
}

export async function listLocks(zk: ZooKeeper, root: string): Promise<readonly string[]> {
  const list = await zk.getChildren(root, { level: 'fresh' }).catch(ignoreMissing)
  return (list?.children ?? []).filter(isTtlLock).map(name => childPath(root, name))
}

export async function readHolder(zk: ZooKeeper, lock: string): Promise<Holder | undefined> {
  const path = holderPath(lock)
  const found = await Promise.all([zk.getData(path), zk.getChildren(path)]).catch(ignoreMissing)
  if (found === undefined) return undefined
  const [{ data, stat }, list] = found
  if (list.stat.czxid !== stat.czxid) return readHolder(zk, lock)
  const { owner, ttlMs } = (decodeRecord(data, path) ?? {}) as Record<string, unknown>
  // JSON has `null` for `Infinity`.
  if (typeof owner !== 'string' || (ttlMs !== null && typeof ttlMs !== 'number'))
    throw new UsageError(`${path} does not describe the holder of a lock: delete it`)
  return { lock, owner, expiresAtMs: stat.mtime + (ttlMs ?? Infinity), marks: list.children, stat }
}

/** Leaves out the locks without a holder. Costs one write, unless no holder can expire. */
export async function readHolders(zk: ZooKeeper, locks: readonly string[]): Promise<readonly TimedHolder[]> {
  const [, ...found] = await Promise.all([zk.sync(), ...locks.map(lock => readHolder(zk, lock))])
  const holders = found.filter(each => each !== undefined)
  const expiring = holders.find(({ expiresAtMs }) => expiresAtMs < Infinity)
  const nowMs = expiring === undefined ? 0 : (await touch(zk, expiring.lock)).mtime
  return holders.map(each => ({ ...each, remainingMs: Math.max(0, each.expiresAtMs - nowMs) }))
}

export function touch(zk: ZooKeeper, lock: string): Promise<Stat> {
  return zk.setData(lock, null)
}

/** Ends with `setData`, because a `create` in a transaction returns no stat. */
export function takeOps(lock: string, mark: string, terms: Terms): readonly TransactionOp[] {
  const path = holderPath(lock)
  return [
    { op: 'create', path },
    { op: 'create', path: childPath(path, mark) },
    { op: 'setData', path, data: encodeTerms(terms) },
  ]
}

/** A mark begins with the id of the request that has created it. */
export function isFrom({ marks }: Holder, requestId: string): boolean {
  return marks.some(mark => mark.startsWith(requestId))
}

/** Whether anybody has written to the holder after `takeOps`. */
export function wasRenewed({ stat }: Holder): boolean {
  return stat.version > 1
}

export function renewOps({ lock, marks }: Holder, terms: Terms): readonly TransactionOp[] {
  const path = holderPath(lock)
  if (marks[0] === undefined) throw new UsageError(`${path} has lost its child: release the lock`)
  return [
    { op: 'check', path: childPath(path, marks[0]) },
    { op: 'setData', path, data: encodeTerms(terms) },
  ]
}

/** These fail if the holder was renewed or replaced after it was read. */
export function dropOps({ lock, marks, stat }: Holder): readonly TransactionOp[] {
  const path = holderPath(lock)
  return [
    ...marks.map(mark => ({ op: 'delete' as const, path: childPath(path, mark) })),
    { op: 'delete', path, expectedVersion: stat.version },
  ]
}

function encodeTerms({ owner, ttlMs }: Terms): string {
  return encodeRecord({ owner, ttlMs })
}
