import { expect, test } from 'vitest'
import { countWakeUps } from '../../bench/recipes/herd-effect.ts'

test('leader election - with 1,000 candidates, each death of a leader wakes one', async () => {
  const deaths = await countWakeUps(1_000, 3)
  expect(deaths.map(({ wakeUps }) => wakeUps)).toEqual([1, 1, 1])
})

test('leader election - if all candidates watch the list, each death wakes all', async () => {
  const deaths = await countWakeUps(20, 3, { watch: 'all' })
  expect(deaths.map(({ wakeUps }) => wakeUps)).toEqual([19, 18, 17])
})
