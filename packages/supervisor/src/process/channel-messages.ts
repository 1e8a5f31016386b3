import type { ReplicaReport } from '@conclave/core'

/** Names the environment variable that tells a process that an agent started it. @internal */
export const AGENT_ENVIRONMENT_VARIABLE = 'CONCLAVE_AGENT'

/** Returns the message, or `undefined` for other messages: the node's tasks may use the channel as well. */
export function parseAgentMessage(message: unknown): ReplicaReport | undefined {
  if (typeof message !== 'object' || message === null || !('conclave' in message)) return undefined
  return message.conclave as ReplicaReport
}

/** Wraps a message, to distinguish it from the messages of the node's tasks. @internal */
export function wrapAgentMessage(message: ReplicaReport): { readonly conclave: ReplicaReport } {
  return { conclave: message }
}
