import {
  AGENT_LINK_VARIABLE,
  agentVariable,
  nodePlatform,
  ownIdentity,
  pidScope,
  reportToAgent,
  type SessionReport,
  type TlsOptions,
} from '@conclave/core'
import type { ConnectOptions } from '../options.ts'
import type { ConnectTarget } from './host-provider.ts'
import type { Session } from './session.ts'

/** All that an agent needs to end a session after the death of its process. @internal */
export type OpenedSession = SessionReport<Pick<ConnectOptions, 'auth' | 'sasl' | 'tls' | 'sessionTimeoutMs'>>

/** Tells the agent of this process, if there is one, about each session that the client opens. */
export function reportSessions(session: Session, target: ConnectTarget, options: ConnectOptions): void {
  if (agentVariable(AGENT_LINK_VARIABLE) === undefined) return
  // This also opens the link before there is a session.
  reportToAgent({ type: 'mayBlock', forMs: options.maxStallMs ?? 0 })
  if (options.session === undefined)
    reportToAgent({ type: 'connecting', isPatient: options.establishTimeoutMs === Infinity })
  const { pid, incarnation } = ownIdentity()
  const process = { pidScope: pidScope() ?? '', pid, start: incarnation }
  const hasRealNetwork = (options.platform?.network ?? nodePlatform.network) === nodePlatform.network
  let reported: string | undefined
  session.events.on('state', change => {
    // After `detach`, another process may continue the session.
    if (reported !== undefined && (change.state === 'lost' || change.state === 'closed'))
      reportToAgent({ type: 'released', sessionId: reported })
    const { endpoint, machine } = session
    if (change.state !== 'connected' || endpoint === undefined || machine.session === undefined) return
    // The process that has opened this session may live on.
    if (change.sessionId === options.session?.sessionId) return
    reported = `0x${BigInt.asUintN(64, change.sessionId).toString(16)}`
    const servers = {
      endpoint,
      connect: typeof target === 'string' ? target : undefined,
      options: {
        auth: options.auth?.map(({ scheme, auth }) => ({ scheme, auth: Buffer.from(auth) })),
        sasl: options.sasl,
        tls: presentTls(options),
        sessionTimeoutMs: machine.session.negotiatedTimeoutMs,
      },
    }
    // Servers may give a session another password with each connection.
    reportToAgent({
      type: 'opened',
      sessionId: reported,
      sessionPassword: Buffer.from(machine.session.sessionPassword).toString('hex'),
      process,
      ...(hasRealNetwork && { servers }),
    })
  })
}

function presentTls({ tls }: ConnectOptions): TlsOptions | undefined {
  try {
    return typeof tls === 'function' ? tls() : tls
  } catch {
    // The files are being replaced. The agent must not fall back to plain TCP.
    return {}
  }
}
