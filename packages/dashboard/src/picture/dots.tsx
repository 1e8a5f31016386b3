import type { Figures } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { pointOnArc, type Arc } from './geometry.ts'

/** Caps the rate of new dots across all workers, so that fast clusters do not fill the picture. */
const MAX_DOTS_PER_SECOND = 40
/** How long a dot takes from the leader to a worker. A real task takes less than a millisecond. */
const FLIGHT_MS = 2_400

interface Flight {
  readonly nodeId: string
  readonly startedMs: number
}

export interface DotsProps {
  readonly arcs: ReadonlyMap<string, Arc>
  readonly figures: Figures | undefined
}

/** Animates tasks on their way to the workers. The rate of dots follows each worker's throughput, up to a limit. */
export function Dots({ arcs, figures }: DotsProps): JSX.Element {
  const group = useRef<SVGGElement>(null)
  const latest = useRef({ arcs, figures })
  latest.current = { arcs, figures }
  useEffect(() => {
    if (matchMedia('(prefers-reduced-motion: reduce)').matches) return
    let flights: Flight[] = []
    const owed = new Map<string, number>()
    let lastMs = performance.now()
    let frame = requestAnimationFrame(function draw(nowMs) {
      frame = requestAnimationFrame(draw)
      const passedMs = Math.min(100, nowMs - lastMs)
      lastMs = nowMs
      const { arcs: present, figures: now } = latest.current
      const scale = Math.min(1, MAX_DOTS_PER_SECOND / Math.max(1, now?.tasksPerSecond ?? 0))
      for (const nodeId of present.keys()) {
        const rate = (now?.nodes[nodeId]?.tasksPerSecond ?? 0) * scale
        const due = (owed.get(nodeId) ?? Math.random()) + (rate * passedMs) / 1_000
        if (due >= 1) flights.push({ nodeId, startedMs: nowMs })
        owed.set(nodeId, due % 1)
      }
      flights = flights.filter(
        ({ nodeId, startedMs }) => present.has(nodeId) && nowMs - startedMs < FLIGHT_MS,
      )
      // The effect's cleanup runs shortly after the element is unmounted.
      if (group.current !== null) place(group.current, flights, present, nowMs)
    })
    return () => cancelAnimationFrame(frame)
  }, [])
  return <g ref={group} />
}

/** Moves the circles without the framework, because this happens 60 times per second. */
function place(group: SVGGElement, flights: readonly Flight[], arcs: DotsProps['arcs'], nowMs: number): void {
  while (group.childElementCount < flights.length) {
    const circle = document.createElementNS('http://www.w3.org/2000/svg', 'circle')
    circle.setAttribute('class', 'dot')
    group.append(circle)
  }
  while (group.childElementCount > flights.length) group.lastElementChild!.remove()
  flights.forEach(({ nodeId, startedMs }, i) => {
    const t = (nowMs - startedMs) / FLIGHT_MS
    const [x, y] = pointOnArc(arcs.get(nodeId)!, t)
    const circle = group.children[i]!
    circle.setAttribute('cx', x.toFixed(1))
    circle.setAttribute('cy', y.toFixed(1))
    circle.setAttribute('r', (2.4 * Math.min(1, t * 7, (1 - t) * 14)).toFixed(1))
  })
}
