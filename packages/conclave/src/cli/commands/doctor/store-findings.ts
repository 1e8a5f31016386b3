import type { Cluster, StoreHealth } from '@conclave/cluster'
import { abortAfter, nodeClock } from '@conclave/core'
import type { Finding } from './finding.ts'

const PATIENCE_MS = 15_000

/** Idle nodes do not notice an outage. Rejects if this machine cannot tell: only the nodes may have the folder. */
export async function askStore(cluster: Cluster, name: string, signal: AbortSignal): Promise<Finding[]> {
  const limit = AbortSignal.any([signal, abortAfter(nodeClock, PATIENCE_MS)])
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

/** One finding for each cause, because an outage hits all nodes. */
export function storeFindings(cluster: string, store: StoreHealth | undefined): readonly Finding[] {
  const { location = 'valueStore', problems = [] } = store ?? {}
  return [...new Set(problems.map(({ reason }) => reason))].map(reason => {
    const cases = problems.filter(problem => problem.reason === reason)
    const nodes = `${cases.map(({ nodeId }) => nodeId).join(', ')} of cluster ${cluster}`
    const found = { check: 'store', where: location } as const
    return cases.some(({ refusesToLead }) => refusesToLead)
      ? {
          ...found,
          problem: `It keeps ${nodes} from leading: ${reason}.`,
          advice: 'Give all nodes the same store. Until then, fewer nodes can take over from the leader.',
        }
      : {
          ...found,
          problem: `It is slow or down for ${nodes}: ${reason}.`,
          advice: 'Bring it back before the queues are full. Nothing is lost, but tasks that need it wait.',
        }
  })
}
