import { type AuditEntry } from '@conclave/core'
import type { TaskId } from '../../base/tasks/task-id.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import { audit } from '../rules/tasks/actions.ts'
import { expireTask, removeTask } from '../rules/tasks/dead-letters.ts'
import { cancelTask } from '../rules/tasks/endings.ts'
import type { QueueState } from '../state/queue-state.ts'
import { hasName, matches, type Query } from './search/task-matching.ts'
import { subjectOf } from './search/task-views.ts'

/** Removes a task with its outcome and its names. A live task is cancelled first, so that nobody waits for it. */
export function eraseTask(state: QueueState, id: TaskId, by: string): void {
  const { ledger, tasks, log } = state
  const live = ledger.findLive(id)
  if (live === NONE) log.beginGroup()
  else cancelTask(state, live, by)
  const row = endedRowOf(state, id)
  const hasOutcome = tasks.details[row]?.state !== 'dead'
  log.inOneGroup(() => {
    if (row !== NONE) removeTask(state, row)
    log.write(['pass', '', hasOutcome ? [id] : []])
  })
}

/** Returns the row of a dead letter, or the row that remembers the names of an ended task, or `NONE`. */
function endedRowOf({ tasks }: QueueState, id: TaskId): Row {
  const row = tasks.rowOf(id)
  const { state, errand } = tasks.details[row] ?? {}
  return state === 'dead' || (state === 'remembered' && errand === undefined) ? row : NONE
}

/** Logs what the `Remover` has decided. None of the tasks may be on a shelf. */
export class Removals {
  readonly #state: QueueState

  constructor(state: QueueState) {
    this.#state = state
  }

  erase(id: TaskId, by: string): void {
    eraseTask(this.#state, id, by)
  }

  /** Frees the own id and the dedup key of a task that has an outcome. */
  freeNames(id: TaskId): void {
    const row = endedRowOf(this.#state, id)
    if (row !== NONE) removeTask(this.#state, row)
  }

  /** Returns ended tasks that still hold their own ids. Their rows know only the id, the name and the end. */
  holdersOfIds(query: Query & { readonly queue: string }, limit: number): TaskId[] {
    const { ledger, tasks } = this.#state
    const ids: TaskId[] = []
    for (const row of ledger.catalogue.queues.get(query.queue)?.ownIds.values() ?? []) {
      if (tasks.details[row]!.state !== 'remembered' || !hasName(query, tasks.kinds[row]!.kind)) continue
      // A row of an earlier release lacks its end.
      if (tasks.details[row]!.endedAtMs === undefined && query.filter.until !== undefined) continue
      if (matches(query.filter, subjectOf(this.#state, row)) && ids.push(tasks.ids[row]!) === limit) break
    }
    return ids
  }

  /** Lets the task's row expire now, if it is still in this state. A dedup key keeps its period. */
  expire(id: TaskId, expected: 'dead' | 'remembered'): void {
    const row = endedRowOf(this.#state, id)
    if (this.#state.tasks.details[row]?.state === expected) expireTask(this.#state, row)
  }

  eraseOutcomes(ids: readonly TaskId[]): void {
    if (ids.length === 0) return
    this.#state.log.beginGroup()
    this.#state.log.write(['pass', '', ids])
  }

  audit(entry: AuditEntry): void {
    audit(this.#state, entry)
  }
}
