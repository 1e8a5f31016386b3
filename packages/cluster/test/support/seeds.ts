import { messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'

/** `npm run test:faults` sets other seeds. */
const FIRST_SEED = Number(process.env['CONCLAVE_SEED'] ?? 0)

/** Calls `run` with the random numbers of each seed. An error names its seed. */
export function forEachSeed(run: (random: () => number) => void, count = 100): void {
  const seeds = Number(process.env['CONCLAVE_SEEDS'] ?? count)
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seeds; seed++) {
    const random = seededRandom(seed)
    try {
      run(() => random.float())
    } catch (cause) {
      throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause })
    }
  }
}

/** Returns a whole number. Both limits are inclusive. */
export function between(random: () => number, min: number, max: number): number {
  return min + Math.floor(random() * (max - min + 1))
}

export function choose<T>(random: () => number, from: readonly T[]): T {
  return from[between(random, 0, from.length - 1)]!
}
