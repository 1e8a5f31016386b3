// @module-tag full

import { expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { killArchivistAtStep, simulateArchive } from '../support/queues/archive-scenarios.ts'

test('archive - keeps all outcomes if the leader dies at any step of moving, reading and removing', async () => {
  let step = 1
  while (await killArchivistAtStep(step)) step++
  expect(step).toBeGreaterThan(100)
})

test('archive - keeps all outcomes while the store fails and answers late', async () => {
  for (const seed of seeds(12)) await simulateArchive(seed)
})
