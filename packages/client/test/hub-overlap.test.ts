import { deferred, orAborted } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { Liveness } from '../src/hub/liveness.ts'
import { overlap } from '../src/hub/overlap.ts'

test.each([
  ['silent silent good', {}, 'connected', [0, 200, 450]],
  ['refuses good', {}, 'connected', [0, 0]],
  ['refuses refuses good', {}, 'refuses', [0, 0]],
  ['refuses refuses good', { isPatient: true }, 'connected', [0, 0, 250]],
  ['refuses refuses refuses good', { isPatient: true }, 'refuses', [0, 0, 250]],
  ['refuses refuses silent', { isPatient: true }, 'refuses', [0, 0, 250]],
  ['silent final good', {}, 'final', [0, 200]],
  ['silent good', { isHeld: () => true }, 'waits', [0]],
])('overlap - %s with %o', async (text, more, expected, timesMs) => {
  const [clock, hubs] = [new VirtualClock(), text.split(' ')]
  const rules = {
    pauseMs: 200,
    eagerAttempts: 2,
    maxAttempts: 3,
    isPatient: false,
    isFinal: error => error.message === 'final',
    ...more,
  }
  const [startMs, begunMs] = [clock.nowMs(), [] as number[]]
  let [outcome, open] = ['waits', 0]
  overlap(clock, rules, new AbortController().signal, async signal => {
    const hub = hubs[begunMs.push(clock.nowMs() - startMs) - 1]
    if (hub === 'good') return
    if (hub !== 'silent') throw new Error(hub)
    open++
    await orAborted(deferred().promise, signal).finally(() => open--)
  }).then(
    () => (outcome = 'connected'),
    error => (outcome = error.message),
  )
  await clock.advance(5_000)
  expect([outcome, begunMs, open]).toEqual([expected, timesMs, expected === 'waits' ? 1 : 0])
})

test('liveness - a hub is in doubt a second after an unanswered ping, until it speaks', () => {
  const liveness = new Liveness(0, true)
  const ticks = ['sent', 'none', 'none', 'none', 'none', 'heard'] as const
  expect(ticks.map((traffic, n) => liveness.tick(traffic, 250 * n) ?? liveness.isInDoubt)).toEqual([
    'ping',
    false,
    false,
    false,
    true,
    false,
  ])
})
