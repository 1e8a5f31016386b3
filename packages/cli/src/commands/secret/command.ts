import { Command } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { say } from '../../terminal/output.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'

/** `conclave secret`: the key that encrypts the links between the nodes of a cluster. */
export function secretCommand(): Command {
  return new Command('secret')
    .description('manage the secret that encrypts connections between nodes')
    .addCommand(
      addConnectionOptions(new Command('rotate'))
        .description('rotate the secret without downtime')
        .addOption(clusterOption())
        .action(rotate),
    )
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave secret rotate --connect zk1:2181,zk2:2181 --cluster words',
    )
}

async function rotate(options: ClusterValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    await cluster.rotateSecret({ signal })
    say(`Cluster ${options.cluster} has a new secret. Its nodes refuse the old one.`)
  })
}
