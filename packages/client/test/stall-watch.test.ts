import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { StallWatch } from '../src/heartbeat/stall-watch.ts'

test.each([
  { blockedMs: 900, expected: [] },
  { blockedMs: 1_500, expected: [1_500] },
])('stalls - a stop right after a block of $blockedMs ms reports $expected', ({ blockedMs, expected }) => {
  const clock = new VirtualClock()
  const stalls: number[] = []
  const watch = new StallWatch(clock, 1_000, stalledMs => stalls.push(stalledMs))
  watch.start()
  clock.block(blockedMs)
  watch.stop()
  expect(stalls).toEqual(expected)
})

test('stalls - a listener that stops the watch is called once', async () => {
  const clock = new VirtualClock()
  let calls = 0
  const watch = new StallWatch(clock, 1_000, () => {
    calls++
    watch.stop()
  })
  watch.start()
  clock.block(1_500)
  await clock.advance(1)
  expect([calls, clock.timers]).toEqual([1, 0])
})
