import { InvalidArgumentError } from 'commander'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { duration as printed } from '@conclave/host/base/wording'
import { duration, list, longDuration, megabytes, rate, wholeNumber } from '../../src/input/quantities.ts'

test('options - whole numbers within their bounds, and nothing else', () => {
  const port = wholeNumber(0, 65_535)
  expect([port('0'), port('65535'), port('10,000')]).toEqual([0, 65_535, 10_000])
  for (const text of ['65536', '-1', '1.5', '1e3', '0x10', '', 'many'])
    expect(() => port(text)).toThrow(InvalidArgumentError)
})

test.each(
  Object.entries({
    '500ms': 500,
    '30 s': 30_000,
    '1.5min': 90_000,
    '5m': 300_000,
    '1h30m': 5_400_000,
    '0.25': 250,
    '0': 0,
  }),
)('options - the duration %s is %d ms', (text, ms) => expect(duration(text)).toBe(ms))

test.each(['', 's', '-1s', '1e3', '25000h'])('options - %j is no duration for a timer', text => {
  expect(() => duration(text)).toThrow(InvalidArgumentError)
})

test('options - take every duration that the commands print', () =>
  fc.assert(
    fc.property(fc.nat(), durationMs => {
      const text = printed(durationMs * 10)
      expect(printed(longDuration(text))).toBe(text)
    }),
    { seed: 30 },
  ))

test('options - rates, sizes and lists', () => {
  expect(rate('10/sec')).toEqual({ max: 10, durationMs: 1_000 })
  expect(['512', '512 MB', '2GB'].map(megabytes)).toEqual([512, 512, 2_048])
  expect(list('gpu, ssd', list('arm,gpu'))).toEqual(['arm', 'gpu', 'ssd'])
})
