import { functionNameOf } from '../base/tasks/task.ts'
import type { Entry } from './agenda.ts'
import type { WorkerLoad } from './worker-load.ts'

const FIRST_PAUSE_MS = 5_000

/** Gives a backlog the other name of its task, if only that name has workers. A rollback brings the first name back. */
export function followRename(entry: Entry, workers: readonly WorkerLoad[]): void {
  const { backlog, otherName } = entry
  if (otherName === undefined || workers.some(worker => worker.canRun(backlog.spec))) return
  const renamed = { ...backlog.spec, task: otherName }
  if (!workers.some(worker => worker.canRun(renamed))) return
  entry.otherName = backlog.spec.task
  backlog.spec = renamed
}

/**
 * Returns whether to ask now for the new name of a stalled task, whose function is in another file. The
 * question repeats, because the parent may still run on a node with the old code. Each question costs
 * replays, so the pauses double.
 */
export function asksForName(entry: Entry, workers: readonly WorkerLoad[], nowMs: number): boolean {
  const { spec } = entry.backlog
  const mayBeRenamed =
    entry.stalled !== undefined &&
    workers.some(each => each.canRun({ ...spec, task: functionNameOf(spec.task) }))
  if (!mayBeRenamed) entry.asking = undefined
  const { sinceMs = nowMs, nextAtMs = nowMs } = entry.asking ?? {}
  if (!mayBeRenamed || nowMs < nextAtMs) return false
  entry.asking = { sinceMs, nextAtMs: nowMs + Math.max(FIRST_PAUSE_MS, nowMs - sinceMs) }
  return true
}
