// @module-tag ci

import { describe, expect, it } from 'vitest'
import type { FleetTarget } from '../../../src/fleet/records/fleet-records.ts'
import { WAVES } from '../../../src/fleet/control/sizing.ts'
import { between, forEachSeed } from '../../support/seeds.ts'
import { MAX_LAUNCHES_PER_MINUTE } from '../../support/simulated-agent.ts'
import { MAX_FAULT_MS, SimulatedFleet } from '../../support/simulated-fleet.ts'

const FAULTS_MS = 90_000
/** The last fault must end. Then a host can wait a minute for its launch limit, and the fleet needs time to grow. */
const RECOVERY_MS = MAX_FAULT_MS + 120_000
const STABLE_MS = 10_000

/** A single host can start all nodes of this target within a minute. */
function chooseTarget(random: () => number): FleetTarget {
  const max = between(random, 1, MAX_LAUNCHES_PER_MINUTE)
  return { min: random() < 0.5 ? max : between(random, 1, max), max }
}

describe('fleet simulation', () => {
  it('faults of nodes, hosts and leaders - launches are bounded, and the wanted number of nodes returns (I7)', () => {
    forEachSeed(
      random => {
        const fleet = new SimulatedFleet(random, chooseTarget(random))
        const faultsPerStep = 0.3 * random()
        while (fleet.nowMs < FAULTS_MS) {
          if (random() < faultsPerStep) fleet.fault()
          if (random() < 0.02) fleet.target = chooseTarget(random)
          if (random() < 0.02) fleet.isBusy = !fleet.isBusy
          fleet.progress()
        }
        // A fleet that has shrunk and grown again expects waves, and shrinks later.
        const recoveredAtMs =
          FAULTS_MS + RECOVERY_MS + (fleet.hasSeenWave && !fleet.isBusy ? WAVES.shrinkAfterMs : 0)
        while (fleet.nowMs < recoveredAtMs) fleet.progress()
        const wanted = fleet.isBusy ? fleet.target.max : fleet.target.min
        while (fleet.nowMs < recoveredAtMs + STABLE_MS) {
          const states = fleet.agents.flatMap(({ nodes }) => [...nodes.values()].map(({ state }) => state))
          expect(states).toEqual(Array.from({ length: wanted }, () => 'up'))
          fleet.progress()
        }
      },
      100,
      [588_134],
    )
  })
})
