import { expect, test } from 'vitest'
import { pacedDemand } from '../../src/dispatch/slot-demand.ts'

const LIMIT = { max: 10, durationMs: 1_000 }

test.for([
  ['no limit', undefined, {}, 102],
  ['a limit that allows all tasks', LIMIT, { due: 8 }, 10],
  ['a known run time', LIMIT, {}, 3],
  ['too few results', LIMIT, { results: 29 }, 10],
  ['a long period', { ...LIMIT, durationMs: 60_001 }, {}, 10],
  ['tasks from earlier periods', LIMIT, { assigned: 17 }, 7],
] as const)('demand - with %s', ([, limit, more, slots]) => {
  expect(pacedDemand(limit, { assigned: 2, due: 100, allowed: 8, runMs: 250, results: 30, ...more })).toBe(
    slots,
  )
})
