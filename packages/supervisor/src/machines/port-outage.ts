// Predicts whether a restart will close a port. A replica without an overlap stops before its successor starts.

import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

const MAX_NAMED_PORTS = 8

export interface ListeningReplica {
  readonly replica: ReplicaView
  /** The TCP ports on which its processes listen, as far as the system tells. */
  readonly ports: readonly number[]
}

/** Returns the warning for a restart of these replicas, or nothing if all their ports stay open. */
export function describePortOutage(
  replicas: readonly ListeningReplica[],
  { settings, hasSparePort }: Pick<TableView, 'settings' | 'hasSparePort'>,
): readonly string[] {
  const stopFirst = replicas.filter(
    ({ replica }) => !hasSparePort || !(settings.overlap ?? replica.endpoint !== undefined),
  )
  if (settings.hasStablePort && replicas.length === 1 && stopFirst.length === 1)
    return [
      'the restart stops the only replica first, so the stable port answers 503 until its successor is up',
    ]
  const ports = [...new Set(stopFirst.flatMap(fixedPortsOf))].sort((a, b) => a - b).slice(0, MAX_NAMED_PORTS)
  if (ports.length === 0) return []
  const fact = `the restart closes port ${ports.join(', ')} until the new replica listens`
  if (settings.hasStablePort) return [fact]
  const isApp = replicas[0]!.replica.release?.conventions !== undefined
  const setting = isApp ? `conclave: { listen: ${ports[0]} }` : `--listen ${ports[0]}`
  return [`${fact}; to keep an HTTP port open, add ${setting}, and listen on the port in PORT`]
}

/** Leaves out the ports that clients find through the agent, the registry or the cluster. */
function fixedPortsOf({ replica, ports }: ListeningReplica): readonly number[] {
  const { release, endpoint, process, reports } = replica
  const isAssigned = (release?.conventions?.port ?? 'assigned') === 'assigned'
  const own = isAssigned || endpoint === undefined ? [] : [endpoint.port]
  const isFixed = (port: number): boolean =>
    port !== process?.port &&
    reports.nodeIds.length === 0 &&
    !reports.instances.some(each => each.port === port)
  return [...own, ...ports.filter(isFixed)]
}
