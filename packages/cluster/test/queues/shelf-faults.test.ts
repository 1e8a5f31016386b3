// @module-tag ci

import { afterEach, expect, test, vi } from 'vitest'
import { TermStore } from '../../src/storage/store/term-store.ts'
import { ShelfWaits } from '../../src/queues/ready/shelf-waits.ts'
import { killShelverAtStep, simulateShelves } from '../support/queues/shelf-scenarios.ts'

afterEach(() => void vi.restoreAllMocks())

async function killAtEachStep(): Promise<number> {
  let step = 1
  while (await killShelverAtStep(step)) step++
  return step
}

test(
  'shelves - keep the guarantees if the leader dies at any write, or request to the store',
  { tags: ['full'] },
  async () => {
    expect(await killAtEachStep()).toBeGreaterThan(50)
  },
)

test('shelves - keep the guarantees under random faults', { tags: ['full'] }, async () => {
  let returned = 0
  for (let seed = 100; seed < 125; seed++)
    returned += (await simulateShelves(seed)).log.filter(({ record }) => record[0] === 'return').length
  expect(returned).toBeGreaterThan(70)
})

test('simulation - finds a leader that sweeps the objects of its shelves', { tags: ['full'] }, async () => {
  const { sweep } = TermStore.prototype
  vi.spyOn(TermStore.prototype, 'sweep').mockImplementation(function (this: TermStore) {
    sweep.call(this, new Set())
  })
  await expect(killAtEachStep()).rejects.toThrow(/no progress/)
})

test('simulation - finds an order key that overtakes its shelves', async () => {
  vi.spyOn(ShelfWaits.prototype, 'holdsForOrder').mockReturnValue(false)
  await expect(killShelverAtStep(0)).rejects.toThrow(
    /has begun before the outcome|only the first task|no progress/,
  )
})
