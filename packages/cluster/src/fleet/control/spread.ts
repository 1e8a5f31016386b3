/** An agent that can start nodes. */
export interface FleetAgent {
  readonly agentId: string
  readonly host: string
  /** The agent's weight when nodes are spread: the number of its processors. */
  readonly capacity: number
  /** How many of its nodes are members of the cluster. */
  readonly nodes: number
  /** The zxid of its registration. */
  readonly since?: bigint | undefined
  /** All copies of the agent, including those that are not up. */
  readonly copies?: readonly unknown[] | undefined
}

/**
 * Spreads nodes over agents in proportion to their capacity. Each node goes where there is most room. An agent can
 * overstate its capacity, so no agent gets a second node while another has none, and no agent loses its last node to a later agent.
 */
export function spread(count: number, agents: readonly FleetAgent[]): Readonly<Record<string, number>> {
  // Agents on one host split its capacity. A restarted agent's dead predecessor stays listed until its session expires, and
  // would otherwise take replicas from the other hosts.
  const agentsPerHost = new Map<string, number>()
  for (const { host } of agents) agentsPerHost.set(host, (agentsPerHost.get(host) ?? 0) + 1)
  const shares = agents
    .map(({ agentId, host, capacity, nodes, since = 0n, copies = [] }) => ({
      agentId,
      since,
      isInUse: nodes + copies.length > 0,
      capacity: Math.max(1, capacity),
      peers: agentsPerHost.get(host)!,
      nodes: 0,
    }))
    .sort((a, b) => (a.agentId < b.agentId ? -1 : 1))
  if (shares.length === 0) return {}
  const loadWithOneMore = ({ nodes, peers, capacity }: (typeof shares)[number]): number =>
    ((nodes + 1) * peers) / capacity
  for (let i = 0; i < count; i++) {
    const next = shares.reduce((best, each) => (loadWithOneMore(each) < loadWithOneMore(best) ? each : best))
    next.nodes++
  }
  const byAge = shares.toSorted((a, b) => Number(a.since - b.since))
  for (const bare of byAge) {
    if (bare.nodes > 0) continue
    const donor =
      byAge.findLast(({ nodes }) => nodes > 1) ??
      byAge.findLast(({ since, nodes }) => bare.isInUse && since > bare.since && nodes > 0)
    if (donor === undefined) continue
    donor.nodes--
    bare.nodes++
  }
  return Object.fromEntries(shares.map(({ agentId, nodes }) => [agentId, nodes]))
}
