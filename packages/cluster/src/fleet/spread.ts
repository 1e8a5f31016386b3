/** An agent that can start nodes. */
export interface FleetAgent {
  readonly agentId: string
  readonly host: string
  /** The agent's weight when nodes are spread: the number of its processors. */
  readonly capacity: number
  /** How many of its nodes are members of the cluster. */
  readonly nodes: number
}

/** Spreads nodes over agents in proportion to their capacity. Each node goes where there is most room. */
export function spread(count: number, agents: readonly FleetAgent[]): Readonly<Record<string, number>> {
  const shares = agents
    .map(({ agentId, capacity }) => ({ agentId, capacity: Math.max(1, capacity), nodes: 0 }))
    .sort((a, b) => (a.agentId < b.agentId ? -1 : 1))
  if (shares.length === 0) return {}
  for (let i = 0; i < count; i++) {
    const next = shares.reduce((best, each) =>
      (each.nodes + 1) / each.capacity < (best.nodes + 1) / best.capacity ? each : best,
    )
    next.nodes++
  }
  return Object.fromEntries(shares.map(({ agentId, nodes }) => [agentId, nodes]))
}
