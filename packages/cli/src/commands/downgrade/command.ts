import { isEarlierRelease, OLDEST_PEER_RELEASE, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { say } from '../../terminal/output.ts'

interface DowngradeValues extends ClusterValues {
  readonly cancel?: true
}

/** `conclave downgrade`: prepares a cluster for nodes of the previous release. */
export function downgradeCommand(): Command {
  return addConnectionOptions(new Command('downgrade'))
    .description('prepare a running cluster for a rollback to the previous release')
    .argument('[release]', `the release to roll back to: ${OLDEST_PEER_RELEASE}`)
    .addOption(clusterOption())
    .option('--cancel', 'cancel the rollback and re-enable all features of this release')
    .addHelpText(
      'after',
      `
Replace the hubs and nodes one at a time once the command succeeds.

Examples:
  $ conclave downgrade ${OLDEST_PEER_RELEASE} --connect zk1:2181,zk2:2181 --cluster shop
  $ conclave downgrade --cancel`,
    )
    .action(downgrade)
}

async function downgrade(
  release: string | undefined,
  values: DowngradeValues,
  command: Command,
): Promise<void> {
  const { cluster: name, cancel = false } = values
  if (cancel === (release !== undefined))
    throw new UsageError(`name either the release ${OLDEST_PEER_RELEASE} or --cancel`)
  if (release !== undefined && release !== OLDEST_PEER_RELEASE)
    throw new UsageError(
      `this release can roll back only to ${OLDEST_PEER_RELEASE}, not to ${release}; ${adviceFor(release)}`,
    )
  const { cancelDowngrade } = await import('@conclave/cluster')
  await withCluster(values, command, async (cluster, signal) => {
    // The previous release reads everything that this release writes, so a rollback needs no preparation.
    if (!cancel) return say(`Cluster ${name} is ready for nodes of ${release}.`)
    await cancelDowngrade(cluster.zk, name, signal)
    say(`Cluster ${name} expects no node of an earlier release.`)
  })
}

function adviceFor(release: string): string {
  return isEarlierRelease(release, OLDEST_PEER_RELEASE)
    ? `roll back to ${OLDEST_PEER_RELEASE} first, and then use its 'conclave downgrade'`
    : `run 'conclave downgrade ${OLDEST_PEER_RELEASE}'`
}
