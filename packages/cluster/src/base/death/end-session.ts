import {
  closeSession,
  isHubUrl,
  type ConnectOptions,
  type ConnectTarget,
  type SessionCredentials,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, codeOf, messageOf, sleep, type Logger, type Platform } from '@conclave/core'

export interface EndSessionContext {
  readonly connect: ConnectTarget
  /** For `closeSession`. */
  readonly session: ConnectOptions
  readonly platform: Platform
  readonly logger: Logger
  /** A client of the same servers. */
  readonly zk: Pick<ZooKeeper, 'endpoint'> | undefined
  readonly signal: AbortSignal
}

const DEFAULT_SESSION_TIMEOUT_MS = 10_000

/**
 * Closes the session of a dead process. Tries until the session has expired in any case. Never rejects. Returns `false` if
 * the session had already ended, or if no server could be reached.
 */
export async function endSession(dead: SessionCredentials, context: EndSessionContext): Promise<boolean> {
  const { connect, session, platform, logger, zk, signal } = context
  const backoff = new Backoff(platform.random)
  const endMs = platform.clock.nowMs() + (session.sessionTimeoutMs ?? DEFAULT_SESSION_TIMEOUT_MS)
  // Try this client's server first: its address is known, and it was alive a moment ago.
  const nearest = isHubUrl(connect) ? undefined : zk?.endpoint
  let target: ConnectTarget = nearest === undefined ? connect : { resolve: () => Promise.resolve([nearest]) }
  while (platform.clock.nowMs() < endMs) {
    try {
      return await closeSession(target, dead, { ...session, signal })
    } catch (error) {
      if (signal.aborted) return false
      logger.log('warn', "a dead node's session could not be closed yet", { error: messageOf(error) })
      if (codeOf(error) === 'AUTH_FAILED') return false
    }
    target = connect
    await sleep(platform.clock, backoff.nextDelayMs(), signal).catch(() => {})
  }
  return false
}
