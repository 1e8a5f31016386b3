import type { Cluster } from '@conclave/cluster'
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
