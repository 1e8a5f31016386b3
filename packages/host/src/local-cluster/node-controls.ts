import type { Agent } from '@conclave/cluster'
import { nodeClock, processGroups } from '@conclave/core'
import type { NodeControls } from '@conclave/gateway'

/** Longer than the default session timeout, so that a frozen node loses its session. */
const FROZEN_MS = 15_000

/** Lets a dashboard kill, freeze, isolate, restart and add the nodes of an agent. */
export function nodeControls(agent: Agent): NodeControls {
  const signal = (nodeId: string, name: NodeJS.Signals): boolean => agent.signalCopy(nodeId, name)
  return {
    kill: nodeId => signal(nodeId, 'SIGKILL'),
    freeze(nodeId) {
      const isFrozen = signal(nodeId, 'SIGSTOP')
      if (isFrozen) nodeClock.setTimer(FROZEN_MS, () => signal(nodeId, 'SIGCONT'))
      return isFrozen
    },
    // The program `node-main` then cuts its network for a while.
    isolate(nodeId) {
      const pid = agent.nodes().find(node => node.nodeId === nodeId)?.pid
      return pid !== undefined && process.kill(pid, 'SIGUSR2')
    },
    restart: nodeId => signal(nodeId, 'SIGTERM'),
    add: () => agent.scale(agent.size + 1),
    ...(!processGroups().hasSignals && { unavailable: ['freeze', 'isolate'] }),
  }
}
