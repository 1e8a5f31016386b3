import type { ZooKeeper } from '@conclave/client'
import {
  clusterNames,
  findDamage,
  findProblems,
  ReplicaDirectory,
  type Cluster,
  type ClusterOptions,
  type Damage,
  type Problem,
} from '@conclave/cluster'
import { connectCluster, storeOptionsOf } from '@conclave/host/connect/connect'
import { abortAfter, nodeClock } from '@conclave/core'
import type { Inquiry } from '../../diagnosis/inquiry.ts'
import { factsOf } from '../../diagnosis/facts.ts'
import { observeStatus } from '../../diagnosis/observe-status.ts'
import { attempt } from './attempt.ts'
import type { Examination } from './examination.ts'
import { nameFinding, type Finding } from './finding.ts'
import { shownProblems } from './problem-findings.ts'

const STORE_TIMEOUT_MS = 15_000

/** Even a busy node accepts a link within this time. */
const PATIENCE_MS = 5_000

/** A store can have terabytes. */
const MAX_OBJECT_READS = 1_000

interface ClustersOptions {
  readonly zk: ZooKeeper
  readonly connection: Omit<ClusterOptions, 'cluster'>
  readonly inquiry: Inquiry
  readonly usesNames: boolean
}

export interface ClusterExamination extends Partial<Examination> {
  /** Whether the findings include those of the hubs. */
  readonly hasHubs?: boolean
}

/** Shows the diagnosis of each cluster. It also reads the stored records, and tries the store from this machine. */
export async function examineClusters(options: ClustersOptions): Promise<readonly ClusterExamination[]> {
  const { zk, inquiry } = options
  const found: ClusterExamination[] = []
  for (const name of (await attempt(inquiry, 'nodes of clusters', clusterNames(zk))) ?? [])
    found.push(...(await examineCluster(name, options)))
  return found
}

async function examineCluster(name: string, options: ClustersOptions): Promise<ClusterExamination[]> {
  const { zk, connection, inquiry, usesNames } = options
  const { signal } = inquiry
  const nodes = `nodes of cluster ${name}`
  const cluster = await attempt(
    inquiry,
    nodes,
    connectCluster({ ...connection, cluster: name, lead: false, signal }),
  )
  if (cluster === undefined) return []
  await using _ = inquiry.closing(cluster)
  const onUnchecked = (what: string): void => void inquiry.notChecked.push(what)
  const damageOptions = { ...storeOptionsOf(connection.connect), maxReads: MAX_OBJECT_READS, onUnchecked }
  const optional = <T>(what: string, work: Promise<T>): Promise<T | undefined> =>
    attempt(inquiry, `${what} of cluster ${name}`, work)
  const [status, damage, ofStore = []] = await Promise.all([
    // A status that lacks only some parts arrives just after the inquiry has given up.
    observeStatus(cluster, inquiry, { patienceMs: PATIENCE_MS, optional }).catch(async (error: Error) =>
      attempt<never>(inquiry, nodes, Promise.reject(error)),
    ),
    optional('the stored records', findDamage(zk, name, signal, damageOptions)),
    optional('the store', askStore(cluster, name, signal)),
  ])
  const facts = status && factsOf(status, usesNames)
  const problems = [
    // Services belong to no cluster, so they have their own check.
    ...findProblems({ ...facts, damage, cluster: name }).filter(({ scope }) => scope !== 'service'),
    ...unconfirmed(name, status?.damage, damage),
  ]
  const directory = usesNames && status !== undefined ? new ReplicaDirectory(status) : undefined
  const { findings, warnings } = shownProblems(problems, name)
  return [
    {
      findings: findings.map(finding => nameFinding(finding, directory)),
      warnings: warnings.map(finding => nameFinding(finding, directory)),
      hasHubs: status?.hubs !== undefined,
    },
    { findings: ofStore },
  ]
}

/** Damage that the status names, but that this run could not find or look for, changes no exit code. */
function unconfirmed(
  cluster: string,
  named: readonly Damage[] = [],
  found: readonly Damage[] = [],
): Problem[] {
  const paths = new Set(found.map(({ path }) => path))
  const damage = named.filter(({ path }) => !paths.has(path))
  return findProblems({ cluster, damage }).map(problem => ({ ...problem, isAdvisory: true }))
}

/** Idle nodes do not notice an outage. Rejects if this machine cannot tell: only the nodes may have the folder. */
async function askStore(cluster: Cluster, name: string, signal: AbortSignal): Promise<Finding[]> {
  const limit = AbortSignal.any([signal, abortAfter(nodeClock, STORE_TIMEOUT_MS)])
  const { url, trouble } = await cluster.store.get({ signal: limit })
  if (url === undefined || trouble === undefined) return []
  if (!url.startsWith('s3://')) throw new Error(trouble)
  return [
    {
      check: 'store',
      where: url,
      problem: `This machine cannot use the store of cluster ${name}: ${trouble}.`,
      advice: 'Check the server and the credentials. Backups from this machine need the store.',
    },
  ]
}
