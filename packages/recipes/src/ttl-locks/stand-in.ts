import type { Acl, ZooKeeper } from '@conclave/client'
import { codeOf, isRecord, parseJson } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { holderPath, readHolder, takeOps, type Holder } from './lock-znodes.ts'

const PREFIX = 'restored:'
const MARK = 'restore'
/** The limit of `TtlLocks` for an owner. Nobody could release a lock whose owner is longer. */
const MAX_OWNER_LENGTH = 1_000

/**
 * Gives a lock that a backup shows as held to a stand-in, for the whole saved time to live. The true holder is unknown: the saved
 * owner may have extended the lock, or another owner may have taken it. Unlike the block of all locks, a stand-in also holds back
 * acquisitions with a shorter time to live.
 *
 * Resolves to `false` if the lock had expired, or has another holder. `ageMs` is the time from the last extension to the backup.
 *
 * @internal
 */
export async function placeStandIn(
  zk: ZooKeeper,
  lock: string,
  {
    data,
    acl,
    ageMs,
  }: { readonly data: Uint8Array | null; readonly acl: readonly Acl[]; readonly ageMs: number },
): Promise<boolean> {
  const record = parseJson(data)
  const { owner: saved, ttlMs: savedTtlMs } = isRecord(record) ? record : {}
  // JSON has `null` for `Infinity`.
  const ttlMs = Number(savedTtlMs ?? Infinity)
  if (typeof saved !== 'string' || !(ageMs < ttlMs)) return false
  const owner = (saved.startsWith(PREFIX) ? saved : PREFIX + saved).slice(0, MAX_OWNER_LENGTH)
  const take = takeOps(lock, MARK, { owner, ttlMs }).map(op => (op.op === 'create' ? { ...op, acl } : op))
  for (;;) {
    if ((await zk.exists(holderPath(lock))) !== null) return (await readHolder(zk, lock))?.owner === owner
    await zk.ensurePath(parentPath(lock))
    const isMissing = (await zk.exists(lock)) === null
    try {
      await zk.multi(isMissing ? [{ op: 'create', path: lock, mode: 'container', acl }, ...take] : take)
      return true
    } catch (error) {
      // An application has taken or released the lock meanwhile.
      if (codeOf(error) !== 'NODE_EXISTS' && codeOf(error) !== 'NO_NODE') throw error
    }
  }
}

export function isStandIn({ marks }: Holder): boolean {
  return marks.includes(MARK)
}

/** Narrows a search. Only `isStandIn` is certain, because an application can choose such an owner, too. */
export function hasStandInOwner({ owner }: { readonly owner: string }): boolean {
  return owner.startsWith(PREFIX)
}
