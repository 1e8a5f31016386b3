// @module-tag ci

import { expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { killShelverAtStep, simulateShelves } from '../support/queues/shelf-scenarios.ts'

test.for(seeds(3, [269201, 683558]))(
  'simulation of shelves - keeps the guarantees under faults, seed %i',
  async seed => {
    const { log } = await simulateShelves(seed)
    expect(log.some(({ record }) => record[0] === 'shelve')).toBe(true)
  },
)

test('simulation of shelves - finishes a backlog that a debounced task of another name overtakes', async () => {
  const { log } = await simulateShelves(104, { plainTasks: 15 })
  expect(log.some(({ record }) => record[0] === 'shelve')).toBe(true)
})

test.for([14, 40])('simulation of shelves - survives the death of the leader at step %i', async step => {
  expect(await killShelverAtStep(step)).toBe(true)
})
