// @module-tag ci

import { runWithFaults, type FaultRunBehaviour } from '@conclave/testing'
import { test } from 'vitest'
import { seeds } from '../../../test/support/seeds.ts'
import { providing } from './support/providing.ts'
import { registering } from './support/registering.ts'
import { renewing } from './support/renewing.ts'

const SEEDS = seeds(5)

const USES: Readonly<Record<string, () => FaultRunBehaviour>> = {
  'ServiceRegistry and ServiceCache': () => registering({ onlyLeaderWatches: false }),
  'ServiceCache (only the leader watches)': () => registering({ onlyLeaderWatches: true }),
  ServiceProvider: providing,
  'ServiceCatalog and DurableRegistry': renewing,
}

test.each(Object.entries(USES))(
  '%s with a fault at any message - its invariants hold, and all participants recover',
  async (_, behaviour) => {
    for (const seed of SEEDS) await runWithFaults(seed, behaviour())
  },
  3_600_000,
)
