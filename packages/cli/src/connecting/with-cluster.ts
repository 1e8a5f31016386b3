import type { Cluster } from '@conclave/cluster'
import type { Command } from 'commander'
import { connectionOf, type ConnectionValues } from '../input/connection-options.ts'
import { interruptSignal } from '../interrupt.ts'
import { verboseLogger } from '../input/options.ts'

/** The options of commands that inspect a running cluster. */
export interface ClusterValues extends ConnectionValues {
  readonly cluster: string
}

/** This also limits the wait for servers that do not answer. */
const SESSION_TIMEOUT_MS = 4_000

interface ExistingCluster extends ClusterValues {
  readonly needsNoCluster?: ((zk: Cluster['zk']) => Promise<boolean>) | undefined
}

/** Calls `work` with the connection of `openCluster`. */
export async function withCluster(
  values: ExistingCluster,
  command: Command,
  work: (cluster: Cluster, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const signal = interruptSignal()
  await using cluster = await openCluster(values, command, signal)
  await work(cluster, signal)
}

/**
 * Connects to a cluster that exists already. Starts neither a server nor a cluster: without them, it throws
 * `NO_SERVER` or `NO_CLUSTER`. Only the commands of queues start the embedded server of a folder with data.
 */
export async function openCluster(
  values: ExistingCluster,
  command: Command,
  signal: AbortSignal,
): Promise<Cluster> {
  const { resolveTarget } = await import('@conclave/host/connect/connect')
  const { checkClusterExists, checkServerRuns, hasEmbeddedData } = await import('./existing-cluster.ts')
  const { checkClusterAccess } = await import('@conclave/cluster')
  const target = resolveTarget(connectionOf(values).connect)
  if (!(isAboutQueues(command) && hasEmbeddedData(target))) await checkServerRuns(target)
  const cluster = await connectForCommand(values, command, signal)
  try {
    if ((await values.needsNoCluster?.(cluster.zk)) !== true)
      await checkClusterExists(cluster.zk, values.cluster)
    await checkClusterAccess(cluster.zk, values.cluster)
    return cluster
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/** Connects to a cluster that need not exist. Starts an embedded server if necessary. */
export async function connectForCommand(
  values: ClusterValues,
  command: Command,
  signal: AbortSignal,
): Promise<Cluster> {
  const { connectCluster } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('./explain-connecting.ts')
  const connection = connectionOf(values)
  const connecting = connectCluster({
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    ...connection,
    cluster: values.cluster,
    ...(!isAboutQueues(command) && { lead: false }),
    ...verboseLogger(command),
    signal,
  })
  return explainConnecting(connection, connecting)
}

/** These commands work while no worker runs. The others show the cluster as it is. */
function isAboutQueues(command: Command): boolean {
  return [command.name(), command.parent?.name()].includes('queues')
}
