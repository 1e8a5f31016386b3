import { expect, test } from 'vitest'
import { duration } from '../../src/base/wording.ts'

test.each([
  [0, '0 s'],
  [59_999, '59 s'],
  [192_000, '3 min 12 s'],
  [3_600_000, '1 h'],
  [190_800_000, '2 d 5 h'],
])('duration - %d ms is %s', (durationMs, text) => {
  expect(duration(durationMs)).toBe(text)
})
