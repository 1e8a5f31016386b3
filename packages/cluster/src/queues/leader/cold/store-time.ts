import type { Clock } from '@conclave/core'
import type { TermObjects } from '../../../storage/store/term-objects.ts'
import { UNREADABLE } from '../../../base/znodes/damage.ts'
import { StoreUnavailableError } from '../../model/errors.ts'

/** Shorter than a producer waits for an answer, so that the producer learns the reason. */
export const STORE_TIME_MS = 8_000

export type StoreView = Pick<TermObjects, 'trouble' | 'unreadable' | 'describe'>

/** Returns an error if all these copies of an object are unreadable. */
export function unreadableError(
  objects: StoreView,
  copies: readonly string[],
): StoreUnavailableError | undefined {
  const [first] = copies
  if (first === undefined || !copies.every(name => objects.unreadable.has(name))) return undefined
  return new StoreUnavailableError(
    `${objects.describe(first)} ${UNREADABLE}: ${objects.unreadable.get(first)}`,
  )
}

/**
 * Limits the wait of a question for the store. Throws `StoreUnavailableError`, at once if the `copies` that
 * the work reads are unreadable. The work goes on.
 */
export function withinStoreTime<T>(
  work: Promise<T>,
  objects: StoreView,
  clock: Clock,
  copies: readonly string[] = [],
): Promise<T> {
  return new Promise((resolve, reject) => {
    const onLate = (): void => {
      const reason = objects.trouble ?? `a read has taken more than ${STORE_TIME_MS} ms`
      reject(unreadableError(objects, copies) ?? new StoreUnavailableError(reason))
    }
    const timer = clock.setTimer(unreadableError(objects, copies) === undefined ? STORE_TIME_MS : 0, onLate)
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
