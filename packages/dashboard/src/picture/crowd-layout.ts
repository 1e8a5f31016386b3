import type { Node } from '@conclave/gateway'
import { inLine } from './layout.ts'

/** A square for a node. `x` and `y` are its middle. */
export interface Seat {
  readonly node: Node
  readonly host: string
  readonly x: number
  readonly y: number
}

export interface CrowdLayout {
  readonly panels: readonly {
    readonly name: string
    readonly x: number
    readonly width: number
    readonly middle: number
  }[]
  readonly seats: readonly Seat[]
  /** The distance between the middles of two squares. */
  readonly pitch: number
  readonly top: number
  readonly bottom: number
}

const LARGEST_PITCH = 40

/** The height of the picture, which grows with the number of squares. */
export function crowdHeight(nodes: number): number {
  return Math.min(460, 260 + nodes)
}

/** Gives each host a panel of equal width, and its nodes equal squares in rows, in the order of the election. */
export function layOutCrowd(nodes: readonly Node[], width: number, height: number): CrowdLayout {
  const hosts = [...Map.groupBy(inLine(nodes), ({ host }) => host)]
  const gap = hosts.length > 12 ? 6 : 12
  const panelWidth = (width - gap * (hosts.length - 1)) / hosts.length
  const most = Math.max(...hosts.map(([, own]) => own.length))
  const room = { width: panelWidth - 2 * gap, height: Math.min(140, height * 0.3) }
  let pitch = Math.min(LARGEST_PITCH, room.width)
  while (Math.floor(room.width / pitch) * Math.floor(room.height / pitch) < most) pitch *= 0.98
  const rows = Math.ceil(most / Math.floor(room.width / pitch))
  const columns = Math.ceil(most / rows)
  const top = Math.round(height * 0.44)
  const panels = hosts.map(([name], i) => {
    const x = i * (panelWidth + gap)
    return { name, x, width: panelWidth, middle: x + panelWidth / 2 }
  })
  const seats = hosts.flatMap(([host, own], i) => {
    const left = panels[i]!.middle - (columns * pitch) / 2
    return own.map((node, nth) => ({
      node,
      host,
      x: left + ((nth % columns) + 0.5) * pitch,
      y: top + (Math.floor(nth / columns) + 0.5) * pitch,
    }))
  })
  return { panels, seats, pitch, top, bottom: top + rows * pitch }
}
