import { messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { seeds } from '../../../../test/support/seeds.ts'

/** Calls `run` with the random numbers of each seed. An error names its seed. */
export function forEachSeed(run: (random: () => number) => void, count = 100, kept: number[] = []): void {
  for (const seed of seeds(count, kept)) {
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
