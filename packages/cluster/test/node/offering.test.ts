import { expect, test } from 'vitest'
import { watchLink } from '../../src/node/links/offering.ts'

test.for([
  [0, [true, false]],
  [600, []],
  [1_200, []],
])('a worker without a link - warns unless it is blocked: blocks of %i ms', ([blockMs, expected]) => {
  let [nowMs, timer] = [0, undefined]
  const clock = { nowMs: () => nowMs, setTimer: (delayMs, fire) => (timer = { delayMs, fire }) }
  const changes = []
  watchLink(
    clock,
    () => nowMs > 10_000,
    isLeaderless => changes.push(isLeaderless),
  )
  while (nowMs < 12_000) {
    nowMs += Math.max(timer.delayMs, blockMs)
    timer.fire()
  }
  expect(changes).toEqual(expected)
})
