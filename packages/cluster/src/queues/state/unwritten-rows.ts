import { grown, type Row } from '../ledger/structures/columns.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { Phase, type ReadyTasks } from '../ready/ready-tasks.ts'
import type { CommitLog, PendingCommit } from './commit-log.ts'

/** Knows which tasks have changes that are not durable yet. No worker may see a change that a crash could undo. */
export class UnwrittenRows {
  readonly #log: CommitLog
  readonly #ready: ReadyTasks
  readonly #tasks: TaskTable
  /** For each row, the serial of the commit with its last change. */
  #serials: Float64Array = new Float64Array(0)

  constructor(log: CommitLog, ready: ReadyTasks, tasks: TaskTable) {
    this.#log = log
    this.#ready = ready
    this.#tasks = tasks
  }

  /** Takes the task out of its phase until the open commit is durable. */
  hold(row: Row): void {
    this.#ready.hold(row)
    this.mark(row)
    this.#log.open.held.push(row)
  }

  /** The open commit changes the task, which keeps its phase. */
  mark(row: Row): void {
    if (row >= this.#serials.length) this.#serials = grown(this.#serials, this.#tasks.capacity)
    this.#serials[row] = this.#log.open.serial
  }

  has(row: Row): boolean {
    return !this.#log.isDurable(this.#serials[row] ?? 0)
  }

  /** Lets the tasks of this commit go on, unless a later commit changes them again. */
  onCommitted({ held, serial }: PendingCommit, nowMs: number): void {
    for (const row of held)
      if (this.#serials[row] === serial && this.#ready.phaseOf(row) === Phase.unwritten)
        this.#ready.place(row, nowMs)
  }
}
