export type Point = readonly [x: number, y: number]

/** Up to this many candidates form a circle instead of a spiral. */
const MAX_CIRCLE = 14

/** Places the leader in the middle, and the others around it in their order. The last one is `radius` away. */
export function spiral(count: number, radius: number): readonly Point[] {
  const others = count - 1
  if (count <= MAX_CIRCLE) {
    const r = 0.8 * radius
    // Leave one position empty: the gap shows where the queue begins.
    const angle = (i: number): number => (2 * Math.PI * i) / (others + 1)
    const circle = Array.from({ length: others }, (_, i): Point => {
      return [r * Math.sin(angle(i)), -r * Math.cos(angle(i))]
    })
    return [[0, 0], ...circle]
  }
  // Equal steps along a spiral whose turns are one step apart.
  const points: Point[] = [[0, 0]]
  for (let i = 0, angle = 4; i < others; i++) {
    const r = angle / (2 * Math.PI)
    points.push([r * Math.cos(angle), r * Math.sin(angle)])
    angle += 1 / r
  }
  const [x, y] = points.at(-1)!
  const scale = radius / Math.hypot(x, y)
  return points.map(([px, py]) => [px * scale, py * scale])
}
