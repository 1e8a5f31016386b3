import { deferred } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { BlockWatch } from '../../src/node/handlers/block-watch.ts'

function start() {
  const clock = new VirtualClock()
  const thread = { isBusy: false, pings: 0, answer: Promise.resolve(), blockedMs: 0 }
  const watch = new BlockWatch({
    clock,
    ping: () => (thread.pings++, thread.answer),
    isBusy: () => thread.isBusy,
    onBlocked: forMs => (thread.blockedMs = forMs),
  })
  return { clock, thread, watch }
}

test('block watch - pings an idle thread rarely, and still notices its block', async () => {
  const { clock, thread } = start()
  await clock.advance(35_000)
  expect(thread.pings).toBe(4)
  thread.answer = deferred<void>().promise
  await clock.advance(5_500)
  expect(thread.blockedMs).toBe(500)
})

test('block watch - notices within a second that a new task blocks the thread', async () => {
  const { clock, thread, watch } = start()
  await clock.advance(100)
  const unblocked = deferred<void>()
  Object.assign(thread, { isBusy: true, answer: unblocked.promise })
  watch.wake()
  await clock.advance(750)
  expect(thread.blockedMs).toBe(500)
  unblocked.resolve()
  await clock.advance(0)
  expect(thread.blockedMs).toBe(0)
})
