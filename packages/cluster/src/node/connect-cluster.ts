import { isHubUrl } from '@conclave/client'
import { checkOptions, isRecord, reportToAgent, UsageError } from '@conclave/core'
import { BaseCluster } from '../connect/base-cluster.ts'
import type { ClusterClient } from '../connect/cluster-connection.ts'
import {
  checkShutdownOptions,
  SHUTDOWN_OPTIONS,
  type ShutdownOptions,
} from '../connect/connection-shutdown.ts'
import { resolveConnection, type ClusterOptions, type ResolvedConnection } from '../connect/options.ts'
import { warnOfUnused } from '../connect/unused-options.ts'
import { HubCluster } from '../hub/application/hub-cluster.ts'
import { HubConnection } from '../hub/application/hub-connection.ts'
import type { WorkOptions } from '../base/tasks/queue-worker.ts'
import type { AnyTaskModule } from '../base/tasks/task.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import { loadAndStartNode } from './join-cluster.ts'

/** The options of `connectCluster`. */
export interface ConnectClusterOptions extends ClusterOptions, ShutdownOptions {
  /**
   * How long the first connection may take, in milliseconds. Later calls still wait only for `outageMs`. Pass `Infinity` in a server
   * that listens first, and then connects. Default: `outageMs` with a hub, and otherwise the session timeout.
   */
  readonly establishTimeoutMs?: number | undefined
  /**
   * Whether this process can lead without a worker, so that queues can be read and changed while no worker runs. Other processes
   * must reach its port, which an object can choose. A hub needs none of this. Default: with `embedded:`, the process leads
   * briefly when it has a request and no node runs; otherwise `false`.
   */
  readonly lead?: boolean | Pick<WorkOptions, 'host' | 'advertisedHost' | 'port'> | undefined
}

/** Connects to a cluster. The process becomes a node only with `lead`, or its first `queue.work`. Nothing is written until it is needed. */
export async function connectCluster<Tasks = AnyTaskModule>(
  options: ConnectClusterOptions,
): Promise<ClusterClient<Tasks>> {
  const resolved = resolveConnection(options, ['lead', 'establishTimeoutMs', ...SHUTDOWN_OPTIONS])
  const { lead, drainTimeoutMs } = options
  if (isRecord(lead)) checkOptions('lead', lead, { host: true, advertisedHost: true, port: true })
  else if (lead !== undefined && typeof lead !== 'boolean')
    throw new UsageError('lead must be true, false or an object such as { port: 7000 }')
  checkShutdownOptions(options)
  warnOfUnused(options, resolved)
  const tellAgent = (isWaiting: boolean): void => {
    if (options.establishTimeoutMs === Infinity) reportToAgent({ type: 'awaitsCluster', isWaiting })
  }
  tellAgent(true)
  const cluster = await open<Tasks>(
    { ...resolved, session: { ...resolved.session, drainTimeoutMs } },
    options,
  ).finally(() => tellAgent(false))
  BaseCluster.ownSession(cluster, options)
  return cluster
}

async function open<Tasks>(
  resolved: ResolvedConnection,
  { lead, establishTimeoutMs }: ConnectClusterOptions,
): Promise<BaseCluster<Tasks> & ClusterClient<Tasks>> {
  if (isHubUrl(resolved.connect)) {
    const hub = await HubConnection.open(resolved, establishTimeoutMs)
    return new HubCluster<Tasks>(hub, new HandlerWorkers(resolved, node => loadAndStartNode(node, hub)), () =>
      hub.close(),
    )
  }
  // The application of a hub starts faster without the stored formats.
  return (await import('./connect-to-servers.ts')).connectToServers<Tasks>(resolved, lead, establishTimeoutMs)
}
