import { splitCauses } from '../../../base/tasks/failure-causes.ts'
import type { Postponement } from '../../../base/tasks/retry-later.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import { WHOLE_QUEUE, type EndedHolds, type QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import type { WaitState } from '../../state/queue-state.ts'
import { requeue, shorten } from './endings.ts'
import { dropForNextAttempt } from '../journals/repeats.ts'

function keyOf({ tasks }: WaitState, row: Row): string | undefined {
  return tasks.details[row]?.key ?? tasks.orderKeys[row]?.text
}

/** Lets the tasks go on that a `RetryLaterError` of another task has held back. */
export function endHolds({ log, ready }: WaitState, queue: QueueEntry, ended: EndedHolds): void {
  log.write(['settings', queue.name, queue.stored, ended])
  ready.turns.endHolds(queue, ended.key)
}

/** A postponed task must run now, so the hold that it has asked for ends. Call this before its time changes. */
export function endOwnHold(state: WaitState, row: Row): void {
  const { queue } = state.tasks.kinds[row]!
  for (const key of [WHOLE_QUEUE, keyOf(state, row)])
    if (key !== undefined && queue.holds.get(key) === state.tasks.dueAtMs[row])
      endHolds(state, queue, { key })
}

/** Handles a `RetryLaterError`. The attempt does not count, and the task's key or queue may wait too. */
export function postponeTask(
  state: WaitState,
  row: Row,
  { delayMs, scope }: Postponement,
  { json, workerId }: { readonly json: string; readonly workerId: string },
): void {
  const { tasks, ports, ready } = state
  const { queue } = tasks.kinds[row]!
  const { attempts = 0, doubts } = tasks.details[row] ?? {}
  const { error, causes } = splitCauses(json)
  const dueAtMs = Math.ceil(ports.now() + delayMs)
  const hold = { task: undefined, key: keyOf(state, row), queue: WHOLE_QUEUE }[scope]
  const dropped = dropForNextAttempt(state, row, causes)
  requeue(state, row, { attempts, dueAtMs, doubts, dropped, hold }, { error: shorten(error), workerId })
  if (hold === undefined) return
  ready.turns.onHold(queue)
  state.effects.dispatch({ type: 'backlogsRestricted', backlogIds: ready.kindsOf(queue).map(({ id }) => id) })
}
