import type { MixedCode } from '@conclave/cluster'

const MAX_NAMED_NODES = 8

/** Names the first nodes, and counts the rest. */
export function listNodes(nodeIds: readonly string[]): string {
  const more = nodeIds.length - MAX_NAMED_NODES
  return `${nodeIds.slice(0, MAX_NAMED_NODES).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** Says which nodes run which version. */
export function describeMixedCode({ modules, versions }: MixedCode): string {
  const each = versions.map(({ codeVersion, nodeIds }) => `${codeVersion} on ${listNodes(nodeIds)}`)
  return `nodes run different versions of ${modules.join(', ')}: ${each.join('; ')} (restart the outdated nodes)`
}
