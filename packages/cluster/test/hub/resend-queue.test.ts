import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ResendQueue } from '../../src/hub/application/resend-queue.ts'

test('resend queue - doubles its rounds, halves them after a refusal, and leaves no timer after an abort', async () => {
  const clock = new VirtualClock()
  const queue = new ResendQueue(clock)
  const givingUp = new AbortController()
  const sent: number[] = []
  const refuse = (number: number) =>
    queue.wait(givingUp.signal).then(
      () => sent.push(number),
      () => {},
    )
  const nextRound = () => clock.advance(100).then(() => sent.splice(0))
  const waits = [1, 2, 3, 4, 5, 6, 7, 8, 9].map(refuse)
  expect([await nextRound(), await nextRound(), await nextRound()]).toEqual([[1], [2, 3], [4, 5, 6, 7]])
  waits.push(refuse(7))
  expect(await nextRound()).toEqual([8, 9])
  givingUp.abort()
  await Promise.all(waits)
  expect([sent, clock.timers]).toEqual([[], 0])
})
