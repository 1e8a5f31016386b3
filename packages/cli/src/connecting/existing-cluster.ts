import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ConnectTarget, ZooKeeper } from '@conclave/client'
import { clusterNames, type ClusterStatus } from '@conclave/cluster'
import { ConclaveError } from '@conclave/core'
import { EmbeddedEngine } from '@conclave/launcher'
import { describeProgramUnits } from '../systemd/program-units.ts'

/**
 * Throws a `NO_SERVER` error for an embedded server that does not run. Read-only commands must not start the server.
 */
export async function checkServerRuns(connect: ConnectTarget): Promise<void> {
  if (!(connect instanceof EmbeddedEngine) || (await connect.find()) !== undefined) return
  const advice =
    describeInstalledHub() ??
    `start a cluster with 'conclave up', or name the servers with --connect${describeProgramUnits()}`
  const message = `no embedded server runs on ${connect.folder}: ${advice}`
  throw new ConclaveError(message, { code: 'NO_SERVER' })
}

export function hasEmbeddedData(connect: ConnectTarget): boolean {
  return connect instanceof EmbeddedEngine && existsSync(join(connect.folder, 'version-2'))
}

/** Throws a `NO_CLUSTER` error that lists the clusters on these servers, if this one is not among them. */
export async function checkClusterExists(zk: ZooKeeper, cluster: string): Promise<void> {
  const names = await clusterNames(zk)
  if (names.includes(cluster)) return
  const those = names.length === 0 ? 'these servers have no cluster at all' : `there are ${names.join(', ')}`
  throw new ConclaveError(`there is no cluster '${cluster}': ${those}`, { code: 'NO_CLUSTER' })
}

/** Throws a `NO_NODES` error if the cluster has no nodes to run a job. */
export function checkHasNodes({ cluster, leader, workers, agents }: ClusterStatus): void {
  // An agent starts nodes again, so a cluster with agents has nodes soon.
  if (leader !== null || workers.length > 0 || agents.length > 0) return
  const message = `cluster '${cluster}' has no nodes: start some with 'conclave join', or wait for them with --wait`
  throw new ConclaveError(message, { code: 'NO_NODES' })
}

/**
 * Returns what to type on a machine where `hub init --systemd` or `hub join --systemd` has installed a hub. That machine
 * stores only the hashes of the URLs' secrets, so no command can find a URL by itself.
 */
function describeInstalledHub(): string | undefined {
  if (!existsSync('/etc/conclave-hub.env')) return undefined
  return (
    `this machine has a hub, so add --connect "$CONCLAVE_OPERATOR", with the operator URL that 'conclave hub init' printed. ` +
    "If you have lost that URL, root gets a new one with 'conclave hub secrets add NAME --scope operate --data /var/lib/conclave/data'"
  )
}
