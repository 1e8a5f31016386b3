import { splitCauses } from '../../../tasks/failure-causes.ts'
import type { Postponement } from '../../../tasks/retry-later.ts'
import type { Row } from '../../ledger/columns.ts'
import { WHOLE_QUEUE } from '../../ledger/catalogue.ts'
import { shorten } from './endings.ts'
import type { QueueState } from '../../state/queue-state.ts'
import { dropForNextAttempt } from '../journals/repeats.ts'

/** Records an attempt that has thrown `RetryLaterError`. The task keeps the attempt, and its key or its queue may wait with it. */
export function postponeTask(
  state: QueueState,
  row: Row,
  { delayMs, scope }: Postponement,
  { json, workerId }: { readonly json: string; readonly workerId: string },
): void {
  const { tasks, log, ports, ready } = state
  const { queue } = tasks.kinds[row]!
  const { attempts = 0, doubts, key } = tasks.details[row] ?? {}
  const { error, causes } = splitCauses(json)
  const dueAtMs = Math.ceil(ports.now() + delayMs)
  // The tasks of an order key wait behind this task anyway.
  const hold = { task: undefined, key, queue: WHOLE_QUEUE }[scope]
  const dropped = dropForNextAttempt(state, row, causes)
  state.release(row, workerId)
  log.write(['retry', tasks.ids[row]!, { attempts, dueAtMs, doubts, dropped, hold }], shorten(error))
  state.hold(row)
  log.open.needsZxid = true
  if (hold === undefined) return
  ready.turns.onHold(queue)
  const backlogIds = [...ready.tracks.keys()].flatMap(kind => (kind.queue === queue ? kind.id : []))
  state.effects.push({ type: 'dispatch', event: { type: 'backlogsRestricted', backlogIds } })
}
