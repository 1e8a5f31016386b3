import { ConclaveError, fieldOf } from '@conclave/core'
import { Command } from 'commander'
import { versionAsJson } from './describe-version.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { addConfigOptions, noConfig, withConfig, type ConfigValues } from './options.ts'
import { jsonLine, say, toJson } from '../../terminal/output.ts'
import { reportRejections } from './report-rejections.ts'
import { storedNumberProblem } from './stored-numbers.ts'

interface GetOptions extends ConfigValues {
  readonly json?: true
}

/** `conclave config get`: the present value. */
export function getCommand(): Command {
  return addConfigOptions(new Command('get'))
    .argument('[field]', "print only this field, such as 'maxUsers' or 'rate.burst'; strings are unquoted")
    .description('print a configuration as JSON')
    .option('--json', 'print the value, version, author and time as a JSON object')
    .action(get)
}

async function get(
  name: string,
  field: string | undefined,
  options: GetOptions,
  command: Command,
): Promise<void> {
  const { readRejections } = await import('@conclave/recipes')
  await withConfig(name, options, command, async (config, zk) => {
    const current = await config.get()
    if (current === null) throw noConfig(name)
    const value = field === undefined ? current.value : fieldOf(current.value, field.split('.'))
    if (value === undefined) throw new ConclaveError(`${name} has no field '${field}'`, { code: 'NO_CONFIG' })
    const problem = await storedNumberProblem(zk, config.path)
    if (problem !== undefined) say(`Warning: ${problem}. 'conclave zk get' prints the stored digits.`)
    const rejections = await readRejections(zk, config.path, current.version)
    if (options.json !== true) await reportRejections(zk, name, rejections)
    const output = await LineWriter.open(undefined)
    if (options.json === true) await output.write(jsonLine({ ...versionAsJson(current), value, rejections }))
    else if (field !== undefined && typeof value === 'string') await output.write(value)
    else await output.write(toJson(value))
    await output.end()
  })
}
