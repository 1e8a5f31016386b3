import { isHub, type Fault } from './faults.ts'
import type { Gap, Journal } from './journal.ts'
import type { Plan } from './plans.ts'

/** How long a key may wait after the loss of a worker, and after the loss of one hub of three. */
const BOUND_MS = { worker: 17_000, hub: 22_000 }
/** Both bounds contain this lease. A queue's own lease or the grace takes its place. */
const LEASE_MS = 15_000
/** The grace is the timeout of a seat, which the hub keeps until it ends the silent tunnel. */
const GRACE_MS = 20_000 + 180_000
/** Without a fault, only a cancellation delays a key. */
const USUAL_MS = 2_500
/** A worker needs this long to link to a hub that has returned, which ends its grace. */
const RETURN_MS = 3_000
/** The answers that a move and a takeover await, one after the other. Each bound grows by their delay. */
const ANSWERS = { move: 5, takeover: 50 }

export interface Outage extends Fault {
  readonly fromMs: number
  /** When it ended. A hub serves again by then. */
  toMs: number
}

/** From the start of an orderly stop to the end of the process. */
export interface Stop {
  readonly fromMs: number
  toMs: number
}

export interface Timeline {
  readonly plan: Plan
  readonly outages: readonly Outage[]
  readonly stops: readonly Stop[]
  /** When each task's add has resolved. */
  readonly addedAtMs: ReadonlyMap<string, number>
  readonly slotWaitMs: number
}

/** Reports each lane that has waited for too long. */
export function checkWaits(journal: Journal, timeline: Timeline): void {
  for (const gap of journal.gaps) {
    const lateMs = gap.next.startMs - deadlineOf(gap, journal, timeline)
    if (lateMs > 0) journal.report('wait', gap.next, `starts ${Math.ceil(lateMs)} ms after its bound`)
  }
}

function deadlineOf({ sinceMs, next }: Gap, journal: Journal, timeline: Timeline): number {
  const { plan, addedAtMs, slotWaitMs } = timeline
  const outages = timeline.outages.filter(({ fromMs }) => fromMs <= next.startMs)
  const hasLostHub = outages.some(({ target }) => isHub(target))
  const boundMs = hasLostHub && plan.hubs === 3 ? BOUND_MS.hub : BOUND_MS.worker
  // Nothing can move while the only hub is away, or while the leader's writes wait.
  const anchors = outages.map(({ target, kind, fromMs, toMs }) =>
    isHub(target) && (plan.hubs === 1 || kind.endsWith('Writes')) ? toMs : fromMs,
  )
  const tenureMs = hasGrace({ sinceMs, next }, journal, { ...timeline, outages })
    ? GRACE_MS
    : (next.task.lane.leaseMs ?? LEASE_MS)
  const readyMs = Math.max(sinceMs, addedAtMs.get(next.task.name) ?? Infinity)
  const slowMs = plan.answerMs * (hasLostHub ? ANSWERS.takeover : ANSWERS.move)
  return (
    Math.max(readyMs + USUAL_MS, Math.max(...anchors) + boundMs - LEASE_MS + tenureMs) + slowMs + slotWaitMs
  )
}

/** Only an at-most-once task has the grace, and a task that a lost worker ran when a single hub stopped in order. */
function hasGrace({ next }: Gap, { runs }: Journal, { plan, outages, stops }: Timeline): boolean {
  const losses = outages.filter(({ target, kind }) => !isHub(target) && !kind.startsWith('break'))
  if (next.task.isAtMostOnce) return losses.length > 0
  if (plan.hubs === 3) return false
  const backMs = Math.max(...outages.filter(({ target }) => isHub(target)).map(({ toMs }) => toMs))
  const lost = losses.filter(({ fromMs }) => fromMs <= backMs + RETURN_MS + plan.answerMs * ANSWERS.takeover)
  return runs.some(
    ({ task, host, startMs, overMs = Infinity }) =>
      task.lane === next.task.lane &&
      lost.some(({ target }) => target === host.name) &&
      stops.some(({ fromMs, toMs }) => startMs <= toMs + 1 && overMs >= fromMs),
  )
}
