import type { Ticket } from '../../base/tasks/task-id.ts'
import type { Row } from '../ledger/structures/columns.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { EndingState } from '../state/queue-state.ts'

/** Larger commits gain little from an early dispatch. */
const MAX_EARLY_TASKS = 16

/**
 * Call this before `nextCommit`. If that commit adds a few plain tasks of one kind, the dispatcher assigns them while the servers
 * write it. Their workers get them only when it is durable. Tasks for the leader's own node need no second commit, because this
 * commit records that they begin.
 */
export function offerEarly(state: EndingState): void {
  const { log, tasks, ready, ports } = state
  const { held } = log.open
  if (held.length === 0 || held.length > MAX_EARLY_TASKS || !log.isOpenNext || state.load.isOnHold) return
  const kind = tasks.kinds[held[0]!]
  if (kind === undefined || !held.every(row => tasks.kinds[row] === kind && isPlain(state, row))) return
  // A limit must count a task from its true start.
  const { isPaused, concurrency, rateLimit, keyConcurrency, keyRateLimit } = kind.queue.settings
  if (isPaused || (concurrency ?? rateLimit ?? keyConcurrency ?? keyRateLimit) !== undefined) return
  const tickets: Ticket[] = []
  const nowMs = ports.now()
  for (const row of held.splice(0)) {
    if (ready.phaseOf(row) !== Phase.unwritten) continue
    ready.place(row, nowMs)
    tickets.push(tasks.tickets[row] as Ticket)
  }
  const begun = ports.foresee?.(kind.id, tickets)
  if (begun !== undefined) log.write(['begun', kind.number, begun])
}

function isPlain({ tasks, ready }: EndingState, row: Row): boolean {
  const isNew = ready.phaseOf(row) === Phase.unwritten && tasks.dueAtMs[row] === 0
  return isNew && (tasks.details[row] ?? tasks.orderKeys[row]) === undefined
}
