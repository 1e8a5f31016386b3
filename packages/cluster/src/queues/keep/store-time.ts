import type { Clock } from '@conclave/core'
import type { TermObjects } from '../../objects/term-objects.ts'
import { StoreUnavailableError } from '../model/errors.ts'

/** Shorter than a producer waits for an answer, so that the producer learns the reason. */
export const STORE_TIME_MS = 8_000

/** Limits the wait of a question for the store. Throws `StoreUnavailableError`. The work goes on. */
export function withinStoreTime<T>(
  work: Promise<T>,
  objects: Pick<TermObjects, 'trouble'>,
  clock: Clock,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(STORE_TIME_MS, () =>
      reject(new StoreUnavailableError(objects.trouble ?? `a read has taken more than ${STORE_TIME_MS} ms`)),
    )
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
