import type { Cluster } from '@conclave/cluster'
import { ConclaveError, sleep, UsageError } from '@conclave/core'
import { Argument, Command } from 'commander'
import { arePeers } from '../../connecting/are-peers.ts'
import { LiveNodes } from '../../connecting/live-nodes.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { say, warn } from '../../terminal/output.ts'

/** How long obstacles may stay the same. A new leader needs some seconds to learn which tasks run. */
const PATIENCE_MS = 10_000
/** How long a leader may take to rewrite the largest queues. */
const REWRITE_MS = 120_000
const POLL_MS = 100

const RELEASES = ['0.9.0', '0.8.0', '0.7.0', '0.6.0', '0.5.0', '0.4.0', '0.3.0']

interface DowngradeValues extends ClusterValues {
  readonly cancel?: true
}

/** `conclave downgrade`: prepares a cluster for nodes of an earlier release. */
export function downgradeCommand(): Command {
  return addConnectionOptions(new Command('downgrade'))
    .description('prepare a running cluster for a rollback to an earlier release')
    .addArgument(new Argument('[release]', 'the release to roll back to').choices(RELEASES))
    .addOption(clusterOption())
    .option('--cancel', 'cancel the rollback and re-enable all features of this release')
    .addHelpText(
      'after',
      `
The leader rewrites the queues, and rejects data that the earlier release cannot read. Replace the nodes once the command succeeds.

Examples:
  $ conclave downgrade 0.3.0 --connect zk1:2181,zk2:2181 --cluster shop
  $ conclave downgrade --cancel`,
    )
    .action(downgrade)
}

async function downgrade(
  release: string | undefined,
  values: DowngradeValues,
  command: Command,
): Promise<void> {
  const { cluster: name, cancel = false } = values
  if (cancel === (release !== undefined))
    throw new UsageError('name either a release, such as 0.3.0, or --cancel')
  const { announceDowngrade, readStoppedPrograms } = await import('@conclave/cluster')
  await withCluster(values, command, async (cluster, signal) => {
    if (cancel) {
      await announceDowngrade(cluster.zk, name, { isAnnounced: false, signal })
      return say(`Cluster ${name} expects no node of an earlier release.`)
    }
    const isBefore = (other: string): boolean => RELEASES.indexOf(release!) > RELEASES.indexOf(other)
    if (isBefore('0.9.0')) await refuseStorelessHubs(cluster, release!, signal)
    // Releases from 0.7.0 on read everything that this release writes.
    if (isBefore('0.7.0')) await refuseNamedTargets(cluster, release!)
    if (isBefore('0.6.0')) await refuseNewFeatures(cluster, { name, release: release! }, signal)
    if (release === '0.3.0') {
      await refuseStore(cluster, signal)
      const hasQueues = await announceDowngrade(cluster.zk, name, { isAnnounced: true, signal })
      if (hasQueues) await awaitQueues(cluster, signal)
    }
    if (isBefore('0.8.0'))
      for (const program of await readStoppedPrograms(cluster.zk, name, signal))
        warn(`${program} is stopped, but ${release} will run it again; end its agents to keep it stopped`)
    say(`Cluster ${name} is ready for nodes of ${release}.`)
  })
}

/**
 * Refuses the downgrade while the cluster uses a feature that 0.4.0 and 0.5.0 cannot read. They read
 * everything else that this release writes.
 */
async function refuseNewFeatures(
  cluster: Cluster,
  { name, release }: { readonly name: string; readonly release: string },
  signal: AbortSignal,
): Promise<void> {
  const { readQueueFormat } = await import('@conclave/cluster')
  const schedule = (await cluster.schedules.list()).find(({ keys }) => keys?.expiresInMs !== undefined)
  if (schedule !== undefined)
    throw blocked(`the schedule '${schedule.name}' has expiresInMs; set it without that option`, release)
  if ((await readQueueFormat(cluster.zk, name, signal)) >= 3)
    throw blocked(
      'a queue has a failureTask, or tasks that can expire; reset that setting, wait for the tasks, and let the leader run for another minute',
      release,
    )
}

/** An earlier release could neither change nor remove these targets, and would not wake a program at zero. */
async function refuseNamedTargets(cluster: Cluster, release: string): Promise<void> {
  const { programs = [] } = await cluster.status()
  const scaled = programs.find(({ name, target }) => name !== null && target !== null)
  if (scaled !== undefined)
    throw blocked(
      `the program '${scaled.name}' has a target; run 'conclave scale --name ${scaled.name} --reset'`,
      release,
    )
}

async function refuseStorelessHubs(cluster: Cluster, release: string, signal: AbortSignal): Promise<void> {
  // 0.3.0 has neither hubs nor a store, so `refuseStore` demands the opposite.
  if (release === '0.3.0' || !arePeers((await cluster.status()).hubs)) return
  const { state } = await cluster.store.get({ signal })
  if (state === 'none' || state === 'closing')
    throw blocked(
      "its three hubs need a store first; run 'conclave store set URL', and give each hub that URL as --store",
      release,
    )
}

/** Turning the store off can drop old outcomes, so that stays the operator's decision. */
async function refuseStore(cluster: Cluster, signal: AbortSignal): Promise<void> {
  const { state } = await cluster.store.get({ signal })
  if (state === 'closing') throw blocked("its store is not empty yet; 'conclave store' shows what is left")
  if (state !== 'none') throw blocked("it has a store; run 'conclave store off' first")
}

async function awaitQueues(cluster: Cluster, signal: AbortSignal): Promise<void> {
  const { clock } = cluster.zk.platform
  await using live = await LiveNodes.observe(cluster, signal)
  let last = { obstacle: '' as string | undefined, sinceMs: 0 }
  for (let obstacle; (obstacle = obstacleOf(live)) !== ''; await sleep(clock, POLL_MS, signal)) {
    if (obstacle !== last.obstacle) last = { obstacle, sinceMs: clock.nowMs() }
    if (clock.nowMs() - last.sinceMs < (obstacle === undefined ? REWRITE_MS : PATIENCE_MS)) continue
    const reason = obstacle ?? 'its leader still rewrites the queues'
    throw blocked(`${reason}. Run this command again afterwards, or give up with --cancel`)
  }
}

/** Returns an empty text if there is none, and `undefined` while the leader works. */
function obstacleOf({ inOffice }: LiveNodes): string | undefined {
  if (inOffice === undefined) return 'no leader answers; start a node of this release'
  const { nodeId, version, stored, downgradeObstacles } = inOffice
  if (version === undefined || version === '0.4.0')
    return `its leader cannot rewrite the queues; start a node of this release, and restart node ${nodeId}`
  if (stored === undefined) return "its leader serves no queues; 'conclave status' says why"
  return downgradeObstacles?.join('. Also, ')
}

function blocked(reason: string, release = '0.3.0'): ConclaveError {
  return new ConclaveError(`the cluster is not ready for nodes of ${release}: ${reason}`, {
    code: 'DOWNGRADE_BLOCKED',
    retryable: true,
  })
}
