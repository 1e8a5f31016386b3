import type { Endpoint } from '@conclave/core'
import { closeSession as closeSessionOperation, ErrorCode } from '@conclave/protocol'
import { Authentication } from './authentication.ts'
import { Connection } from './connection.ts'
import type { SessionCredentials } from './connection-state.ts'
import { AbortedError, ConnectionLossError, ZooKeeperError } from '../errors.ts'
import { toHostProvider, type ConnectTarget } from './host-provider.ts'
import { resolveOptions, type ConnectOptions, type ResolvedOptions } from '../options.ts'
import { errorFromCode } from '../server-errors.ts'

/** The result of one connection. */
type Outcome =
  | { readonly type: 'closed' }
  | { readonly type: 'gone' }
  | {
      /** `cut`: the server ended the connection before it answered. */
      readonly type: 'cut' | 'failed'
      /** The server has confirmed the session. */
      readonly wasAlive: boolean
      readonly cause: unknown
    }

/** The maximum number of connections to one server. */
const MAX_ATTEMPTS = 10

/** A server makes a new session for these credentials. */
const NO_SESSION: SessionCredentials = { sessionId: 0n, sessionPassword: new Uint8Array(16) }

/**
 * Closes the session of another process that has died, so that its ephemeral znodes disappear at once. If the process is
 * alive, it loses its session.
 *
 * Resolves when the znodes are gone: with `true` if this call has ended the session, and with `false` if the session was gone
 * before. Rejects with `ConnectionLossError` if no server answers, and with the last server's error if all refuse.
 */
export async function closeSession(
  target: ConnectTarget,
  credentials: SessionCredentials,
  options: Pick<ConnectOptions, 'connectTimeoutMs' | 'auth' | 'sasl' | 'tls' | 'platform' | 'signal'> = {},
): Promise<boolean> {
  const resolved = resolveOptions(options, target)
  const { hosts } = toHostProvider(target, resolved.platform)
  const mustProve = resolved.sasl !== undefined || resolved.auth.length > 0
  let session = credentials
  let wasAlive = false
  let cause: unknown
  for (const endpoint of await hosts.resolve(options.signal ?? new AbortController().signal)) {
    // If the owner is alive, it reconnects, and the server closes this connection. Only the next attempt shows whether the
    // server has read the request before that.
    for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
      // Sending the request with the handshake saves a round trip. But a server that does not know the session closes
      // the connection without reading the request, and its reply to the handshake can then be lost. So the next
      // attempt waits for this reply.
      const sendAtOnce = attempt === 1 && !mustProve
      const outcome = await closeAt(endpoint, session, resolved, sendAtOnce)
      if (outcome.type === 'closed') return true
      if (outcome.type === 'gone') {
        if (!wasAlive) return false
        // The server may still be deleting the znodes. It creates a new session only after that, so ask for one.
        session = NO_SESSION
        continue
      }
      wasAlive ||= outcome.wasAlive
      cause = outcome.cause
      if (outcome.type === 'failed') break
    }
  }
  if (cause instanceof ZooKeeperError) throw cause
  throw new ConnectionLossError({ operation: 'closeSession', outcome: 'unknown', cause })
}

/** Attaches to the session over a new connection and asks the server to close it. */
function closeAt(
  endpoint: Endpoint,
  { sessionId, sessionPassword: password }: SessionCredentials,
  { platform, connectTimeoutMs: timeoutMs, auth, sasl, signal }: ResolvedOptions,
  sendAtOnce: boolean,
): Promise<Outcome> {
  return new Promise(resolve => {
    let wasAlive = false
    const finish = (outcome: Outcome): void => {
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
      connection.hangUp()
      resolve(outcome)
    }
    const fail = (cause: unknown): void => finish({ type: 'failed', wasAlive, cause })
    const onAbort = (): void =>
      fail(new AbortedError({ operation: 'closeSession', outcome: 'unknown', cause: signal?.reason }))
    const timer = platform.clock.setTimer(timeoutMs, () =>
      fail(new Error(`no answer within ${timeoutMs} ms`)),
    )
    const authentication = new Authentication({ auth, sasl, random: platform.random })
    const askToClose = (): void => {
      authentication.proveAll(connection)
      connection.send(closeSessionOperation, undefined)
      connection.flush()
    }
    const orFail = (prove: () => void): void => {
      try {
        prove()
      } catch (error) {
        fail(error)
      }
    }
    let isDialed = false
    const connection: Connection = new Connection(
      platform.network.connect(endpoint),
      platform.clock,
      {
        onDialed: () => {
          isDialed = true
          // Only the owner knows the last zxid of the session. 0 accepts every server.
          connection.greet({
            protocolVersion: 0,
            lastZxidSeen: 0n,
            timeoutMs: 10_000,
            sessionId,
            password,
            readOnly: false,
          })
          if (sendAtOnce) askToClose()
        },
        onGreeted: response => {
          if (response.timeoutMs <= 0) return finish({ type: 'gone' })
          wasAlive = true
          if (!sendAtOnce && authentication.begin(connection)) askToClose()
        },
        onReply: (_xid, _zxid, errorCode) => {
          if (errorCode === 0) return finish({ type: 'closed' })
          if (errorCode === ErrorCode.sessionExpired) return finish({ type: 'gone' })
          fail(errorFromCode(errorCode, { operation: 'closeSession' }))
        },
        onAuthReply: errorCode => orFail(() => authentication.onAuthReply(errorCode)),
        onSaslReply: (errorCode, reader) =>
          orFail(() => {
            if (authentication.onSaslReply(connection, errorCode, reader)) askToClose()
          }),
        onWatchesReply: () => {},
        onEvent: () => {},
        onClosed: (cause = new Error('the server closed the connection')) =>
          finish({ type: isDialed ? 'cut' : 'failed', wasAlive, cause }),
      },
      { maxRequestBytes: 1024, maxReplyBytes: 1024 * 1024 },
    )
    signal?.addEventListener('abort', onAbort)
    connection.start()
    if (signal?.aborted === true) onAbort()
  })
}
