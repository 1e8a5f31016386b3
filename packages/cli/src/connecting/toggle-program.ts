import type { Cluster, ClusterStatus } from '@conclave/cluster'
import { orAborted, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { addConnectionOptions } from '../input/connection-options.ts'
import { clusterOption } from '../input/options.ts'
import { addProgramName } from '../input/program-name.ts'
import { withCluster, type ClusterValues } from './with-cluster.ts'

/** A program that has just been stopped or started. Its agents may not know that yet. */
export interface Toggled {
  readonly cluster: Cluster
  readonly name: string
  readonly before: ClusterStatus
  readonly signal: AbortSignal
}

/** The part that `stop` and `start` share. `follow` waits for the agents. */
export function toggleCommand(verb: 'stop' | 'start', follow: (toggled: Toggled) => Promise<void>): Command {
  return addProgramName(addConnectionOptions(new Command(verb)), `the program to ${verb}`)
    .addOption(clusterOption())
    .addHelpText('after', `\nExample:\n  $ conclave ${verb} --name worker`)
    .action((_word: unknown, options: ClusterValues & { readonly name?: string }, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { setProgramStopped } = await import('@conclave/cluster')
        const { name } = options
        const before = await cluster.status()
        const names = before.programs?.flatMap(program => program.name ?? []).join(', ')
        if (name === undefined)
          throw new UsageError(
            `name the program to ${verb}, with --name: ${names || "no 'conclave up' has a --name yet"}`,
          )
        await setProgramStopped(cluster.zk, options.cluster, name, verb === 'stop')
        await follow({ cluster, name, before, signal })
      }),
    )
}

/** Resolves with the first result that is not `undefined`. */
export async function untilStatus<Result>(
  cluster: Cluster,
  judge: (status: ClusterStatus) => Result | undefined,
  signal: AbortSignal,
): Promise<Result> {
  await using observer = await cluster.observe()
  const judged = new Promise<Result>(resolve => {
    const check = (): void => {
      const result = judge(observer.status)
      if (result !== undefined) resolve(result)
    }
    observer.on('status', check)
    check()
  })
  return await orAborted(judged, signal)
}
