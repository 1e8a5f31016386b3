import type { SessionCredentials } from '@conclave/client'
import type { Endpoint } from '@conclave/core'

/** The credentials of a session, as JSON. They cross only encrypted links, and the channel to the agent. */
export interface SharedSession {
  /** `0x` and hexadecimal digits. */
  readonly sessionId: string
  /** Hexadecimal. */
  readonly sessionPassword: string
}

/** A process as its host knows it. @internal */
export interface HostProcess {
  /** Only processes with the same scope can look up the pid. */
  readonly pidScope: string
  readonly pid: number
  /** Distinguishes the process from a later one with the same pid. Absent on systems without `/proc`. */
  readonly start?: string | undefined
}

/** What a witness knows about a process. `none`: there is no witness on its host. */
export type Testimony = 'gone' | 'running' | 'none'

/** A node's process, with everything that others need to prove its death and to end its session. */
export interface MemberProcess {
  readonly nodeId: string
  /** Distinguishes this process from a later one with the same node id. */
  readonly incarnation: string
  readonly endpoint: Endpoint
  /** Absent if no witness can prove the death of the process. */
  readonly hostProcess?: HostProcess | undefined
  /** Absent until the process has reported its session. */
  readonly session?: SharedSession | undefined
}

export function shareSession({ sessionId, sessionPassword }: SessionCredentials): SharedSession {
  return {
    sessionId: `0x${BigInt.asUintN(64, sessionId).toString(16)}`,
    sessionPassword: Buffer.from(sessionPassword).toString('hex'),
  }
}

export function credentialsOf(session: SharedSession): SessionCredentials {
  return { sessionId: sessionIdOf(session), sessionPassword: Buffer.from(session.sessionPassword, 'hex') }
}

export function sessionIdOf({ sessionId }: SharedSession): bigint {
  return BigInt.asIntN(64, BigInt(sessionId))
}
