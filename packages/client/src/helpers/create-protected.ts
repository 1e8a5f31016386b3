import { Backoff, checkOptions, sleep, UsageError, uuid, type Platform } from '@conclave/core'
import { baseName, childPath, isEphemeral, isSequential, parentPath, type Stat } from '@conclave/protocol'
import { CREATE_OPTIONS } from '../requests/option-names.ts'
import type { ConnectionState, SessionInfo } from '../session/connection-state.ts'
import type { Data } from '../data.ts'
import {
  AbortedError,
  ClientClosedError,
  isTransient,
  SessionExpiredError,
  ZooKeeperError,
  type ErrorContext,
} from '../errors.ts'
import type { CreateOptions, Operations } from '../operations.ts'
import { NoAuthError, NoNodeError } from '../server-errors.ts'
import { listShared } from './shared-listing.ts'

interface Client extends Pick<
  Operations,
  'create' | 'exists' | 'getAcl' | 'getChildren' | 'forgetWatcher' | 'sync'
> {
  readonly session: SessionInfo
  readonly sessionId: bigint | undefined
  readonly state: ConnectionState
  readonly platform: Platform
}

/** The prefix of a protected name, as in Apache Curator. */
const PREFIX = '_c_'

/** The name of a protected znode without its sequence number. @internal */
export function protectedName(guid: string, name: string): string {
  return `${PREFIX}${guid}-${name}`
}

/** The maximum delay after a refusal. Without a connection, requests wait by themselves. */
const MAX_DELAY_MS = 1_000

/**
 * Creates a sequential znode, even if the connection breaks before the reply. Then it looks for its own name among the
 * children, and creates the znode again if it is missing. It waits until a server answers, because a second call with another
 * name could create a second znode.
 */
export async function createProtected(
  zk: Client,
  path: string,
  data: Data,
  options: CreateOptions,
): Promise<{ path: string; stat: Stat }> {
  checkOptions('createProtected', options, CREATE_OPTIONS)
  const mode = options.mode ?? 'ephemeralSequential'
  if (!isSequential(mode)) throw new UsageError(`a protected create is sequential, not ${mode}`)
  const guid = uuid(zk.platform.random)
  const parent = parentPath(path)
  const name = protectedName(guid, baseName(path))
  // Any request waits for the first session.
  if (zk.sessionId === undefined) await zk.sync(parent, { signal: options.signal })
  const { sessionId } = zk.session
  // An ephemeral znode of an old session will disappear, so it does not count. The caller must decide whether to create the
  // znode in the next session.
  const assertSession = (ownerId: bigint): void => {
    if (isEphemeral(mode) && ownerId !== sessionId) throw new SessionExpiredError(unknownOutcome(path))
  }
  for (;;) {
    try {
      return await zk.create(childPath(parent, name), data, { ...options, mode })
    } catch (error) {
      if (!isAnswerLost(error)) throw error
    }
    const found = await findUntilAnswered(zk, path, name, options.signal, () =>
      assertSession(zk.session.sessionId),
    )
    assertSession(found?.stat.ephemeralOwner ?? zk.session.sessionId)
    if (found !== undefined) return found
  }
}

/** Looks for the znode until a server answers. */
async function findUntilAnswered(
  zk: Client,
  path: string,
  name: string,
  signal: AbortSignal | undefined,
  assertWanted: () => void,
): Promise<{ path: string; stat: Stat } | undefined> {
  const backoff = new Backoff(zk.platform.random, { maxMs: MAX_DELAY_MS })
  for (;;) {
    assertWanted()
    try {
      return await find(zk, parentPath(path), name, signal)
    } catch (error) {
      const context = unknownOutcome(path)
      if (signal?.aborted === true) throw new AbortedError({ ...context, cause: signal.reason })
      if (error instanceof ClientClosedError || zk.state === 'closed') throw new ClientClosedError(context)
      if (!isTransient(error)) throw error
    }
    // The next request reports an abort.
    await sleep(zk.platform.clock, backoff.nextDelayMs(), signal).catch(() => {})
  }
}

/** Whether the outcome is unknown, and a server can still reveal the outcome. */
function isAnswerLost(error: unknown): boolean {
  if (error instanceof AbortedError || error instanceof ClientClosedError) return false
  if (error instanceof SessionExpiredError) return false
  return error instanceof ZooKeeperError && error.outcome === 'unknown'
}

function unknownOutcome(path: string): ErrorContext {
  return { operation: 'create', path, outcome: 'unknown' }
}

/** Finds the child with that name. It needs `sync`, because this server may be behind the one that created the znode. */
async function find(
  zk: Client,
  parent: string,
  name: string,
  signal: AbortSignal | undefined,
): Promise<{ path: string; stat: Stat } | undefined> {
  await zk.sync(parent, { signal })
  const { children } = await listShared(zk, parent, { signal }).catch((error: unknown) => {
    if (error instanceof NoNodeError) return { children: [] as readonly string[] }
    throw error
  })
  const child = children.find(each => each.startsWith(name))
  if (child === undefined) return undefined
  const path = childPath(parent, child)
  const stat = await zk.exists(path, { signal }).catch(async (error: unknown) => {
    // The creator may have no permission to read the znode, but only to administer it.
    if (error instanceof NoAuthError) return (await zk.getAcl(path, { signal })).stat
    throw error
  })
  return stat === null ? undefined : { path, stat }
}
