import type { ZooKeeper } from '@conclave/client'
import type { NodeSession } from '../run/permit/worker-permit.ts'

/** This part of the session timeout remains for aborted attempts to stop. */
export const SESSION_MARGIN = 0.1

/** Follows the sessions of a client that is connected. */
export function sessionOf(zk: ZooKeeper): NodeSession {
  // Somebody can end a session before its deadline.
  let hasSession = true
  let timeoutMs = zk.session.negotiatedTimeoutMs
  zk.on('state', ({ state }) => {
    if (state === 'connected') timeoutMs = zk.session.negotiatedTimeoutMs
    if (state === 'lost' || state === 'connected') hasSession = state === 'connected'
  })
  return {
    timeoutMs: () => timeoutMs,
    leftMs: () =>
      hasSession ? zk.sessionDeadlineMs - SESSION_MARGIN * timeoutMs - zk.platform.clock.nowMs() : 0,
    onExpired: listener => zk.on('state', ({ state }) => void (state === 'lost' && listener())),
  }
}
