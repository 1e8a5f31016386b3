import { MAX_TIMER_MS } from '@conclave/core'
import { z } from 'zod'
import { milliseconds } from './quantities.ts'

export const TtlLocksQuery = z.object({
  path: z.string().startsWith('/').describe('The znode whose children are the locks.'),
})

export const LockOwner = z.object({
  owner: z.string().describe('Every request with this text acts as the holder.'),
})

export const OwnedLocks = LockOwner.extend({ names: z.array(z.string()).describe('The names of the locks.') })

export const LockExtension = OwnedLocks.extend({
  ttlMs: milliseconds(1)
    .nullable()
    .describe('How long the locks last from now on. `null`: until their release.'),
})

export const LockAcquisition = LockExtension.extend({
  waitMs: milliseconds(0, MAX_TIMER_MS).optional().describe('How long to wait for other owners. Default: 0.'),
  reentrant: z
    .boolean()
    .optional()
    .describe('Whether the owner gets a lock that it holds already. Default: `true`.'),
})

/** What the owner of locks with a time to live gets. */
export const TtlLockGrant = z
  .object({
    fencingToken: z.string().describe('A decimal number that grows with every holder. It can exceed 2^53.'),
    expiresAtMs: z
      .number()
      .nullable()
      .describe('By the clock of the servers, in milliseconds since the epoch. `null`: never.'),
  })
  .meta({ id: 'TtlLockGrant' })

/** The result of a release. */
export const ReleasedLocks = z.object({ released: z.int().min(0).describe('How many locks the owner held.') })
