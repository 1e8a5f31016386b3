import { findMixedCode, isHubNode, storeHealthOf, type Cluster } from '@conclave/cluster'
import type { Inquiry } from './inquiry.ts'
import { liveJobsOf } from '../connecting/live-jobs.ts'
import { LiveNodes } from '../connecting/live-nodes.ts'
import { queuesIfServed } from '../connecting/live-queues.ts'
import { listElections } from './elections.ts'
import type { ObservedStatus } from './live-status.ts'
import { releasesOf } from './releases.ts'
import { listServiceProblems } from './service-problems.ts'
import { listShards } from './shards.ts'
import { singleCopiesOf } from './single-copies.ts'

export interface ObserveOptions {
  /** How long to wait for the reports of the nodes. */
  readonly patienceMs?: number
  /** Waits for a part that the status can do without. */
  readonly optional: <T>(what: string, work: Promise<T>) => Promise<T | undefined>
}

/** Gathers what `status` and `doctor` know about a cluster. Rejects if the inquiry gives up before the cluster's records arrive. */
export async function observeStatus(
  cluster: Cluster,
  inquiry: Inquiry,
  { patienceMs, optional }: ObserveOptions,
): Promise<ObservedStatus> {
  const { signal } = inquiry
  // A frozen leader makes the first two wait.
  const [live, queues, elections, serviceProblems = [], shards = []] = await Promise.all([
    LiveNodes.observe(cluster, signal, patienceMs).then(found => (inquiry.addHubs(found.status.hubs), found)),
    optional('the queues', queuesIfServed(cluster, signal)),
    optional('the elections', listElections(cluster.zk, signal)),
    optional('the services', listServiceProblems(cluster.zk, signal)),
    optional('the shards', listShards(cluster.zk, signal)),
  ])
  await using _ = inquiry.closing(live)
  const { status: stored, reports, silent, inOffice } = live
  const { leader, workers } = stored
  const { codeVersion, healthProblem } = reports.find(({ nodeId }) => nodeId === leader?.nodeId) ?? {}
  inquiry.addHubs(stored.hubs)
  return {
    ...stored,
    hubs: stored.hubs && inquiry.hubs,
    leader: leader && { ...leader, codeVersion, healthProblem },
    workers: workers.map(worker => (isHubNode(worker.nodeId) ? { ...worker, isHub: true } : worker)),
    standIn: inOffice?.isStandIn === true ? inOffice.nodeId : undefined,
    jobs: await liveJobsOf(stored.jobs, live),
    mixedCode: findMixedCode(reports),
    releases: releasesOf(reports),
    backlog: inOffice?.backlog,
    queues: queues ?? null,
    store: storeHealthOf(reports),
    ...(elections ?? { elections: [], hasMoreElections: false }),
    ...(shards.length > 0 && { shards }),
    ...(serviceProblems.length > 0 && { serviceProblems }),
    singleCopies: await optional('the copies of large values', singleCopiesOf(cluster, live)),
    reports,
    silent,
    nowMs: Date.now(),
  }
}
