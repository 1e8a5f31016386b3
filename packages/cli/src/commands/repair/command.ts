import { Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { say, toJson, warn } from '../../terminal/output.ts'
import { paint, shown } from '../../terminal/shown.ts'

interface RepairValues extends ClusterValues {
  readonly dryRun?: true
  readonly json?: true
}

/** `conclave repair`: sets the damaged records of a cluster aside. */
export function repairCommand(): Command {
  return addConnectionOptions(new Command('repair'))
    .description('quarantine damaged queue, job and schedule records, and report what was lost')
    .addOption(clusterOption())
    .option('--dry-run', 'report what may be lost, without changing anything')
    .option('--json', 'print one JSON array')
    .addHelpText(
      'after',
      `
Damaged znodes are copied to the cluster's set-aside folder, and damaged objects to the store's.

Example:
  $ conclave repair --connect zk1:2181,zk2:2181 --cluster words`,
    )
    .action(repair)
}

async function repair(options: RepairValues, command: Command): Promise<void> {
  const { cluster: name, dryRun = false, json = false } = options
  const { findDamage, repairCluster } = await import('@conclave/cluster')
  const { resolveTarget, storeOptionsOf } = await import('@conclave/host/connect/connect')
  await withCluster(options, command, async ({ zk }, signal) => {
    const damage = await (dryRun ? findDamage : repairCluster)(zk, name, signal, {
      ...storeOptionsOf(resolveTarget(options.connect)),
      onUnchecked: what => warn(`not checked: ${what}`),
    })
    const output = await LineWriter.open(undefined)
    if (json) await output.write(toJson(damage.map(({ path, problem, lost }) => ({ path, problem, lost }))))
    else {
      for (const each of damage)
        await output.write(
          shown`${paint(each.path, 'bad')} ${each.problem}\n  ${dryRun || each.isUnreadable === true ? 'At risk' : 'Lost'}: ${each.lost}.`,
        )
    }
    await output.end()
    if (json) return
    const waiting = damage.filter(({ isUnreadable }) => isUnreadable).length
    const records = count(damage.length - waiting, 'damaged record')
    if (damage.length > waiting && !dryRun)
      say(`Set aside ${records}. The copies are below /conclave/${name}/set-aside.`)
    else if (damage.length > waiting || waiting === 0) say(`Cluster ${name} has ${records}.`)
    if (waiting > 0)
      say(
        `The store does not give ${count(waiting, 'object')} now. A repair gives such an object up only after you have deleted it.`,
      )
  })
}
