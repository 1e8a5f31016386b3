import { Command } from 'commander'
import { UsageError } from '@conclave/core'
import { say } from '../../terminal/output.ts'
import type { HubValues } from './options.ts'
import { dataFolderOf } from './with-access.ts'

export function hubRecoverCommand(): Command {
  return new Command('recover')
    .description("recover from this hub's data after the other two hubs have lost their disks")
    .addHelpText(
      'after',
      '\nThe most recent writes may be lost.\n\nExample:\n  $ conclave hub recover --data ./data',
    )
    .action(async (_values: object, command: Command) => {
      const { PeerFolder } = await import('@conclave/hub/peers')
      const dataDir = dataFolderOf(command.optsWithGlobals<HubValues>())
      const folder = new PeerFolder(dataDir)
      if (folder.data !== 'shared')
        throw new UsageError(
          `${dataDir} has no data of three hubs: run this command on the hub that has kept its disk`,
        )
      await folder.setSeed(true)
      say(
        'The cluster goes on with these data once this hub and two empty hubs run. Never start the old disks again.',
      )
    })
}
