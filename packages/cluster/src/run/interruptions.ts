// What a worker must respect when it interrupts an attempt that has done nothing wrong.

import type { Ending } from '../tasks/outcome.ts'
import { decodeQueuedInput } from '../tasks/queued-input.ts'
import type { Attempt } from './run-events.ts'

/** The end of an interrupted attempt that must not begin again. */
export const INTERRUPTED: Ending = {
  end: 'unrecoverable',
  json: JSON.stringify({
    name: 'WorkerLostError',
    message: 'the worker had to stop the only attempt at this task, which may have had its effect',
  }),
}

export function mayBeginAgain({ spec, input }: Pick<Attempt, 'spec' | 'input'>): boolean {
  if (spec.isAtMostOnce !== true) return true
  return spec.queue !== undefined && decodeQueuedInput(input).extras?.mayBeLost === true
}

/** Whether the attempt must have stopped before the worker's lease ends. */
export function isExclusive({ spec, input }: Attempt): boolean {
  if (spec.queue === undefined) return false
  const { orderKey, debounceKey, isLast } = decodeQueuedInput(input).extras ?? {}
  return (spec.isLimited ?? isLast ?? orderKey ?? debounceKey) !== undefined
}

/** Whether the attempt must have stopped before the worker's session ends. */
export function mustStopInTime({ spec, input }: Attempt): boolean {
  if (spec.queue === undefined) return false
  const { orderKey, debounceKey } = decodeQueuedInput(input).extras ?? {}
  return (spec.isAtMostOnce ?? spec.isLimited ?? orderKey ?? debounceKey) !== undefined
}
