import { expect, test } from 'vitest'
import { oldGenerationMb } from '../../src/platform/heap-size.ts'

/** The totals are what Node.js 22, 24 and 26 report with this much memory. */
test.each([
  { memoryMb: 256, totals: [259, 259, 262], oldMb: 256 },
  { memoryMb: 600, totals: [312, 348, 324], oldMb: 300 },
  { memoryMb: 2_200, totals: [1_148, 1_292, 1_196], oldMb: 1_100 },
  { memoryMb: 5_000, totals: [2_096, 2_240, 2_144], oldMb: 2_048 },
  { memoryMb: 24_102, totals: [4_144, 4_288, 4_192], oldMb: 4_096 },
  { memoryMb: 24_102, totals: [304, 448, 352], flagMb: 256, threadMb: 64, oldMb: 256 },
  { memoryMb: 24_102, totals: [112, 256, 160], flagMb: 3_000, threadMb: 64, oldMb: 64 },
])('heap size - finds an old generation of $oldMb MiB in $totals', ({ totals, oldMb, ...settings }) => {
  for (const totalMb of totals) expect(oldGenerationMb({ totalMb, ...settings })).toBe(oldMb)
})

test('heap size - ignores a flag that the program has set only for its children', () => {
  expect(oldGenerationMb({ totalMb: 4_288, memoryMb: 24_102, flagMb: 512 })).toBe(4_096)
})

test('heap size - in an unknown layout, trusts the flag or assumes the largest young generation', () => {
  expect(oldGenerationMb({ totalMb: 512, memoryMb: 24_102, flagMb: 256 })).toBe(256)
  expect(oldGenerationMb({ totalMb: 3_000, memoryMb: 24_102 })).toBe(2_808)
})
