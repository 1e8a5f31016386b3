import type { TaskId } from '../../base/tasks/task-id.ts'
import { NONE } from '../ledger/structures/columns.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { WaitState } from '../state/queue-state.ts'

/** The tasks that workers have fetched ahead. Only a worker can say whether such a task still waits. */
export class HeldTasks {
  readonly #state: WaitState

  constructor(state: WaitState) {
    this.#state = state
  }

  /** Whether this queue, or else any queue, has held tasks. */
  existIn(queue: string | undefined): boolean {
    for (const [{ kind }, { phases }] of this.#state.ready.tracks)
      if (phases[Phase.held]! > 0 && (queue ?? kind.queue) === kind.queue) return true
    return false
  }

  /** Whether held tasks use up a concurrency that this ready task needs. */
  countAgainst(id: TaskId): boolean {
    const { ledger, tasks, ready } = this.#state
    const row = ledger.findLive(id)
    if (row === NONE || ready.phaseOf(row) !== Phase.ready) return false
    const { name, settings } = tasks.kinds[row]!.queue
    return (settings.concurrency ?? settings.keyConcurrency) !== undefined && this.existIn(name)
  }

  has(id: TaskId): boolean {
    const row = this.#state.ledger.findLive(id)
    return row !== NONE && this.#state.ready.phaseOf(row) === Phase.held
  }

  /** Recalls all held tasks of this task's queue, to keep their order. None starts until the result is called. */
  recall(id: TaskId): () => void {
    const { tasks, ready, effects } = this.#state
    const { queue } = tasks.kinds[tasks.rowOf(id)]!
    effects.dispatch({ type: 'backlogsRestricted', backlogIds: ready.kindsOf(queue).map(kind => kind.id) })
    return ready.turns.suspend(queue)
  }
}
