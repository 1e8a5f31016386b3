import { Command } from 'commander'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { programTable } from '../../terminal/describe-programs.ts'
import { print } from '../../terminal/line-writer.ts'
import { say, toJson } from '../../terminal/output.ts'
import { joinShown } from '../../terminal/shown.ts'

/** `conclave top programs`. It has an output of its own, because scripts expect only nodes in the array of `top --json`. */
export function programsCommand(): Command {
  return addConnectionOptions(new Command('programs'))
    .description("show each program's replicas, restarts, CPU and memory once")
    .addOption(clusterOption())
    .option('--json', 'print one JSON array')
    .addHelpText('after', '\nExample:\n  $ conclave top programs --json')
    .action((_: unknown, command: Command) => showPrograms(command))
}

async function showPrograms(command: Command): Promise<void> {
  const options = command.optsWithGlobals<ClusterValues & { readonly json?: true }>()
  await withCluster(options, command, async cluster => {
    const { programs = [] } = await cluster.status()
    if (options.json === true) return print(toJson(programs))
    if (programs.length === 0) return say("No program runs. Start one with 'conclave up'.")
    const { findProblems } = await import('@conclave/cluster')
    await print(joinShown(programTable(programs, findProblems({ programs })), '\n'))
  })
}
