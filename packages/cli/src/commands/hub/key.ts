import { Command } from 'commander'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { accessCommand, withAccess } from './with-access.ts'

export function hubKeyCommand(): Command {
  return new Command('key')
    .description('show or rotate the key that applications use to verify a hub')
    .addCommand(
      accessCommand('show').description('print the key pin, which follows ?key= in URLs').action(show),
    )
    .addCommand(
      accessCommand('prepare')
        .description('generate the next key, and print the old and new pins')
        .action(prepare),
    )
    .addCommand(accessCommand('rotate').description('switch to the prepared key').action(rotate))
    .addHelpText('after', '\nExample:\n  $ conclave hub key prepare --data ./data')
}

function show(_values: object, command: Command): Promise<void> {
  return withAccess(command, ({ hub, record }) => print(hub.pinsOf(record).join(',')))
}

function prepare(_values: object, command: Command): Promise<void> {
  return withAccess(command, async ({ hub, change }) => {
    await print(hub.pinsOf(await change('hub.prepareKey', 'hub', hub.prepareKey)).join(','))
    say("Write these pins after ?key= in every URL. Then run 'conclave hub key rotate'.")
  })
}

function rotate(_values: object, command: Command): Promise<void> {
  return withAccess(command, async ({ hub, change }) => {
    await print(hub.pinsOf(await change('hub.rotateKey', 'hub', hub.rotateKey)).join(','))
    say(
      'New connections use the new key. Leave only this pin in every URL, because the old pin still trusts the old key.',
    )
  })
}
