import { splitCauses } from '../../../tasks/failure-causes.ts'
import type { Postponement } from '../../../tasks/retry-later.ts'
import type { Row } from '../../ledger/columns.ts'
import { WHOLE_QUEUE } from '../../ledger/catalogue.ts'
import type { WaitState } from '../../state/queue-state.ts'
import { requeue, shorten } from './endings.ts'
import { dropForNextAttempt } from '../journals/repeats.ts'

/** Handles a `RetryLaterError`. The attempt does not count, and the task's key or queue may wait too. */
export function postponeTask(
  state: WaitState,
  row: Row,
  { delayMs, scope }: Postponement,
  { json, workerId }: { readonly json: string; readonly workerId: string },
): void {
  const { tasks, ports, ready } = state
  const { queue } = tasks.kinds[row]!
  const { attempts = 0, doubts, key } = tasks.details[row] ?? {}
  const { error, causes } = splitCauses(json)
  const dueAtMs = Math.ceil(ports.now() + delayMs)
  // The tasks of an order key wait behind this task anyway.
  const hold = { task: undefined, key, queue: WHOLE_QUEUE }[scope]
  const dropped = dropForNextAttempt(state, row, causes)
  requeue(state, row, { attempts, dueAtMs, doubts, dropped, hold }, { error: shorten(error), workerId })
  if (hold === undefined) return
  ready.turns.onHold(queue)
  state.effects.dispatch({ type: 'backlogsRestricted', backlogIds: ready.kindsOf(queue).map(({ id }) => id) })
}
