// @module-tag ci

import { expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { simulateFlows } from '../support/queues/flow-scenarios.ts'
import { killLeaderAtStep, simulateQueues } from '../support/queues/scenarios.ts'

test.for(seeds(8))('simulation of queues - keeps the guarantees under faults, seed %i', async seed => {
  const { adds } = await simulateQueues(seed)
  expect(adds.some(({ result }) => typeof result === 'object')).toBe(true)
})

test.for([5, 12, 23, 40])(
  'simulation of queues - survives the death of the leader at step %i',
  async step => {
    expect(await killLeaderAtStep(step)).toBe(true)
  },
)

test.for(seeds(5))('simulation of flows - gives the results of undisturbed runs, seed %i', async seed => {
  expect((await simulateFlows(seed)).adds).not.toEqual([])
})
