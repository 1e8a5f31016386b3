import type { ZooKeeper } from '@conclave/client'
import {
  clusterNames,
  findDamage,
  findProblems,
  ReplicaDirectory,
  storeHealthOf,
  withNamedProblem,
  type ClusterOptions,
  type Damage,
  type WorkerInfo,
} from '@conclave/cluster'
import { formatEndpoint, forShell, messageOf } from '@conclave/core'
import { connectCluster, storeOptionsOf } from '../../../api/connect.ts'
import { LiveNodes } from '../../connecting/live-nodes.ts'
import { declareDeadLine, describeAbsence } from '../../terminal/output.ts'
import type { Examination } from './examination.ts'
import { nameFinding, type Finding } from './finding.ts'
import { hubFindings } from './hub-findings.ts'
import { problemFindings } from './problem-findings.ts'
import { askStore, storeFindings } from './store-findings.ts'

/** Even a busy node accepts a link within this time. */
const PATIENCE_MS = 5_000

/** A store can have terabytes. */
const MAX_OBJECT_READS = 1_000

const OPEN_THE_PORT =
  'Start the node with another --host or --advertised-host, or open the port in the firewall.'

/** Finds the problems of hubs and programs, damaged records, failing stores, and the nodes that their leaders or this machine cannot reach. */
export async function examineClusters(
  zk: ZooKeeper,
  connection: Omit<ClusterOptions, 'cluster'> & { readonly signal: AbortSignal },
  usesNames: boolean,
): Promise<Partial<Examination>> {
  const { signal } = connection
  const findings: Finding[] = []
  const warnings: Finding[] = []
  const notChecked: string[] = []
  const attempt = async (what: string, check: () => Promise<unknown>): Promise<void> => {
    try {
      await check()
    } catch (error) {
      signal.throwIfAborted()
      notChecked.push(`${what}: ${messageOf(error)}`)
    }
  }
  const examine = async (name: string): Promise<void> => {
    await using cluster = await connectCluster({ ...connection, cluster: name })
    await using live = await LiveNodes.observe(cluster, signal, PATIENCE_MS)
    const { programs } = live.status
    const problems = findProblems({ programs: usesNames ? programs?.map(withNamedProblem) : programs })
    const directory = usesNames ? new ReplicaDirectory(live.status) : undefined
    warnings.push(
      ...problemFindings(
        problems.filter(({ isAdvisory }) => isAdvisory),
        name,
      ),
    )
    const found = [
      ...hubFindings(name, live.status.hubs),
      ...live.status.workers.flatMap(worker => workerFindings(name, worker)),
      ...problemFindings(
        problems.filter(({ isAdvisory }) => !isAdvisory),
        name,
      ),
      ...silenceFindings(live),
      ...storeFindings(name, storeHealthOf(live.reports)),
    ]
    findings.push(...found.map(finding => nameFinding(finding, directory)))
    const onUnchecked = (what: string): void => void notChecked.push(what)
    const options = { ...storeOptionsOf(connection.connect), maxReads: MAX_OBJECT_READS, onUnchecked }
    findings.push(...(await findDamage(zk, name, signal, options)).map(damage => damageFinding(name, damage)))
    await attempt(`the store of cluster ${name}`, async () => {
      findings.push(...(await askStore(cluster, name, signal)))
    })
  }
  await attempt('nodes of clusters', async () => {
    for (const name of await clusterNames(zk)) await attempt(`nodes of cluster ${name}`, () => examine(name))
  })
  return { findings, ...(warnings.length > 0 && { warnings }), notChecked }
}

function workerFindings(
  cluster: string,
  { nodeId, address, port, host, pid, unreachable, absence }: WorkerInfo,
): readonly Finding[] {
  if (unreachable === undefined) return []
  const since = absence === undefined ? '' : ` Node ${describeAbsence(absence)}.`
  if (port === 0)
    return [
      {
        check: 'reachability',
        where: nodeId,
        problem: `The leader of cluster ${cluster} does not hear from this worker: ${unreachable}.${since}`,
        advice:
          `Check that process ${pid} on ${host} runs, and that it can reach the hub or the leader. ` +
          `If the process has ended, '${declareDeadLine(nodeId, cluster)}' moves its work at once.`,
      },
    ]
  return [
    {
      check: 'reachability',
      where: formatEndpoint({ host: address, port }),
      problem: `The leader of cluster ${cluster} cannot reach node ${nodeId} there: ${unreachable}.${since}`,
      advice: OPEN_THE_PORT,
    },
  ]
}

/** Each candidate may lead next, and producers must then reach it. */
function silenceFindings({ status: { cluster, leader, candidates, workers }, silent }: LiveNodes): Finding[] {
  const others = workers
    .filter(({ nodeId, unreachable }) => unreachable === undefined && nodeId !== leader?.nodeId)
    .map(({ nodeId, address, port }) => ({ nodeId, endpoint: { host: address, port } }))
  return [...(leader === null ? [] : [leader]), ...others]
    .filter(({ nodeId }) => silent.includes(nodeId) && candidates.includes(nodeId))
    .map(({ nodeId, endpoint }) => ({
      check: 'reachability',
      where: formatEndpoint(endpoint),
      problem: `This machine cannot reach ${nodeId === leader?.nodeId ? 'the leader' : 'node'} ${nodeId} of cluster ${cluster} there. Results of queues, calls and large values need that link.`,
      advice: OPEN_THE_PORT,
    }))
}

function damageFinding(cluster: string, { path, problem, lost }: Damage): Finding {
  return {
    check: 'damage',
    where: path,
    problem: `It ${problem}. At risk: ${lost}.`,
    advice: `Run 'conclave repair --cluster ${forShell(cluster)}', which sets it aside, or restore a backup.`,
  }
}
