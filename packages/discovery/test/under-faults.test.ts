// @module-tag slow

import { runWithFaults, type FaultRunBehaviour } from '@conclave/testing'
import { test } from 'vitest'
import { providing } from './support/providing.ts'
import { registering } from './support/registering.ts'
import { renewing } from './support/renewing.ts'

/** `npm run test:faults` sets other seeds. */
const FIRST_SEED = Number(process.env['CONCLAVE_SEED'] ?? 0)
const SEEDS = Number(process.env['CONCLAVE_SEEDS'] ?? 5)

const USES: Readonly<Record<string, () => FaultRunBehaviour>> = {
  'ServiceRegistry and ServiceCache': () => registering({ onlyLeaderWatches: false }),
  'ServiceCache (only the leader watches)': () => registering({ onlyLeaderWatches: true }),
  ServiceProvider: providing,
  'ServiceCatalog and DurableRegistry': renewing,
}

test.each(Object.entries(USES))(
  '%s with a fault at any message - its invariants hold, and all participants recover',
  async (_, behaviour) => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) await runWithFaults(seed, behaviour())
  },
  3_600_000,
)
