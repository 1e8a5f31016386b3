import type { OpenedSession } from '@conclave/client'
import type { SharedSession } from '../base/members/member-process.ts'

/** What a copy tells its agent, as JSON over the IPC channel of a module, or with `sendToAgent`. Agents ignore unknown types. */
export type AgentMessage =
  /** The agent closes this session when the process dies. The node sends this message again for each new session. */
  | ({ readonly type: 'session' } & SharedSession)
  | {
      readonly type: 'role'
      readonly nodeId: string
      readonly role: 'leader' | 'worker'
      /** In decimal. Set only for a leader. */
      readonly fencingToken?: string | undefined
    }
  | OpenedSession
  /** The session has ended, or belongs to another process now. */
  | { readonly type: 'released'; readonly sessionId: string }
  /** A node starts. The copy is not up before the node has reported its role. */
  | { readonly type: 'joining'; readonly cluster: string }
  /** The verdict of the node's own checks. With `needsRestart`, the node cannot load its code, and asks to be replaced. */
  | { readonly type: 'health'; readonly problem: string | undefined; readonly needsRestart?: boolean }
  /** The copy is listed as an instance of a service. */
  | { readonly type: 'registered' }
  /** The sender has gained or lost the lead in the user's election at this path. */
  | { readonly type: 'leading'; readonly election: string; readonly isLeading: boolean }
  /** The program expects its event loop to be blocked for up to this time. */
  | { readonly type: 'mayBlock'; readonly forMs: number }
  /** The node's event loop is running. Sent every `ALIVE_MS`. */
  | { readonly type: 'alive' }
  /** The node can never work as it was started. It exits with `USAGE_EXIT_CODE` right after this message. */
  | { readonly type: 'unusable'; readonly message: string }

/** The exit code of a node that would fail again with the same arguments. @internal */
export const USAGE_EXIT_CODE = 2

/** Names the environment variable that tells a process that an agent started it. */
export const AGENT_ENVIRONMENT_VARIABLE = 'CONCLAVE_AGENT'

/** Returns the message, or `undefined` for other messages: the node's tasks may use the channel as well. */
export function parseAgentMessage(message: unknown): AgentMessage | undefined {
  if (typeof message !== 'object' || message === null || !('conclave' in message)) return undefined
  return message.conclave as AgentMessage
}

/** Wraps a message, to distinguish it from the messages of the node's tasks. */
export function wrapAgentMessage(message: AgentMessage): { readonly conclave: AgentMessage } {
  return { conclave: message }
}
