import { mock } from 'node:test'
import { runInNewContext } from 'node:vm'
import { expect, test, vi } from 'vitest'
import { checkTaskOptions, placingOf } from '../../../src/base/tasks/queue-options.ts'
import { isStartTime } from '../../../src/base/tasks/start-time.ts'
import { decodeValue, encodeValue } from '../../../src/base/tasks/value-encoding.ts'

const DAY_MS = 86_400_000
const [FROM, TO] = [Date.UTC(2000, 0), Date.UTC(2100, 0)]

test.each([
  0,
  1,
  FROM / 1e3 - 1,
  TO / 1e3,
  1_896_080_400_000,
  FROM * 1e3 - 1,
  TO * 1e3,
  8.64e15,
  new Date('9999-12-31'),
  new Date(1_896_080_400),
  runInNewContext('new Date(1e9)'),
])('start time - %s is valid', at => expect(isStartTime(at)).toBe(true))

test.each([
  -1,
  NaN,
  new Date(NaN),
  '2030-01-31',
  FROM / 1e3,
  TO / 1e3 - 1,
  FROM * 1e3,
  TO * 1e3 - 1,
  8.64e15 + 1,
])('start time - %s is refused', at => expect(isStartTime(at)).toBe(false))

test.each([
  ['node:test', () => mock.timers.enable({ apis: ['Date'] }), () => mock.timers.reset()],
  [
    'sinon, as in Jest and Vitest',
    () => vi.useFakeTimers({ now: 0, toFake: ['Date'] }),
    () => vi.useRealTimers(),
  ],
])('start time - any time of the false clock of %s is valid, and its dates travel', (_, enable, reset) => {
  enable()
  try {
    for (const ms of [0, 2 * DAY_MS, 30 * DAY_MS, 365 * DAY_MS])
      for (const at of [Date.now() + ms, new Date(Date.now() + ms)]) {
        checkTaskOptions('add', { at }, [])
        expect(placingOf({ at })?.atMs).toBe(ms)
        expect(Number(decodeValue(encodeValue(at, 'input', 'rich')))).toBe(ms)
        expect(encodeValue(at, 'input', 'json')).toBe(JSON.stringify(at))
      }
    expect(placingOf({ at: new Date(Date.now() - DAY_MS) })?.atMs).toBe(0)
  } finally {
    reset()
  }
})
