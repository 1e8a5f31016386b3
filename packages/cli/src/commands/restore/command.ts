import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isHubUrl } from '@conclave/client'
import type { BackupInfo, Cluster, RestoreInfo, RestorePreview } from '@conclave/cluster'
import { codeOf, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { connectForCommand, type ClusterValues } from '../../connecting/with-cluster.ts'
import { Exit, ExitCode } from '../../exit.ts'
import { addConnectionOptions, connectionOf } from '../../input/connection-options.ts'
import { clusterOption, valuesFolderOption } from '../../input/options.ts'
import { interruptSignal } from '../../interrupt.ts'
import {
  describeBackup,
  LOCKS_BLOCKED,
  TOKENS_RAISED,
  TOKENS_REFUSED,
  verdictOf,
  warnOfGaps,
} from '../../terminal/describe-backup.ts'
import { say, toJson, warn } from '../../terminal/output.ts'
import { describePreview, reportZnodes } from './describe-restore.ts'

interface RestoreValues extends Omit<ClusterValues, 'cluster'> {
  readonly cluster?: string
  readonly force?: true
  readonly replaceZnodes?: true
  readonly dryRun?: true
  readonly paused?: true
  readonly keepStopped?: true
  readonly check?: true
  readonly valuesFolder?: string
  readonly json?: true
}

/** `conclave restore`: fills a cluster from a file of `conclave backup`. */
export function restoreCommand(): Command {
  return addConnectionOptions(new Command('restore'))
    .description('restore a cluster from a backup, optionally to other servers or under another name')
    .argument(
      '<file>',
      "a file written by 'conclave backup', or a hub's backup at s3://bucket/prefix/backups/NAME",
    )
    .addOption(clusterOption().default(undefined, 'its name in the backup'))
    .option('--force', "delete the cluster's existing queues, jobs and schedules")
    .option(
      '--replace-znodes',
      "also revert configurations and other znodes to their state in a hub's backup",
    )
    .option('--dry-run', 'show what would be replaced, without changing anything')
    .option('--paused', 'leave all queues paused')
    .option('--keep-stopped', 'stop the programs that were stopped at the time of the backup')
    .option('--check', 'only validate the file and show its contents; fails if it is incomplete')
    .addOption(valuesFolderOption())
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  $ conclave restore shop.backup --connect zk1:2181,zk2:2181 --paused')
    .action(restore)
}

async function restore(place: string, options: RestoreValues, command: Command): Promise<void> {
  const { force, replaceZnodes, dryRun, paused, keepStopped, valuesFolder, json } = options
  const signal = interruptSignal()
  const { checkBackup, previewRestore } = await import('@conclave/cluster')
  const { fetchBackup } = await import('@conclave/hub')
  const { openS3 } = await import('@conclave/host/s3/open-s3')
  await using fetched = await fetchBackup(
    place,
    { openS3, staging: join(tmpdir(), `conclave-restore-${randomUUID()}`) },
    signal,
  )
  const { file } = fetched
  // A damaged file must not even start an embedded server.
  const saved = await checkBackup(file, { signal, source: place })
  warnOfGaps(saved)
  if (options.check === true) {
    if (json === true) process.stdout.write(`${toJson(saved)}\n`)
    else say(`${place} ${verdictOf(saved)}. It has ${describeBackup(saved)}.`)
    if (saved.lacks !== undefined) throw new Exit(ExitCode.failure)
    return
  }
  if (saved.lacks === undefined && saved.externalValues > 0) warn(`${place} ${verdictOf(saved)}`)
  if (replaceZnodes === true && saved.znodes === undefined)
    throw new UsageError(
      `--replace-znodes needs a hub's backup from release 0.6.0 on, and ${place} has no znodes`,
    )
  const name = options.cluster ?? saved.cluster
  await using cluster = await connectForCommand({ ...options, cluster: name }, command, signal)
  const preview = (): Promise<RestorePreview> =>
    previewRestore(cluster.zk, name, file, { replaceZnodes, signal })
  const isHub = isHubUrl(connectionOf(options).connect)
  if (dryRun === true) {
    const found = await preview().catch((error: unknown) => {
      if (!isHub || codeOf(error) !== 'NO_AUTH') throw error
      throw new UsageError("--dry-run needs a secret with the scope 'operate'", error)
    })
    if (keepStopped !== true) await warnOfLostStops(cluster, name, saved, signal)
    if (json === true) return void process.stdout.write(`${toJson({ ...saved, preview: found })}\n`)
    for (const line of describePreview(found, name, force === true)) say(line)
    return say(`Nothing has changed. ${place} has ${describeBackup(saved)}.`)
  }
  if (saved.znodes !== undefined || isHub) {
    // The restore itself explains a lack of rights.
    const found = await preview().catch((error: unknown) => {
      if (codeOf(error) !== 'NO_AUTH') throw error
    })
    for (const line of found ? describePreview(found, name, force === true) : []) say(line)
  }
  const info = await cluster.restore(file, {
    force,
    replaceZnodes,
    paused,
    keepStopped,
    valuesFolder,
    signal,
  })
  if (info.restoredZnodes === undefined && (saved.znodes ?? 0) > 0)
    warn('this hub restores no configuration and no other znodes: upgrade it, and restore again')
  const isWhole =
    info.restoredZnodes === undefined ? replaceZnodes !== true : reportZnodes(info.restoredZnodes)
  await warnOfLostStops(cluster, name, saved, signal)
  if (info.hasLostProtection)
    warn(
      'auth or sasl protected the saved cluster, but everybody who reaches these servers can use the restored one',
    )
  if (info.lockTokens === 'refused') warn(TOKENS_REFUSED)
  if (info.ttlLocks === 'refused')
    warn(
      'an access list has refused the block of locks, so a lock with a time to live can get a second holder',
    )
  if (json === true) process.stdout.write(`${toJson(info)}\n`)
  else sayRestored(info, name, paused === true)
  if (!isWhole) throw new Exit(ExitCode.failure)
}

/** Reads the present stops, because a program may still be stopped. */
async function warnOfLostStops(
  { zk }: Cluster,
  name: string,
  { stoppedPrograms }: BackupInfo,
  signal: AbortSignal,
): Promise<void> {
  if (stoppedPrograms === undefined) return
  const { readStoppedPrograms } = await import('@conclave/cluster')
  const stopped = await readStoppedPrograms(zk, name, signal)
  for (const program of stoppedPrograms.filter(each => !stopped.includes(each)))
    warn(
      `${program} was stopped at the backup, but its agents will run it; run 'conclave stop --name ${program}', or restore with --keep-stopped`,
    )
}

function sayRestored(info: RestoreInfo, name: string, isPaused: boolean): void {
  say(`Restored ${describeBackup(info)}${name === info.cluster ? '' : `, under the name '${name}'`}.`)
  if (info.lockTokens === 'raised') say(TOKENS_RAISED)
  if (info.ttlLocks === 'blocked') say(LOCKS_BLOCKED)
  if (info.localFolder !== undefined)
    say(`The large values are in ${info.localFolder}. Start a node on this host, as this user.`)
  if (info.keptStore !== undefined)
    say(
      `The earlier objects stay in ${info.keptStore} for snapshots of the servers. The leader deletes them later.`,
    )
  if (isPaused && info.hasQueues) say("The queues are paused. Start each with 'conclave queues resume'.")
}
