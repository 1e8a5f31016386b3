import { expect, test } from 'vitest'
import type { Clock } from '../../src/clock.ts'
import { nodeClock } from '../../src/platform/node-clock.ts'
import { repeatWhileInUse } from '../../src/platform/while-in-use.ts'

const clock: Clock = { ...nodeClock, setTimer: (_delayMs, run) => nodeClock.setTimer(0, run) }

test.for([
  ['EPERM', 99, 'done'],
  ['EPERM', 100, 'EPERM'],
  ['ENOENT', 1, 'ENOENT'],
] as const)('disk - %s for %i tries ends with %s', async ([code, failures, outcome]) => {
  let tries = 0
  const ended = repeatWhileInUse(clock, async () => {
    if (++tries <= failures) throw Object.assign(new Error(code), { code })
  })
  expect(await ended.then(() => 'done').catch((error: Error) => error.message)).toBe(outcome)
})
