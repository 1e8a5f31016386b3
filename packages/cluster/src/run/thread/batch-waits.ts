import { realClock } from '@conclave/core'
import { currentBatch, type BatchScope } from './current-attempt.ts'

/** A batch that waits this long for other tasks gives up its turn, because they may be in the next batch. */
const YIELD_AFTER_MS = 1_000

/** Returns the function that ends the wait. */
export function beginBatchWait({ yieldTurn }: BatchScope): () => void {
  const timer = realClock.setTimer(YIELD_AFTER_MS, yieldTurn)
  return () => timer.cancel()
}

/** Only a batch of calls holds a turn that another call may need. */
export function awaitCall<T>(answer: Promise<T>): Promise<T> {
  const scope = currentBatch()
  return scope?.batch[0]?.spec.lane === 'call' ? answer.finally(beginBatchWait(scope)) : answer
}
