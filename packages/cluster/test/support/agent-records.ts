import type { StoredAgent } from '../../src/fleet/records/agent-record.ts'

/** Completes these fields to the record of an agent. By default, each node is a replica that is up. */
export function agentRecord<Fields extends Pick<StoredAgent, 'host' | 'nodes'>>(
  fields: Fields,
): StoredAgent & Fields {
  const { length } = fields.nodes
  return {
    pid: 1,
    capacity: 1,
    copies: fields.nodes.map((name, place) => ({ name, place, state: 'up', isNode: true, restarts: 0 })),
    furtherNodes: [],
    runsService: false,
    rollsBack: false,
    health: { desired: length, ready: length, restarts: 0, failures: 0 },
    reports: {},
    ...fields,
  }
}
