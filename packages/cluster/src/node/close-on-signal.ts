import { onStopSignal } from '@conclave/core'
import { agentChannel } from '../agent/agent-channel.ts'

type Close = () => Promise<void>

/** One for each node in this process. */
const closers = new Set<Close>()
let stopListening: (() => void) | undefined

/**
 * When the process is asked to end, closes every registered node, and exits. Returns a function that removes this node.
 */
export function closeOnSignal(close: Close): () => void {
  closers.add(close)
  stopListening ??= agentChannel() === undefined ? onStopSignal(closeAll) : onAgentSignal()
  return () => {
    closers.delete(close)
    if (closers.size > 0) return
    stopListening?.()
    stopListening = undefined
  }
}

function closeAll(): void {
  void Promise.allSettled([...closers].map(close => close())).then(() => process.exit())
}

/** Ctrl-C reaches the nodes of an agent, too, but the agent stops its nodes in sequence, with SIGTERM. */
function onAgentSignal(): () => void {
  const ignore = (): void => {}
  process.on('SIGINT', ignore).on('SIGHUP', ignore).on('SIGTERM', closeAll)
  return () => void process.off('SIGINT', ignore).off('SIGHUP', ignore).off('SIGTERM', closeAll)
}
