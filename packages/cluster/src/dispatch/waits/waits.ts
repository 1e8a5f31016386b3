import type { WaitTarget } from '../../base/tasks/task-wait.ts'
import type { Agenda } from '../agenda.ts'
import type { BacklogSpec } from '../backlog.ts'

/** A running attempt that waits for other tasks of the cluster. */
export interface Wait {
  readonly spec: BacklogSpec
  readonly index: number
  readonly targets: readonly WaitTarget[]
  /** When its targets last changed. */
  readonly sinceMs: number
}

/** A wait that can never end. */
export interface Deadlock {
  readonly workerId: string
  readonly backlogId: string
  readonly index: number
  readonly reason: string
}

/** What must happen before a wait can end. */
export type Need =
  /** All tasks of the backlog must end. */
  | { readonly type: 'backlog'; readonly backlogId: string }
  /** One task must end. `ready`: it may start now. `running`: a worker has it. */
  | { readonly type: 'ready' | 'running'; readonly backlogId: string; readonly index: number }
  /** A task can start only when fewer than `count` attempts hold a limit. */
  | {
      readonly type: 'limit'
      readonly name: string
      readonly count: number
      isHeldBy(wait: Wait): boolean
    }
  /** Something that no task decides, such as a time. */
  | { readonly type: 'outside' }

/**
 * Yields what a queued task needs. It computes each need only when asked, because the caller starts tasks
 * between two needs.
 */
export type NeedsOfTask = (task: number) => Iterable<Need>

export type NeedsOf = (wait: Wait) => Iterable<Need>

export function needsResolver(agenda: Agenda, needsOfTask: NeedsOfTask): NeedsOf {
  return function* ({ spec, index, targets }): Generator<Need> {
    for (const { jobId, task, queue } of targets) {
      if (jobId !== undefined) yield { type: 'backlog', backlogId: jobId }
      else if (task !== undefined) yield* needsOfTask(task)
      else if (queue === undefined) yield { type: 'outside' }
      // An attempt that waits for its own queue waits for itself, because the queue cannot become empty while it runs.
      else if (queue === spec.queue) yield { type: 'running', backlogId: spec.id, index }
      else {
        for (const { backlog } of agenda.ready)
          if (backlog.spec.queue === queue) yield { type: 'backlog', backlogId: backlog.spec.id }
        yield { type: 'outside' }
      }
    }
  }
}
