// Demand is the number of slots that an autoscaler should provide. `conclave scale` and the metrics for KEDA share these rules.

import type { RateLimit } from '../base/tasks/task-options.ts'
import type { BacklogSpec } from './backlog.ts'
import { isLongLimit } from './rate-limiter.ts'
import type { WorkerLoad } from './worker-load.ts'

/** A shortage of slots counts when it has lasted this long. The first slot counts at once. */
export const GROW_AFTER_MS = 2_000
/** A moving average of run times is within 5 % after this many results. */
export const SETTLED_RESULTS = 30

export interface PacedWork {
  /** The tasks that workers have. */
  readonly assigned: number
  /** The tasks that wait only for a slot or the rate limit. */
  readonly due: number
  /** How many of them the rate limit lets start now. */
  readonly allowed: number
  readonly runMs: number
  /** How many results `runMs` is based on. */
  readonly results: number
}

/** The slots that tasks fill on average if they start as fast as the limit allows (Little's law). */
export function slotsAtRate({ max, durationMs }: RateLimit, runMs: number): number {
  return (max * runMs) / durationMs
}

/** The present allowance of a rate limit misleads: it is too low for long tasks, and too high for short tasks. */
export function pacedDemand(
  limit: RateLimit | undefined,
  { assigned, due, allowed, runMs, results }: PacedWork,
): number {
  if (limit === undefined || due <= allowed) return assigned + due
  const { max } = limit
  const sustained = Math.min(assigned + due, slotsAtRate(limit, runMs))
  // Users of a long period expect its allowance at once, and no idle worker for the rest of it.
  if (isLongLimit(limit) || results < SETTLED_RESULTS)
    return Math.max(assigned + allowed, Math.round(sustained))
  // The tasks from earlier periods keep their slots, even if they take longer than the average.
  return Math.max(1, Math.ceil(sustained), assigned - max)
}

/** Whether more workers like this one would help. `canRun` would leave out a worker whose handler blocks the event loop. */
export function isEquippedFor(worker: WorkerLoad, spec: BacklogSpec): boolean {
  return worker.serves(spec.queue) && worker.knows(spec) && worker.hasLabels(spec.needs)
}
