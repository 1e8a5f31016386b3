import { Command } from 'commander'
import { UsageError } from '@conclave/core'
import { unusableFolder } from '@conclave/launcher'
import { say } from '../../terminal/output.ts'
import type { HubValues } from './options.ts'
import { dataFolderOf } from './with-access.ts'

export function hubBootstrapCommand(): Command {
  return new Command('bootstrap')
    .description('let three empty hubs without a store create their cluster, once')
    .addHelpText(
      'after',
      `
Run it on one hub, before or after its start. After a loss of all three disks, restore a backup instead, because a new
cluster resets the fencing tokens.

Example:
  $ conclave hub bootstrap --data ./data`,
    )
    .action(async (_values: object, command: Command) => {
      const { PeerFolder } = await import('@conclave/hub/peers')
      const dataDir = dataFolderOf(command.optsWithGlobals<HubValues>())
      const folder = new PeerFolder(dataDir)
      if (folder.data === 'shared')
        return say(`The hub of ${dataDir} already has a cluster, so nothing changes.`)
      if (folder.data === 'single')
        throw new UsageError(
          `${dataDir} has the data of a single hub: to move it to three hubs, run 'conclave hub init' with --peers`,
        )
      await folder
        .setPermission(true)
        .catch((error: unknown) => Promise.reject(unusableFolder(dataDir, error)))
      say(`The hub of ${dataDir} may create one cluster without a store.`)
    })
}
