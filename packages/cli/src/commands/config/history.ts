import { describeChanges } from '@conclave/core'
import { Command } from 'commander'
import { describeOrigin, versionAsJson } from './describe-version.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { addConfigOptions, noConfig, withConfig, type ConfigValues } from './options.ts'
import { jsonLine } from '../../terminal/output.ts'
import { shown } from '../../terminal/shown.ts'

interface HistoryOptions extends ConfigValues {
  readonly json?: true
}

/** `conclave config history`: who has changed what. */
export function historyCommand(): Command {
  return addConfigOptions(new Command('history'))
    .description("show a configuration's versions and their changes, newest first")
    .option('--json', 'print one JSON object per version')
    .action(history)
}

async function history(name: string, options: HistoryOptions, command: Command): Promise<void> {
  await withConfig(name, options, command, async config => {
    const versions = await config.history()
    if (versions.length === 0) throw noConfig(name)
    const output = await LineWriter.open(undefined)
    for (const [index, version] of versions.entries()) {
      if (options.json === true) {
        await output.write(jsonLine(versionAsJson(version)))
        continue
      }
      await output.write(shown`${describeOrigin(version)}`)
      const changes = describeChanges(versions[index + 1]?.value, version.value)
      for (const change of changes) await output.write(shown`  ${change}`)
    }
    await output.end()
  })
}
