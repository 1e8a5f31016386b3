import type { Node } from '@conclave/gateway'
import type { PlacedNode } from './geometry.ts'

/** The panel around neighbours on one host. */
export interface HostPanel {
  readonly name: string
  readonly x: number
  readonly width: number
}

export interface Layout {
  readonly panels: readonly HostPanel[]
  readonly nodes: ReadonlyMap<string, PlacedNode>
  /** The width that each node has. */
  readonly column: number
}

const GAP = 12

/** Names fit into columns of this width. */
export const MIN_COLUMN = 68

/** The nodes in the order of the election. A dead leader stays first until it is replaced, and other nodes without a place come last. */
export function inLine(nodes: readonly Node[]): readonly Node[] {
  const placeOf = ({ place, role }: Node): number =>
    place ?? (role === 'leader' ? 0 : Number.MAX_SAFE_INTEGER)
  return nodes.toSorted((a, b) => placeOf(a) - placeOf(b))
}

/** Gives each node a column, in the order of the election. Neighbours on one host share a panel. */
export function layOut(nodes: readonly Node[], width: number): Layout {
  const runs: Node[][] = []
  for (const node of inLine(nodes)) {
    const last = runs.at(-1)
    if (last?.[0]!.host === node.host) last.push(node)
    else runs.push([node])
  }
  const column = (width - GAP * (runs.length - 1)) / Math.max(1, nodes.length)
  const panels: HostPanel[] = []
  const placed = new Map<string, PlacedNode>()
  let x = 0
  for (const run of runs) {
    for (const [i, { id }] of run.entries()) placed.set(id, { id, x: x + column * (i + 0.5) })
    panels.push({ name: run[0]!.host, x, width: column * run.length })
    x += column * run.length + GAP
  }
  return { panels, nodes: placed, column }
}

/** The room above and below the middle of the nodes. Each worker adds an arc above, and the watches run below. */
export function roomFor(nodes: readonly Node[]): { readonly above: number; readonly below: number } {
  return {
    above: nodes.length < 2 ? 64 : Math.min(200, 84 + 14 * nodes.length),
    below: hasWatches(nodes) ? 108 : 78,
  }
}

/** Whether one node watches another. Nodes that cannot lead have no place in the election. */
export function hasWatches(nodes: readonly Node[]): boolean {
  return nodes.filter(({ place }) => place !== null).length > 1
}

/** The width of an average character in a name. */
const CHARACTER = 7.5

/** Shortens a name to this width. Names often differ only at their end, so the middle goes. */
export function fitted(name: string, width: number): string {
  const room = Math.floor(width / CHARACTER)
  if (name.length <= room) return name
  return room < 3 ? '' : `${name.slice(0, (room - 1) >> 1)}…${name.slice(-(room >> 1))}`
}
