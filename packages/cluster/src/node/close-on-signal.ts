import { exitOnSignal } from '@conclave/client'
import { onStopSignal } from '@conclave/core'
import { agentChannel } from '../fleet/agent/agent-channel.ts'

/**
 * When the process is asked to end, closes every registered node, and exits. Returns a function that removes this node.
 */
export function closeOnSignal(close: (signal: NodeJS.Signals) => Promise<void>): () => void {
  return exitOnSignal(close, agentChannel() === undefined ? onStopSignal : onAgentSignal)
}

/** On Windows, Ctrl-C reaches the nodes of an agent, too, but the agent stops its nodes in sequence, with SIGTERM. */
function onAgentSignal(closeAll: (signal: NodeJS.Signals) => void): () => void {
  const ignore = (): void => {}
  process.on('SIGINT', ignore).on('SIGHUP', ignore).on('SIGTERM', closeAll)
  return () => void process.off('SIGINT', ignore).off('SIGHUP', ignore).off('SIGTERM', closeAll)
}
