import { z } from 'zod'

const Count = z.int().min(0)

export const LocksQuery = z.object({
  path: z.string().startsWith('/').default('/').describe('Search at this znode and below it.'),
})

/** A process that holds a lock or waits for it. */
export const LockContender = z
  .object({
    path: z.string().describe('The znode of the contender.'),
    owner: z.string().describe('The name that the contender has given itself, or else its session.'),
    isReader: z.boolean().describe('Whether it shares the lock with other readers.'),
    sinceMs: z
      .number()
      .describe(
        'When it joined the queue, by the clock of the servers, in milliseconds since the epoch. ' +
          'A holder that did not have to wait has held the lock since then.',
      ),
    expiresAtMs: z
      .number()
      .nullable()
      .optional()
      .describe(
        'Only for the holder of a lock with a time to live: its end, which may have passed, or `null` if it has none.',
      ),
  })
  .meta({ id: 'LockContender' })
export type LockContender = z.infer<typeof LockContender>

/** A lock or a semaphore that is in use. */
export const Lock = z
  .object({
    path: z.string(),
    holders: z
      .array(LockContender)
      .describe('One holder, several readers, or all who have a permit of a semaphore.'),
    waiters: z.array(LockContender).describe('The first in the queue comes first.'),
    moreContenders: Count.describe(
      'How many contenders are missing here, because only the first 100 are read.',
    ),
  })
  .meta({ id: 'Lock' })
export type Lock = z.infer<typeof Lock>

/** All locks in use. */
export const Locks = z
  .object({
    atMs: z.number().describe('By the clock of the gateway, in milliseconds since the epoch.'),
    locks: z.array(Lock).describe('By path.'),
    cycles: z
      .array(z.array(z.object({ waiter: z.string(), holder: z.string(), lock: z.string() })))
      .describe('Deadlocks: each waiter waits for a lock of the next one.'),
    hiddenZnodes: Count.describe('How many znodes the gateway may not read. Locks there are missing here.'),
    isComplete: z
      .boolean()
      .describe('`false` if the search has ended after 10,000 znodes. Search below another path then.'),
  })
  .meta({ id: 'Locks' })
export type Locks = z.infer<typeof Locks>
