import type { Cluster } from '@conclave/cluster'
import { describeOverride, type OwnSize } from '../../terminal/describe-override.ts'
import { warn } from '../../terminal/output.ts'

/** A stored target overrides `-n`, and outlasts every agent. Never rejects, because a hub's secret may not allow `status`. */
export async function warnOfTarget(cluster: Cluster, own: OwnSize, setting: string = '-n'): Promise<void> {
  const status = await cluster.status().catch(() => undefined)
  describeOverride(status, own, setting).forEach(warn)
}
