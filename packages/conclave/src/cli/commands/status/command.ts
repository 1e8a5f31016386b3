import { Command } from 'commander'
import { liveJobsOf, withoutCounts } from '../../connecting/live-jobs.ts'
import { LiveNodes } from '../../connecting/live-nodes.ts'
import { queuesIfServed } from '../../connecting/live-queues.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { print } from '../../terminal/line-writer.ts'
import { toJson } from '../../terminal/output.ts'
import { terminalWidth } from '../../terminal/table.ts'
import { hasOnlyServices, listElections } from './elections.ts'
import { describeForPipe } from './for-pipe.ts'
import type { LiveStatus } from './live-status.ts'
import { releasesOf } from './releases.ts'
import { listServiceProblems } from './service-problems.ts'
import { listShards } from './shards.ts'
import { singleCopiesOf } from './single-copies.ts'

interface StatusOptions extends ClusterValues {
  readonly json?: true
}

/** `conclave status`: what a cluster is doing. */
export function statusCommand(): Command {
  return addConnectionOptions(new Command('status'))
    .description("show a cluster's problems, replicas, leaders, jobs and queues")
    .addOption(clusterOption())
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      '\nOn a terminal, the verdict comes first, and then a table of the replicas. A pipe gets plain lines with IDs.\n\nExample:\n  $ conclave status --connect zk1:2181,zk2:2181 --cluster words',
    )
    .action(status)
}

async function status(options: StatusOptions, command: Command): Promise<void> {
  const namesCluster = command.getOptionValueSource('cluster') !== 'default'
  const needsNoCluster = namesCluster ? undefined : hasOnlyServices
  await withCluster({ ...options, needsNoCluster }, command, async (cluster, signal) => {
    // A frozen leader makes both wait.
    const [live, queues, elections, serviceProblems, shards] = await Promise.all([
      LiveNodes.observe(cluster, signal),
      queuesIfServed(cluster, signal),
      listElections(cluster.zk, signal),
      listServiceProblems(cluster.zk, signal),
      listShards(cluster.zk, signal),
    ])
    await using _ = live
    const now = {
      ...(await statusOf(live, queues)),
      ...elections,
      ...(shards.length > 0 && { shards }),
      ...(serviceProblems.length > 0 && { serviceProblems }),
      singleCopies: await singleCopiesOf(cluster, live),
    }
    if (options.json) return print(toJson({ ...now, jobs: now.jobs.map(withoutCounts) }))
    if (process.stdout.isTTY) {
      const { describeForTerminal } = await import('./for-terminal.ts')
      const { reports, silent } = live
      return print(describeForTerminal({ ...now, reports, silent, nowMs: Date.now() }, terminalWidth()))
    }
    const { findProblems } = await import('@conclave/cluster')
    await print(describeForPipe(now, findProblems(now), !live.silent.includes(now.leader?.nodeId ?? '')))
  })
}

async function statusOf(live: LiveNodes, queues: LiveStatus['queues']): Promise<LiveStatus> {
  const { status: stored, reports, inOffice } = live
  const { findMixedCode, storeHealthOf } = await import('@conclave/cluster')
  const { leader } = stored
  const { codeVersion, healthProblem } = reports.find(({ nodeId }) => nodeId === leader?.nodeId) ?? {}
  return {
    ...stored,
    leader: leader && { ...leader, codeVersion, healthProblem },
    standIn: inOffice?.isStandIn === true ? inOffice.nodeId : undefined,
    jobs: await liveJobsOf(stored.jobs, live),
    mixedCode: findMixedCode(reports),
    releases: releasesOf(reports),
    downgradeObstacles: inOffice?.downgradeObstacles,
    queues,
    store: storeHealthOf(reports),
  }
}
