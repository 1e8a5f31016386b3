import type { ClusterView, Figures, Node } from '@conclave/gateway'
import type { JSX, TargetedMouseEvent } from 'preact'
import { inOffice } from '../live/cluster-state.ts'
import { useNames } from '../live/names.ts'
import { layOutCrowd, type Seat } from './crowd-layout.ts'
import { Dots } from './dots.tsx'
import { pathOfArc, pathOfWatch, taskArcs } from './geometry.ts'
import { fitted } from './layout.ts'

export interface CrowdProps {
  readonly view: ClusterView
  readonly figures: Figures | undefined
  readonly width: number
  readonly height: number
  readonly onOpen: (nodeId: string) => void
}

/** One square for each node, when there is no room for names. Its shade is its load. Arcs lead to hosts. */
export function Crowd({ view, figures, width, height, onOpen }: CrowdProps): JSX.Element {
  const { panels, seats, pitch, top, bottom } = layOutCrowd(view.nodes, width, height)
  const size = pitch - Math.max(1.5, pitch * 0.16)
  const shades = Map.groupBy(seats, ({ node }) => shadeOf(node, figures))
  const holder = inOffice(view.nodes)
  const leader = seats.find(({ node }) => node === holder)
  const next = seats.find(({ node }) => node.isSuccessor === true && node !== holder)
  const hosts = panels.map(({ name, middle }) => ({ id: name, x: middle }))
  const arcs =
    leader === undefined ? new Map() : taskArcs({ id: '', x: leader.x }, hosts, { top: 46, bottom: top })
  const inside = (x: number): number => Math.max(40, Math.min(width - 40, x))
  const row = bottom + 24
  const isClose = leader !== undefined && next !== undefined && Math.abs(leader.x - next.x) < 90
  const open = (event: TargetedMouseEvent<SVGSVGElement>): void => {
    const box = event.currentTarget.getBoundingClientRect()
    // The full screen enlarges the picture.
    const scale = width / box.width
    const [clickX, clickY] = [(event.clientX - box.x) * scale, (event.clientY - box.y) * scale]
    const far = ({ x, y }: Seat): number => Math.hypot(x - clickX, y - clickY)
    const nearest = seats.reduce((best, seat) => (far(seat) < far(best) ? seat : best))
    if (far(nearest) < 20) onOpen(nearest.node.id)
  }
  return (
    <svg role="img" aria-label={`${seats.length} nodes on ${panels.length} hosts`} onClick={open}>
      {panels.map(panel => (
        <g key={panel.name}>
          <rect class="host" x={panel.x} width={panel.width} height={height} rx="12" />
          <text class="host-name" x={panel.middle} y="25" text-anchor="middle">
            {fitted(panel.name, panel.width - 8)}
          </text>
        </g>
      ))}
      {[...arcs].map(([id, arc]) => (
        <path key={id} class="task-line" pathLength={1} d={pathOfArc(arc)} />
      ))}
      <g class="weave">
        {[...shades].map(([shade, own]) => (
          <path
            key={shade}
            class={shade}
            d={own.map(({ x, y }) => `M${x - size / 2} ${y - size / 2}h${size}v${size}h-${size}z`).join('')}
          />
        ))}
      </g>
      <Dots arcs={arcs} figures={byHost(view, figures)} />
      {next !== undefined && (
        <>
          <rect
            class="mark-next"
            x={next.x - size / 2 - 2}
            y={next.y - size / 2 - 2}
            width={size + 4}
            height={size + 4}
            rx="2"
          />
          <Name
            id={next.node.id}
            role="next in line"
            x={inside(next.x)}
            y={isClose ? row + 38 : row}
            kind="next"
          />
        </>
      )}
      {leader !== undefined && (
        <>
          <circle class="halo-many" cx={leader.x} cy={leader.y} r={pitch / 2 + 6} />
          <circle class="dot" cx={leader.x} cy={leader.y} r={pitch / 2 + 2} />
          <Name
            id={leader.node.id}
            role={leader.node.isStandIn === true ? 'stands in' : 'leader'}
            x={inside(leader.x)}
            y={row}
            kind="leader"
          />
        </>
      )}
      {leader !== undefined && next !== undefined && !isClose && (
        <g class="watch next">
          <path
            d={pathOfWatch(
              { from: next.node.id, to: leader.node.id, x0: next.x, x1: leader.x },
              row + 24,
              Math.min(height - 16, row + 64),
            )}
          />
          <path class="arrow" d={`M${leader.x} ${row + 22}l-3.5 7h7z`} />
        </g>
      )}
    </svg>
  )
}

function Name({
  id,
  role,
  x,
  y,
  kind,
}: {
  readonly id: string
  readonly role: string
  readonly x: number
  readonly y: number
  readonly kind: 'leader' | 'next'
}): JSX.Element {
  const names = useNames()
  return (
    <g class={`node ${kind}`}>
      <text class="name" x={x} y={y}>
        {names.full(id)}
      </text>
      <text class="role" x={x} y={y + 16}>
        {role}
      </text>
    </g>
  )
}

/** A node with more busy threads is darker. */
function shadeOf({ id, state, slots }: Node, figures: Figures | undefined): string {
  if (state === 'dead') return 'dead'
  if (state === 'frozen') return 'frozen'
  if (state === 'isolated') return 'sick'
  if (state === 'starting') return 'starting'
  const busy = (figures?.nodes[id]?.busySlots ?? 0) / Math.max(1, slots)
  return busy >= 1 ? 'long' : busy > 0.5 ? 'usual' : 'short'
}

/** The figures of each host, as if it were one node. */
function byHost(view: ClusterView, figures: Figures | undefined): Figures | undefined {
  if (figures === undefined) return undefined
  const nodes: Figures['nodes'] = {}
  for (const { id, host } of view.nodes) {
    const own = figures.nodes[id]
    if (own === undefined) continue
    nodes[host] = { ...own, tasksPerSecond: (nodes[host]?.tasksPerSecond ?? 0) + own.tasksPerSecond }
  }
  return { ...figures, nodes }
}
