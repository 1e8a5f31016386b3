import { cronCoordinator } from 'conclave/recipes'
import { expect } from 'vitest'
import { expectAdditions as expectEarlierAdditions } from '../118ab70/expect-additions.ts'
import { connectAs } from '../expect-cluster.ts'
import { CLAIMED_TICK } from './values.mjs'

/** Checks what the releases from 0.6.0 to 0.10.0 were the first to store. */
export async function expectAdditions(addresses: readonly string[], source: string): Promise<void> {
  await using app = await connectAs('app', addresses)
  const coordinator = cronCoordinator(app)
  const next = CLAIMED_TICK.replace('2020', '2021')
  expect([await coordinator.shouldRun(CLAIMED_TICK), await coordinator.shouldRun(next)]).toEqual([
    false,
    true,
  ])
  coordinator.onComplete(next)
  await expectEarlierAdditions(addresses, source)
}
