import { expect, test } from 'vitest'
import { actingAs, actingDuring, currentActor, deferred, onNextTurn } from '../src/index.ts'

const nextTurn = () => new Promise<void>(onNextTurn)

test.each([actingDuring, actingAs])('actor - outlasts the end of another act: %o', async acting => {
  const gate = deferred()
  const slow = acting('ann', () => gate.promise.then(currentActor))
  expect(await actingDuring('bob', () => nextTurn().then(currentActor))).toBe('bob')
  await expect(actingDuring('eve', () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  gate.resolve()
  expect(await slow).toBe('ann')
})
