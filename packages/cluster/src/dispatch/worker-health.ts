/** A worker can be sick when this many different tasks of a backlog have failed there, one after another. */
const MIN_FAILED_TASKS = 5
/** The first cooldown of a sick worker. It doubles after each probe that fails. */
const FIRST_REST_MS = 1_000
const MAX_REST_MS = 60_000

interface Attempts {
  succeeded: number
  failed: number
}

/** Failures on one worker without a success in between. */
interface Streak {
  readonly backlogId: string
  readonly tasks: Set<number>
  failed: number
  /** All attempts of the backlog before this streak. */
  readonly before: Attempts
  /** 0: the worker is not sick. */
  restMs: number
  restUntilMs: number
}

/**
 * Finds workers on which every task of a backlog fails, while most succeed elsewhere: their disk may be full, or a library may be
 * missing. Such a worker rests, and then gets a single task as a probe. A success makes it healthy.
 */
export class WorkerHealth {
  readonly #backlogs = new Map<string, Attempts>()
  readonly #streaks = new Map<string, Streak>()

  succeeded(workerId: string, backlogId: string): void {
    this.#attemptsOf(backlogId).succeeded++
    this.#streaks.delete(workerId)
  }

  failed(workerId: string, backlogId: string, index: number, nowMs: number): void {
    const all = this.#attemptsOf(backlogId)
    let streak = this.#streaks.get(workerId)
    if (streak === undefined || (streak.restMs === 0 && streak.backlogId !== backlogId)) {
      streak = { backlogId, tasks: new Set(), failed: 0, before: { ...all }, restMs: 0, restUntilMs: 0 }
      this.#streaks.set(workerId, streak)
    }
    all.failed++
    if (streak.restMs > 0) {
      // Tasks that were in flight when the cooldown began do not count as probes.
      if (nowMs < streak.restUntilMs) return
      streak.restMs = Math.min(2 * streak.restMs, MAX_REST_MS)
    } else {
      streak.failed++
      if (streak.tasks.size < MIN_FAILED_TASKS) streak.tasks.add(index)
      if (!isSick(streak, all)) return
      streak.restMs = FIRST_REST_MS
    }
    streak.restUntilMs = nowMs + streak.restMs
  }

  isSick(workerId: string): boolean {
    return this.#streaks.size > 0 && (this.#streaks.get(workerId)?.restMs ?? 0) > 0
  }

  isResting(workerId: string, nowMs: number): boolean {
    return nowMs < (this.#streaks.get(workerId)?.restUntilMs ?? 0)
  }

  forgetWorker(workerId: string): void {
    this.#streaks.delete(workerId)
  }

  forgetBacklog(backlogId: string): void {
    this.#backlogs.delete(backlogId)
  }

  #attemptsOf(backlogId: string): Attempts {
    const attempts = this.#backlogs.get(backlogId) ?? { succeeded: 0, failed: 0 }
    this.#backlogs.set(backlogId, attempts)
    return attempts
  }
}

/** A worker is sick only if most tasks succeed elsewhere. Otherwise their inputs cause the failures. */
function isSick({ tasks, failed, before }: Streak, all: Attempts): boolean {
  const succeededElsewhere = all.succeeded - before.succeeded
  const failedElsewhere = all.failed - before.failed - failed
  return (
    tasks.size >= MIN_FAILED_TASKS &&
    succeededElsewhere >= MIN_FAILED_TASKS &&
    succeededElsewhere > 2 * failedElsewhere
  )
}
