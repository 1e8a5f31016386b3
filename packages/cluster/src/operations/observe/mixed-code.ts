import type { NodeReport } from '../../base/members/node-report.ts'

/** Nodes that have the same task modules, but run different versions of them. @internal */
export interface MixedCode {
  readonly modules: readonly string[]
  readonly versions: readonly { readonly codeVersion: string; readonly nodeIds: readonly string[] }[]
}

/** Compares only nodes with the same modules, because a version covers all modules of a node. @internal */
export function findMixedCode(
  nodes: readonly Pick<NodeReport, 'nodeId' | 'modules' | 'codeVersion'>[],
): MixedCode[] {
  const groups = new Map<string, { modules: readonly string[]; nodes: Map<string, string[]> }>()
  for (const { nodeId, modules, codeVersion } of nodes) {
    if (modules === undefined || codeVersion === undefined) continue
    const sorted = modules.toSorted()
    const key = sorted.join('/')
    const group = groups.get(key) ?? { modules: sorted, nodes: new Map<string, string[]>() }
    group.nodes.set(codeVersion, [...(group.nodes.get(codeVersion) ?? []), nodeId])
    groups.set(key, group)
  }
  return [...groups.values()]
    .filter(({ nodes: byVersion }) => byVersion.size > 1)
    .map(({ modules, nodes: byVersion }) => ({
      modules,
      versions: [...byVersion].map(([codeVersion, nodeIds]) => ({ codeVersion, nodeIds })),
    }))
}
