// What a worker must respect when it interrupts an attempt that has done nothing wrong.

import type { Ending } from '../base/tasks/outcome.ts'
import { decodeQueuedInput } from '../base/tasks/queued-input.ts'
import type { Attempt } from './run-events.ts'

/** The end of an interrupted attempt that must not begin again. */
export const INTERRUPTED: Ending = {
  end: 'unrecoverable',
  json: JSON.stringify({
    name: 'WorkerLostError',
    message: 'the worker had to stop the only attempt at this task, which may have had its effect',
  }),
}

/** A thread's word that an aborted attempt has only waited for its batch. The leader gets `RETURNED`. */
export const UNSTARTED: Ending = { end: 'returned', json: '"unstarted"' }

export function mayBeginAgain({ spec, input }: Pick<Attempt, 'spec' | 'input'>): boolean {
  if (spec.isAtMostOnce !== true) return true
  return spec.queue !== undefined && decodeQueuedInput(input).extras?.mayBeLost === true
}
