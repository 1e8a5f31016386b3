import { type MemoryUse } from '@conclave/core'
import { expect, test } from 'vitest'
import { MemoryWatch } from '../src/memory-watch.ts'

const MIB = 2 ** 20
const logger = { log() {} }

/** A watch in a machine of 1,000 MiB, whose figures the test sets in MiB. */
function watched() {
  const tree = { size: 0, dataBytes: 0 }
  const process = { heap: 10, alive: 10, garbage: 0, resident: 10, nowMs: 0, collections: 0, fill: 0 }
  const read = (): MemoryUse => ({
    heapBytes: process.heap * MIB,
    heapLimitBytes: 100 * MIB,
    allocatedBytes: (process.alive + process.garbage) * MIB,
    residentBytes: process.resident * MIB,
    availableBytes: 1_000 * MIB,
  })
  const collect = () => void Object.assign(process, { garbage: 0, collections: process.collections + 1 })
  const onFill = (fill: number) => void (process.fill = fill)
  const parts = { onFill, gauge: { read, collect }, clock: { nowMs: () => process.nowMs }, logger }
  const watch = new MemoryWatch(tree, { alive: 0.4, resident: 0.6 }, parts)
  const after = (ms: number, figures: Partial<typeof process> = {}) => {
    Object.assign(process, figures, { nowMs: process.nowMs + ms })
    watch.check()
    return watch.fullness
  }
  return { tree, process, watch, after }
}

test.each([
  ['heap', {}, [69, 71, 60, 59]],
  ['alive', {}, [399, 401, 341, 339]],
  ['resident', { alive: 200 }, [599, 601, 511, 509]],
])(
  'memory - the figure %s counts as full above its limit, and as free clearly below',
  (name, rest, figures) => {
    const { after } = watched()
    expect(figures.map(figure => after(60_000, { ...rest, [name]: figure }))).toEqual([
      'roomy',
      'nearly',
      'nearly',
      'roomy',
    ])
  },
)

test('memory - the reserve of the present work has a limit, too', () => {
  const { after } = watched()
  expect([459, 461].map(alive => after(60_000, { alive }))).toEqual(['nearly', 'full'])
})

test('memory - a shortage ends with the data, although the allocator keeps their memory', () => {
  const { tree, after } = watched()
  tree.dataBytes = 400 * MIB
  expect(after(0, { alive: 410, resident: 900 })).toBe('nearly')
  tree.dataBytes = 0
  expect(after(100, { alive: 10, garbage: 400 })).toBe('roomy')
})

test('memory - garbage is no shortage, and growth between two collections is one', () => {
  const { tree, process, after } = watched()
  expect(after(0, { alive: 390, garbage: 100 })).toBe('roomy')
  expect(after(1, { garbage: 100 })).toBe('roomy')
  tree.dataBytes = 20 * MIB
  expect(after(1, { alive: 410 })).toBe('nearly')
  expect(process.collections).toBe(1)
})

test('memory - collections are forced only near a limit, and seldom while nothing changes', () => {
  const { process, after } = watched()
  after(60_000, { alive: 300, garbage: 90 })
  expect(process.collections).toBe(0)
  after(0, { alive: 410 })
  after(1_999)
  expect(process.collections).toBe(1)
  after(1)
  expect(process.collections).toBe(2)
})

test.each([
  ['znodes', { size: 10_000 }],
  ['data', { dataBytes: 8 * MIB }],
])('memory - it is measured again as soon as the tree has many more %s', (_what, growth) => {
  const { tree, process, watch } = watched()
  expect(watch.fullness).toBe('roomy')
  process.heap = 90
  expect(watch.fullness).toBe('roomy')
  Object.assign(tree, growth)
  expect(watch.fullness).toBe('nearly')
})

test('memory - the fill rises before a shortage, and falls with the data', () => {
  const { tree, process, watch, after } = watched()
  tree.dataBytes = 330 * MIB
  expect([after(60_000, { alive: 340 }), process.fill]).toEqual(['roomy', expect.closeTo(0.85)])
  watch.onCollected()
  tree.dataBytes = 0
  after(60_000, { alive: 10, garbage: 330 })
  expect(process.fill).toBeCloseTo(0.025)
})
