import type { Cluster, HubsHealth, SingleCopies } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { arePeers } from '../connecting/are-peers.ts'
import type { LiveNodes } from '../connecting/live-nodes.ts'
import { paint, shown, type Shown } from '../terminal/shown.ts'

/** Beside a store, the disks are only caches. A silent node would make the command wait. */
export async function singleCopiesOf(
  { zk }: Cluster,
  live: LiveNodes,
): Promise<readonly SingleCopies[] | undefined> {
  if (live.silent.length > 0 || live.reports.some(({ store }) => store !== undefined)) return undefined
  // Three hubs count for themselves, and leave out values that are in flight or unused.
  if (live.status.hubs?.survivesLoss === true) return undefined
  const { findSingleCopies } = await import('@conclave/cluster')
  const found = await findSingleCopies(zk, live.status.cluster)
  return found?.length === 0 ? undefined : found
}

export function describeSingleCopies(
  hosts: readonly SingleCopies[] = [],
  hubs?: HubsHealth,
): readonly (Shown | string)[] {
  if (hosts.length === 0) return []
  const remedy = arePeers(hubs)
    ? 'the hubs are making second copies'
    : "add a host, or a store with 'conclave store set'"
  const advice = `some large values have only one copy; ${remedy}`
  return [shown`values   ${paint(advice, 'warning')}`, ...hosts.map(describeHost)]
}

function describeHost({ host, inputs, results, ofJobs }: SingleCopies): string {
  const parts = [
    inputs > 0 && `${count(inputs, 'input')} of queued tasks`,
    results > 0 && `${count(results, 'result')} of queued tasks or their steps`,
    ofJobs > 0 && `${count(ofJobs, 'value')} of jobs`,
  ]
  return `  on ${host}: ${parts.filter(Boolean).join(', ')}`
}
