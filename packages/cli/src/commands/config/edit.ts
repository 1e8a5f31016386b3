import { Command } from 'commander'
import { Draft } from '../../input/draft.ts'
import { editConfig } from './edit-config.ts'
import { say } from '../../terminal/output.ts'
import { addConfigOptions, schemaOption, withConfig, type ConfigValues } from './options.ts'
import { reportStored } from './report-stored.ts'
import { checkStoredNumbers } from './stored-numbers.ts'

/** `conclave config edit`: the value in an editor. */
export function editCommand(): Command {
  return addConfigOptions(new Command('edit'))
    .description('edit a configuration in $VISUAL or $EDITOR')
    .addOption(schemaOption())
    .action(edit)
}

async function edit(name: string, options: ConfigValues, command: Command): Promise<void> {
  // The editor handles Ctrl-C as an ordinary key, so Ctrl-C must not end the session.
  const { signal } = new AbortController()
  await withConfig(name, { ...options, signal }, command, async (config, zk) => {
    const { Config } = await import('@conclave/recipes')
    await checkStoredNumbers(zk, config.path)
    const draft = await Draft.create(`${name.replaceAll('/', '-')}.json`)
    try {
      const stored = await editConfig(config, new Config(zk, name), (text, notes) => draft.edit(text, notes))
      if (stored === undefined) say('Nothing has changed.')
      else await reportStored(name, stored, {})
    } catch (error) {
      if (draft.isChanged) say(`Nothing was stored. Your text is in ${draft.file}.`)
      else await draft.remove()
      throw error
    }
    await draft.remove()
  })
}
