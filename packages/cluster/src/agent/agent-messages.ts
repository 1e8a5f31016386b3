import type { OpenedSession } from '@conclave/client'
import type { ReplicaReport, SessionReport } from '@conclave/core'

/** A `ReplicaReport` whose connection options have their type. */
export type AgentMessage = Exclude<ReplicaReport, SessionReport> | OpenedSession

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
