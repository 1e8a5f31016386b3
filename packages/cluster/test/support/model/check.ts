import fc from 'fast-check'
import { seeds } from '../../../../../test/support/seeds.ts'
import { HISTORIES } from './histories.ts'
import { MODES, play, type Mode } from './play.ts'
import { MANY_SLOTS } from './slots.ts'

/** Each kind of history in each mode, on workers with one slot and with many. A hub changes nothing for these workers, and a batch needs many. */
export const CASES = Object.keys(HISTORIES).flatMap(kind =>
  MODES.flatMap(mode =>
    (mode === 'hub' || mode === 'batches' ? [MANY_SLOTS] : [1, MANY_SLOTS]).map(
      slots => [kind, mode, slots] as const,
    ),
  ),
)

/**
 * All modes get the same histories. Only a run with `CONCLAVE_SHRINK=1` shrinks a failing history. That takes minutes,
 * and the test's timeout would hide the disagreement.
 */
export async function checkModel(
  [kind, mode, slots]: readonly [string, Mode, number],
  seed: number,
  count: number,
): Promise<void> {
  await fc.assert(
    fc.asyncProperty(HISTORIES[kind]!, history => play(history, mode, slots)),
    {
      seed,
      numRuns: seeds(count).length,
      unbiased: true,
      endOnFailure: process.env.CONCLAVE_SHRINK === undefined,
    },
  )
}
