import type { Acl, ZooKeeper } from '@conclave/client'
import { codeOf, isRecord, parseJson } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { holderPath, readHolder, takeOps } from './lock-znodes.ts'

const PREFIX = 'restored:'
/** A call can name no longer owner, so nobody could release the lock. */
const MAX_OWNER_LENGTH = 1_000

/**
 * Brings back a lock that a backup shows as held. Its owner may have extended it since, or another owner may have taken it. So
 * neither gets the lock: it has a stand-in as its owner, for a whole time to live. Resolves to `false` if the lock had
 * expired, or has a holder now. `ageMs` is the time from the last extension to the backup.
 *
 * @internal
 */
export async function blockTtlLock(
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
  const take = takeOps(lock, 'restore', { owner, ttlMs }).map(op =>
    op.op === 'create' ? { ...op, acl } : op,
  )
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
