import { describe, expect, test } from 'vitest'
import { FIRST_SEED } from '../../../support/seeds.ts'
import { FAULTS } from './support/faults.ts'
import { mixFaults } from './support/mix.ts'
import { HAS_HANDLERS, HAS_STORES, type SetUp } from './support/site.ts'
import { Trial } from './support/trial.ts'

/** `npm run test:chaos` sets this. Without it, the mix has one round, and no store. */
const { CONCLAVE_SECONDS: SECONDS } = process.env
const IS_CHAOS = SECONDS !== undefined

/** The start of a site costs more than a fault, so each site suffers several faults in turn. */
const SITES = 3
const SERIES = Array.from({ length: SITES }, (_, site) =>
  Object.keys(FAULTS).filter((_, i) => i % SITES === site),
)
const SERIES_TIMEOUT_MS = 900_000
/** Replacing all hosts starts each node a second time. */
const ROUND_TIMEOUT_MS = 600_000
/** The last round begins before the end of the time. */
const MIX_TIMEOUT_MS = Number(SECONDS ?? 0) * 1_000 + ROUND_TIMEOUT_MS

describe('never two holders, and nothing lost', { tags: ['root', 'apache-zookeeper'] }, () => {
  for (const names of SERIES)
    test(`faults on hosts - ${names.join('; ')}`, { timeout: SERIES_TIMEOUT_MS }, async () => {
      await using trial = await Trial.start()
      for (const name of names) {
        const fault = FAULTS[name]!
        trial.tell(name)
        const host = await trial.targetOf(fault)
        await trial.gatherRightsOn(host)
        await trial.suffer(fault, host)
        await trial.untilHealthy()
        expect(trial.problemsSoFar(), name).toEqual([])
      }
      expect(await trial.finish()).toEqual([])
    })

  test.runIf(HAS_HANDLERS)('faults on hosts - a worker with handlers leads, and freezes', async () => {
    const fault = FAULTS['freeze the holders of a host']!
    await using trial = await Trial.start()
    await trial.letWorkerLead()
    await trial.untilHealthy()
    await trial.suffer(fault, await trial.targetOf(fault))
    await trial.untilHealthy()
    expect(await trial.finish()).toEqual([])
  })

  test('faults on hosts - replace all hosts', { timeout: ROUND_TIMEOUT_MS }, async () => {
    await using trial = await Trial.start()
    await trial.replaceHosts()
    await trial.untilHealthy()
    expect(await trial.finish()).toEqual([])
  })

  test('faults on hosts - a mix from a seed', { tags: ['ci'], timeout: MIX_TIMEOUT_MS }, () =>
    sufferMix({ hasStore: IS_CHAOS && HAS_STORES }),
  )
})

// Only `npm run test:chaos` runs these mixes. `test/hub` has the single faults of a hub.
if (IS_CHAOS) {
  const options = { tags: ['root', 'apache-zookeeper'], timeout: MIX_TIMEOUT_MS }
  test('faults on hosts - a mix around a hub with its own server', options, () => sufferMix({ hubs: 1 }))
  test('faults on hosts - a mix around a hub with a remote server', options, () =>
    sufferMix({ hubs: 1, hasRemoteServer: true }),
  )
  test('faults on hosts - a mix around three hubs', options, () => sufferMix({ hubs: 3 }))
}

async function sufferMix(setUp: SetUp & { hasStore?: boolean }): Promise<void> {
  await using trial = await Trial.start({ ...setUp, isVerbose: IS_CHAOS })
  trial.fillQueue()
  const endMs = performance.now() + Number(SECONDS ?? 0) * 1_000
  let seed = FIRST_SEED
  do {
    await mixFaults(trial, seed++)
    await trial.untilHealthy()
    expect(trial.problemsSoFar()).toEqual([])
  } while (performance.now() < endMs)
  expect(await trial.finish()).toEqual([])
}
