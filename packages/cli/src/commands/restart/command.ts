import type { BakeProgress } from '@conclave/cluster'
import { codeOf, ConclaveError, messageOf, nodeClock } from '@conclave/core'
import { Command, Option } from 'commander'
import { duration as formatDuration } from '@conclave/host/base/wording'
import { showFailure } from '../../agents/find-agents.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { duration } from '../../input/quantities.ts'
import { messagesUseNames } from '../../terminal/describe-replica.ts'
import { say, warn } from '../../terminal/output.ts'
import { outliveReplica } from './outlive-replica.ts'
import { restartAny, type FileValues } from './restart-file.ts'

interface RestartValues extends FileValues {
  readonly trial?: number
  readonly bake?: number
  readonly allowLongPolls?: true
}

/** `conclave restart`: a rolling restart of a program that `conclave up` runs. */
export function restartCommand(): Command {
  return addConnectionOptions(new Command('restart'))
    .description("do a rolling restart of the replicas under 'conclave up'; stops if the new version fails")
    .argument(
      '[host]',
      "a host name or agent ID; an ecosystem file, to apply it on this host; or 'all' for every program",
    )
    .option('--name <program>', 'the program to restart (default: unnamed agents)')
    .option('--all-hosts', 'with an ecosystem file: every host applies its own file')
    .option('--prune', 'with an ecosystem file: end the apps that have left it')
    .option('--env <name>', "with an ecosystem file: fail unless 'up' has this --env")
    .addOption(clusterOption())
    .addOption(
      new Option('--trial <duration>', 'how long each new replica must stay healthy (default: 2s)').argParser(
        duration,
      ),
    )
    .addOption(
      new Option(
        '--bake <duration>',
        'commit only after this time, and fail if clearly more requests or tasks fail than before',
      ).argParser(duration),
    )
    .option('--allow-long-polls', 'for a release that adds a long poll: a request does not fail by waiting')
    .addHelpText(
      'after',
      `
Deploy the new files to each host first. An agent rereads its ecosystem file.
Ctrl-C stops the restart, and the remaining replicas keep running.
Unless 'up' has --no-rollback, every host then restores the last good release, as it does after a failure.

Examples:
  $ conclave restart --name web --bake 2m
  $ conclave restart ecosystem.config.js
  $ conclave restart --connect zk1:2181,zk2:2181 --cluster shop`,
    )
    .action((word: string | undefined, options: RestartValues, command: Command) =>
      outliveReplica(() => restartAny(word, options, command, restart)),
    )
}

async function restart(host: string | undefined, options: RestartValues, command: Command): Promise<void> {
  const { checkProgramName, withNumberedReplicas } = await import('@conclave/cluster')
  const { warnsOfFailures } = await import('@conclave/supervisor')
  checkProgramName(options.name)
  await withCluster(options, command, async (cluster, signal) => {
    const onHost = (name: string): void => say(`Replacing the replicas on ${name}`)
    signal.addEventListener('abort', tellOfInterrupt)
    const sinceMs = nodeClock.wallMs()
    let hasFailures = false
    const restarting = cluster.restart({
      name: options.name,
      host,
      trialMs: options.trial,
      bakeMs: options.bake,
      allowLongPolls: options.allowLongPolls,
      apply: options.apply,
      onHost,
      onBake: tellOfBake,
      onWarning(warning) {
        hasFailures ||= warnsOfFailures(warning)
        warn(warning)
      },
      signal,
    })
    await restarting.catch(async (error: unknown) => {
      if (codeOf(error) !== 'RESTART_FAILED') throw error
      const failedHost = /^on (\S+), (?!the restart has not begun|.*the agent (has gone|shuts down))/.exec(
        messageOf(error),
      )?.[1]
      if (failedHost !== undefined) await showFailure(options, sinceMs, failedHost, true)
      if (!messagesUseNames()) throw error
      const message = withNumberedReplicas(options.name ?? null, messageOf(error))
      throw new ConclaveError(message, { code: 'RESTART_FAILED' })
    })
    const program = (await cluster.status().catch(() => undefined))?.programs?.find(
      ({ name }) => name === options.name,
    )
    const result = hasFailures ? 'replaced, but requests or tasks have failed' : 'replaced and healthy'
    say(program?.isStopped ? 'The release is accepted.' : `All replicas are ${result}.`)
  })
}

function tellOfBake({ leftMs, message }: BakeProgress): void {
  const left = formatDuration(Math.max(1, Math.round(leftMs / 1_000)) * 1_000)
  say(leftMs === 0 ? `The release is committed: ${message}` : `Baking, ${left} left: ${message}`)
}

function tellOfInterrupt(): void {
  say(
    "The restart is interrupted. Agents with rollbacks restore the last good release, and 'conclave status' shows what runs.",
  )
}
