/** A row of the first table in docs/performance.md. Conclave is better if `ratio` is above 1. */
export interface PeerRatio {
  readonly workload: string
  readonly metric: string
  readonly peer: string
  readonly ratio: number
}

const TITLE = 'Conclave relative to its peers: above 1, Conclave is better'
const WIDTH = 900
const LEFT = 470
const RIGHT = 40
const TOP = 64
const ROW_HEIGHT = 22
const BAR_HEIGHT = 14

/** The colours of the dashboard, for light and dark pages. */
const STYLE = `
  text { font: 13px system-ui, sans-serif; fill: #454c5a }
  .title { font-size: 16px; font-weight: 600; fill: #12151c }
  .grid { stroke: #e2e5eb } .even { stroke: #454c5a }
  .better { fill: #1233c7 } .worse { fill: #b81c2e }
  @media (prefers-color-scheme: dark) {
    text { fill: #b9c0cd } .title { fill: #eef0f5 }
    .grid { stroke: #272d38 } .even { stroke: #b9c0cd }
    .better { fill: #8ea4ff } .worse { fill: #ff8b8f }
  }`

export function ratiosIn(page: string): PeerRatio[] {
  const [, , ...rows] = /(?:^\|.*\n)+/m.exec(page)![0].trimEnd().split('\n')
  return rows.map(row => {
    const cells = row.replaceAll(/\]\(.*?\)|[[*]/g, '').split('|')
    const [, workload = '', metric = '', peer = '', figure] = cells.map(cell => cell.trim())
    const ratio = Number(figure)
    if (!(ratio > 0)) throw new Error(`the fourth cell of this row is no ratio: ${row}`)
    return { workload, metric, peer, ratio }
  })
}

/** Draws a bar for each ratio, as SVG. The axis is logarithmic, so that half and double look equally large. */
export function ratioChart(rows: readonly PeerRatio[]): string {
  const powers = rows.map(({ ratio }) => Math.log2(ratio))
  const [lowest, highest] = [Math.floor(Math.min(0, ...powers)), Math.ceil(Math.max(1, ...powers))]
  const xOf = (power: number): number =>
    Math.round(LEFT + ((power - lowest) / (highest - lowest)) * (WIDTH - LEFT - RIGHT))
  const height = TOP + (rows.length + 1) * ROW_HEIGHT
  const grid = Array.from({ length: highest - lowest + 1 }, (_, i) => lowest + i).flatMap(power => [
    `<line class="${power === 0 ? 'even' : 'grid'}" x1="${xOf(power)}" x2="${xOf(power)}" y1="${TOP - 4}" y2="${height - ROW_HEIGHT}"/>`,
    `<text x="${xOf(power)}" y="${TOP - 10}" text-anchor="middle">${2 ** power}</text>`,
  ])
  const bars = rows.flatMap(({ workload, metric, peer, ratio }, i) => {
    const [from, to] = [xOf(Math.min(0, powers[i]!)), xOf(Math.max(0, powers[i]!))]
    const [top, baseline] = [TOP + i * ROW_HEIGHT, TOP + i * ROW_HEIGHT + BAR_HEIGHT - 2]
    return [
      `<text x="16" y="${baseline}">${workload}: ${metric}</text>`,
      `<text x="${LEFT - 10}" y="${baseline}" text-anchor="end">${peer}</text>`,
      `<rect class="${ratio < 1 ? 'worse' : 'better'}" x="${from}" y="${top}" width="${to - from}" height="${BAR_HEIGHT}"/>`,
      `<text x="${to + 6}" y="${baseline}">${ratio}</text>`,
    ]
  })
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${TITLE}">
<style>${STYLE}
</style>
<text class="title" x="16" y="28">${TITLE}</text>
${[...grid, ...bars].join('\n')}
</svg>
`
}
