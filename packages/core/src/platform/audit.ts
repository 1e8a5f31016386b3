import { AsyncLocalStorage } from 'node:async_hooks'
import { hostname, userInfo } from 'node:os'
import { UsageError } from '../errors.ts'
import type { Logger } from '../logger.ts'

/** Who has changed what. Further fields are details, and never contain inputs or values. @internal */
export interface AuditEntry {
  readonly by: string
  /** Such as `queue.pause`. */
  readonly action: string
  /** The name or id of what has changed. */
  readonly subject: string
  readonly [detail: string]: unknown
}

/** The message of each audit line. @internal */
export const AUDIT_MESSAGE = 'audit'

const MAX_ACTOR_CHARS = 200

const actors = new AsyncLocalStorage<string>()
/** How many calls may still need `actors`. The work of `actingAs` can outlast its call, so it counts for ever. */
let openActs = 0
let localActor: string | undefined

/**
 * Calls `act`. The audit lines of the changes that it makes, also after an `await`, name `actor` instead of the user and the host
 * of this process.
 *
 * @example await actingAs(request.user.email, () => cluster.queue('mails').pause())
 */
export function actingAs<Result>(actor: string, act: () => Result): Result {
  if (typeof actor !== 'string' || actor === '' || actor.length > MAX_ACTOR_CHARS)
    throw new UsageError(`actingAs needs a name of 1 to ${MAX_ACTOR_CHARS} characters`)
  openActs++
  return actors.run(actor, act)
}

/** Like `actingAs`, but only until `act` settles. Before Node.js 24, a storage in use slows down every promise and timer. @internal */
export async function actingDuring<Result>(actor: string, act: () => Promise<Result>): Promise<Result> {
  const acting = actingAs(actor, async () => act())
  try {
    return await acting
  } finally {
    if (--openActs === 0) actors.disable()
  }
}

/** The name from `actingAs`, or else the user and the host, as in `ann@host-1`. @internal */
export function currentActor(): string {
  return actors.getStore() ?? (localActor ??= `${userName()}@${hostname()}`)
}

/** The level is `info`, because loggers may omit warnings that repeat. @internal */
export function logAudit(logger: Logger, entry: AuditEntry): void {
  logger.log('info', AUDIT_MESSAGE, entry)
}

/** In a container, the user may have no name. */
function userName(): string {
  try {
    return userInfo().username
  } catch {
    return `uid-${process.getuid?.()}`
  }
}
