import { UsageError } from '@conclave/core'
import { Command } from 'commander'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { describeAbsence, say, warn } from '../../terminal/output.ts'

interface DeclareDeadValues extends ClusterValues {
  readonly force?: true
}

/** `conclave declare-dead`: ends the wait for an absent worker. */
export function declareDeadCommand(): Command {
  return addConnectionOptions(new Command('declare-dead'))
    .description('declare an absent worker dead and reassign its tasks immediately')
    .argument('<worker>', "the worker ID, as shown by 'conclave nodes'")
    .addOption(clusterOption())
    .option(
      '--force',
      'confirm that its process has exited; without this flag, the command only prints a warning',
    )
    .addHelpText(
      'after',
      `
Make sure that the worker is dead. If it is only frozen or disconnected, its exclusive tasks run twice at once.

Example:
  $ conclave declare-dead web-3-4711 --force`,
    )
    .action(declareDead)
}

async function declareDead(workerId: string, options: DeclareDeadValues, command: Command): Promise<void> {
  // A task names its worker as `node/queue`, and only the whole node can be dead.
  const nodeId = workerId.split('/')[0]!
  await withCluster(options, command, async cluster => {
    if (options.force === true) {
      await cluster.declareDead(nodeId)
      return say(`${nodeId} counts as dead. Its tasks no longer wait for it.`)
    }
    const worker = (await cluster.status()).workers.find(each => each.nodeId === nodeId)
    if (worker === undefined) throw new UsageError(`the cluster has no worker '${nodeId}'`)
    const { unreachable, absence, pid, host } = worker
    if (unreachable === undefined) throw new UsageError(`the worker '${nodeId}' is not absent: stop it first`)
    if (absence !== undefined) say(`Worker ${describeAbsence(absence)}.`)
    warn('if the worker is only frozen or cut off, its exclusive tasks will run twice at once.')
    throw new UsageError(
      `nothing has changed: make sure that process ${pid} on ${host} has ended, then pass --force`,
    )
  })
}
