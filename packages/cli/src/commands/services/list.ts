import { Command } from 'commander'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { addRegistryOptions, describeInstance, withRegistry, type RegistryValues } from './registry.ts'
import { shown } from '../../terminal/shown.ts'

interface ListOptions extends RegistryValues {
  readonly json?: true
}

/** `conclave services list`: the instances that run now. */
export function listCommand(): Command {
  return addRegistryOptions(new Command('list').argument('[service]', 'only this service'))
    .description('list the instances of one service or all services')
    .option('--json', 'print one JSON object per instance')
    .action(list)
}

async function list(service: string | undefined, options: ListOptions, command: Command): Promise<void> {
  await withRegistry(options, command, async (registry, zk) => {
    const names = service === undefined ? (await registry.serviceNames()).toSorted() : [service]
    if (names.length === 0 && options.json !== true) say('No service is registered.')
    const usesNames = process.stdout.isTTY && options.json !== true
    const directory = usesNames ? await (await import('@conclave/cluster')).readReplicas(zk) : undefined
    const output = await LineWriter.open(undefined)
    for (const name of names) {
      const instances = (await registry.list(name)).toSorted((a, b) => (a.id < b.id ? -1 : 1))
      if (options.json !== true)
        await output.write(shown`${name}${instances.length === 0 ? '  no instances' : ''}`)
      for (const instance of instances) {
        const replica = directory?.aliases.get(`${name}/${instance.id}`)
        const line = shown`  ${describeInstance(instance)}${replica === undefined ? '' : `  ${replica.name}`}`
        await output.write(options.json ? jsonLine(instance) : line)
      }
    }
    await output.end()
  })
}
