import { Command } from 'commander'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { addRegistryOptions, describeInstance, withRegistry, type RegistryValues } from './registry.ts'
import { jsonLine } from '../../terminal/output.ts'
import { shown } from '../../terminal/shown.ts'

interface WatchOptions extends RegistryValues {
  readonly json?: true
}

/** `conclave services watch`: the instances of a service, and every change until Ctrl-C. */
export function watchCommand(): Command {
  return addRegistryOptions(new Command('watch').argument('<service>', 'the service name'))
    .description("show a service's instances and stream changes until Ctrl-C")
    .option('--json', 'print one JSON object per change')
    .action(watch)
}

async function watch(service: string, options: WatchOptions, command: Command): Promise<void> {
  await withRegistry(options, command, async registry => {
    const output = await LineWriter.open(undefined)
    await using instances = registry.instances(service)
    for (const change of ['added', 'changed', 'removed'] as const) {
      instances.on(change, instance => {
        const line = shown`${change.padEnd(7)}  ${describeInstance(instance)}`
        if (!output.failed.aborted) output.push(options.json ? jsonLine({ change, instance }) : line)
      })
    }
    await instances.start()
    await aborted(AbortSignal.any([interruptSignal(), output.failed]))
    await output.end()
  })
}
