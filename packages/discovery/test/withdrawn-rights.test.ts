import { ZooKeeper } from '@conclave/client'
import { SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'
import { WITHDRAWN_RIGHTS } from './support/withdrawn-rights.ts'

test.each(Object.entries(WITHDRAWN_RIGHTS))('withdrawn rights - %s', async (_, story) => {
  await using simulated = await SimulatedServer.start({ seed: 1 })
  await using zk = await ZooKeeper.connect(simulated.connectString, {
    platform: simulated.process().platform,
  })
  await story(zk, async condition => {
    await simulated.clock.advance(15_000)
    expect(condition()).toBe(true)
  })
})
