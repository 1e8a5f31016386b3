import type { ZooKeeper } from '@conclave/client'
import type { Agent } from '@conclave/cluster'
import { nodeClock, type Probes } from '@conclave/core'

export type AgentProbes = Record<keyof Probes, () => boolean>

/** Holds the probes of the agent, once it has started. */
export interface ProbeSlot {
  current: AgentProbes
}

/** Several agents are live and ready as long as one of them is, because a restart of the process would end them all. */
export function probesOfAll(all: readonly AgentProbes[]): AgentProbes {
  return {
    isLive: () => all.some(({ isLive }) => isLive()),
    isReady: () => all.some(({ isReady }) => isReady()),
  }
}

/**
 * An agent is ready while it has servers and a healthy copy. It is not live if its copies have only failed for `patienceMs`
 * although it has servers. The cause may then be in the agent, such as an outdated variable. It keeps trying all the same.
 */
export function probesOf(agent: Agent, zk: ZooKeeper, patienceMs: number = 30_000): AgentProbes {
  let failures: { readonly sinceMs: number; readonly count: number } | undefined
  const isFailing = (): boolean =>
    zk.state === 'connected' && agent.size > 0 && agent.nodes().every(({ state }) => state !== 'up')
  const forgive = (): void => {
    if (!isFailing()) failures = undefined
  }
  agent.on('node', forgive)
  zk.on('state', forgive)
  agent.on('exited', ({ problem }) => {
    if (problem !== undefined && isFailing())
      failures = { sinceMs: failures?.sinceMs ?? nodeClock.nowMs(), count: (failures?.count ?? 0) + 1 }
  })
  return {
    // Until a replacement has failed, too, the program may only be slow to start.
    isLive: () =>
      !isFailing() ||
      failures === undefined ||
      failures.count <= agent.size ||
      nodeClock.nowMs() - failures.sinceMs < patienceMs,
    isReady: () =>
      zk.state === 'connected' &&
      agent.nodes().some(({ state, problem }) => state === 'up' && problem === undefined),
  }
}
