import { expect, test } from 'vitest'
import { CRASH, RunDriver } from '../support/run-driver.ts'

const ONCE = { queue: 'q', isAtMostOnce: true } as const

test('a task with one attempt - fails if its node leaves after it has begun, and returns otherwise', () => {
  const driver = new RunDriver(1)
  const attempts = driver.add(2, { isAtMostOnce: true })
  driver.step({ type: 'leave', withinMs: 0 })
  driver.pass(2_000)
  expect(attempts.map(attempt => driver.endOf(attempt))).toEqual(['unrecoverable', 'returned'])
})

test('a queued task with one attempt - does not begin again when a neighbour ends its thread', () => {
  const driver = new RunDriver(3, 1)
  const [once, other, culprit] = [...driver.add(1, ONCE), ...driver.add(2)]
  driver.crash(driver.threadOf(culprit!)!, { culprit: culprit!.id, failure: CRASH })
  expect([once!, other!].map(attempt => driver.endOf(attempt))).toEqual(['unrecoverable', undefined])
  expect(driver.threadOf(once!)).toBeUndefined()
})
