import type { NodeReport } from '@conclave/cluster'
import { listNodes } from '../terminal/describe-code.ts'

/** The nodes that run one release of Conclave. */
export interface Release {
  /** `null` for nodes that name no release. */
  readonly version: string | null
  readonly nodeIds: readonly string[]
}

/** Groups the nodes by their release. */
export function releasesOf(reports: readonly Pick<NodeReport, 'nodeId' | 'version'>[]): readonly Release[] {
  const newestFirst = (a = '', b = ''): number => b.localeCompare(a, 'en', { numeric: true })
  return [...new Set(reports.map(({ version }) => version))].sort(newestFirst).map(version => ({
    version: version ?? null,
    nodeIds: reports.flatMap(report => (report.version === version ? [report.nodeId] : [])).sort(),
  }))
}

/** Names the nodes only if their releases differ, as during an upgrade. */
export function describeReleases(releases: readonly Release[]): readonly string[] {
  const each = releases.map(({ version, nodeIds }) => {
    const name = version ?? 'unknown'
    return releases.length === 1 ? name : `${name} on ${listNodes(nodeIds)}`
  })
  return each.length === 0 ? [] : [`version  ${each.join('; ')}`]
}
