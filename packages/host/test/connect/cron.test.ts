import { describe, expect, test } from 'vitest'
import { cron, type CronOptions } from '../../src/connect/cron.ts'

function times(expression: string, options: CronOptions, from: string, count: number): readonly string[] {
  const { next } = cron(expression, options)
  const found: string[] = []
  for (let at = next(Date.parse(from)); at !== undefined && found.length < count; at = next(at)) {
    found.push(new Date(at).toISOString().slice(0, 16))
  }
  return found
}

const timeZone = 'Europe/Berlin'

describe('cron', () => {
  test('clocks go forward - a time in the gap comes directly after it', () => {
    // 2:30 does not exist on 29 March.
    expect(times('30 2 * * *', { timeZone }, '2026-03-27T12:00Z', 3)).toEqual([
      '2026-03-28T01:30',
      '2026-03-29T01:00',
      '2026-03-30T00:30',
    ])
  })

  test('clocks go back - a fixed time comes once, and an interval goes on', () => {
    expect(times('30 2 * * *', { timeZone }, '2026-10-24T12:00Z', 2)).toEqual([
      '2026-10-25T00:30',
      '2026-10-26T01:30',
    ])
    expect(times('0 * * * *', { timeZone }, '2026-10-24T23:30Z', 3)).toEqual([
      '2026-10-25T00:00',
      '2026-10-25T01:00',
      '2026-10-25T02:00',
    ])
  })

  test.each([
    ['61 * * * *', {}, "'61 * * * *' is no cron expression: Invalid value for minute: 61"],
    ['0 0 30 2 *', {}, "the time '0 0 30 2 *' never comes"],
    ['0 3 * * *', { timeZone: 'Mars/Base' }, "'Mars/Base' is no time zone: use a name such as Europe/Berlin"],
  ])('%s %o - refused in one sentence', (expression, options, message) => {
    expect(() => cron(expression, options)).toThrow(message)
  })
})

test.each([
  ['0 12 * * ? *', '? is no month (of six fields'],
  ['0 12 ? * * *', '? is no hour'],
  ['? 12 * * *', '? is no minute'],
])('cron - refuses the question mark in %s, unless a cluster has stored it', (expression, message) => {
  expect(() => cron(expression)).toThrow(message)
  expect(cron(expression, { isStored: true }).next(0)).toBeGreaterThan(0)
})

test.each(['0 12 * * ?', '0 0 12 ? * *', '0 0 12 * * ? *'])('cron - %s is noon on any day', expression => {
  expect(cron(expression, { timeZone: 'UTC' }).next(0)).toBe(12 * 3_600_000)
})
