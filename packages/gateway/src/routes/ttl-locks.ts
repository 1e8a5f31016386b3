import type { ZooKeeper } from '@conclave/client'
import { TimeoutError } from '@conclave/core'
import { TtlLocks, type TtlLockGrant as Grant } from '@conclave/recipes'
import {
  LockAcquisition,
  LockExtension,
  LockOwner,
  OwnedLocks,
  ReleasedLocks,
  TtlLockGrant,
  TtlLocksQuery,
} from '../contract/ttl-locks.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'

/** The recipe would wait for unreachable servers without a limit. */
const SERVER_LIMIT = { timeoutMs: 30_000 }

/** Operations on locks with a time to live. */
export function ttlLockRoutes(zk: ZooKeeper): readonly Route[] {
  return [
    route({
      method: 'POST',
      path: '/locks/acquire',
      summary: 'Take locks with an owner and a time to live, all or none',
      request: { query: TtlLocksQuery, body: LockAcquisition },
      result: TtlLockGrant,
      async handle({ query, body: { names, owner, ttlMs, reentrant, waitMs = 0 }, signal }) {
        const locks = new TtlLocks(zk, query.path)
        const options = { owner, ttlMs: ttlMs ?? Infinity, reentrant, signal }
        // A short `waitMs` must not fail on a free lock.
        let grant = await locks.tryAcquire(names, { ...options, ...SERVER_LIMIT })
        try {
          if (waitMs > 0) grant ??= await locks.acquire(names, { ...options, timeoutMs: waitMs })
        } catch (error) {
          if (!(error instanceof TimeoutError) || error.outcome === 'unknown') throw error
        }
        if (grant === null)
          throw new HttpError(
            409,
            'one of these locks is in use, or blocked after a restore: GET /locks shows the owners',
          )
        return encodeGrant(grant)
      },
    }),
    route({
      method: 'POST',
      path: '/locks/extend',
      summary: 'Give the locks of an owner a new time to live, all or none',
      request: { query: TtlLocksQuery, body: LockExtension },
      result: TtlLockGrant,
      async handle({ query, body: { names, owner, ttlMs }, signal }) {
        const options = { owner, ttlMs: ttlMs ?? Infinity, signal, ...SERVER_LIMIT }
        const grant = await new TtlLocks(zk, query.path).extend(names, options)
        if (grant === null)
          throw new HttpError(409, `'${owner}' does not hold all of these locks, so none was extended`)
        return encodeGrant(grant)
      },
    }),
    route({
      method: 'POST',
      path: '/locks/release',
      summary: 'Release locks of an owner',
      request: { query: TtlLocksQuery, body: OwnedLocks },
      result: ReleasedLocks,
      async handle({ query, body: { names, owner } }) {
        const heldAll = await new TtlLocks(zk, query.path).release(names, { owner, ...SERVER_LIMIT })
        if (!heldAll)
          throw new HttpError(409, `'${owner}' did not hold all of these locks, and now holds none of them`)
        return { released: new Set(names).size }
      },
    }),
    route({
      method: 'POST',
      path: '/locks/release-all',
      summary: 'Release all locks of an owner',
      request: { query: TtlLocksQuery, body: LockOwner },
      result: ReleasedLocks,
      async handle({ query, body: { owner } }) {
        return { released: await new TtlLocks(zk, query.path).releaseAll({ owner, ...SERVER_LIMIT }) }
      },
    }),
  ]
}

function encodeGrant({ fencingToken, expiresAtMs }: Grant): object {
  return { fencingToken: String(fencingToken), expiresAtMs: expiresAtMs === Infinity ? null : expiresAtMs }
}
