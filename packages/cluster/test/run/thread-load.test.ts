import { expect, test } from 'vitest'
import { ThreadLoad } from '../../src/run/thread-load.ts'

const attempt = (id, timeoutMs = Infinity) => ({ id, spec: { lane: 'assigned', timeoutMs } })

/** A thread whose only attempt started at 0. */
function checkedAt(nowMs, { isBorrowed = true, timeoutMs = Infinity } = {}) {
  const thread = new ThreadLoad({ id: 1, place: 0, isShared: true, isBorrowed, isIsolated: false })
  thread.state = 'ready'
  thread.add([attempt(1, timeoutMs)], 0)
  thread.begin(1, 0)
  thread.check({ turn: 1, holder: 0 }, nowMs)
  return thread
}

test("thread load - polls an application's thread rarely, but only while no timeout can fire", () => {
  const threads = [
    checkedAt(999),
    checkedAt(1_000),
    checkedAt(1_000, { timeoutMs: 5_000 }),
    checkedAt(1_000, { isBorrowed: false }),
  ]
  expect(threads.map(thread => thread.checkAtMs)).toEqual([1_000, 2_100, 1_100, 1_100])
})

test('thread load - a new attempt or timeout ends the rare polling', () => {
  const [added, moved] = [checkedAt(1_000), checkedAt(1_000)]
  added.add([attempt(2)], 1_000)
  moved.moveTimeout(1, 1_250)
  expect([added.checkAtMs, moved.checkAtMs]).toEqual([1_200, 1_300])
})
