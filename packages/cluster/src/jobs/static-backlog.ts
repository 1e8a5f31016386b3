import type { Random } from '@conclave/core'
import type { Item, Placement } from '../dispatch/backlog.ts'
import { FIRST_LINKS_MS } from '../dispatch/worker-table.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import { JobBacklog, type LoadedJob } from './job-backlog.ts'
import { TaskState } from './task-states.ts'

const SHARE_LOST: TaskError = {
  name: 'WorkerLostError',
  message: 'the worker of this share of the tasks has gone',
}

/** Returns the backlog for a job's `distribution`. */
export function backlogOf(job: LoadedJob, nowMs: number, random: Random): JobBacklog {
  return new (job.options.distribution === 'static' ? StaticBacklog : JobBacklog)(job, nowMs, random)
}

/** A job that shows what goes wrong without a leader: each worker gets a fixed share, and no task is handed out again. */
class StaticBacklog extends JobBacklog {
  override readonly placement: Placement = {
    isMovable: false,
    place: (_supply, takers) => {
      for (let index = 0; index < this.states.length; index++) takers[index % takers.length]!.take(index)
    },
  }
  /** When all workers have had time to link. */
  readonly #sharesAtMs: number

  constructor(job: LoadedJob, nowMs: number, random: Random) {
    super({ ...job, options: { ...job.options, attempts: 1 } }, nowMs, random)
    this.#sharesAtMs = nowMs + FIRST_LINKS_MS
  }

  /** If an earlier leader has given out the shares, the tasks that no worker has reported are lost. */
  override advance(nowMs: number): number {
    if (this.readyCount(nowMs) > 0 && this.states.count(TaskState.pending) < this.states.length)
      for (let index = this.next(); index !== undefined; index = this.next())
        this.fail([index, 0], '', SHARE_LOST)
    return Math.min(super.advance(nowMs), nowMs < this.#sharesAtMs ? this.#sharesAtMs : Infinity)
  }

  override readyCount(nowMs: number): number {
    return nowMs < this.#sharesAtMs ? 0 : super.readyCount(nowMs)
  }

  override takeBack(item: Item, workerId: string): void {
    this.fail(item, workerId, SHARE_LOST)
  }

  override lose(item: Item, workerId: string): void {
    this.fail(item, workerId, SHARE_LOST)
  }
}
