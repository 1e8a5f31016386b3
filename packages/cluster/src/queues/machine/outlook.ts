import type { BacklogSpec } from '../../dispatch/backlog.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import type { Row } from '../ledger/structures/columns.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import { openJobs } from '../rules/journals/child-jobs.ts'
import type { KindBacklog } from './kind-backlog.ts'
import type { QueueState } from '../state/queue-state.ts'

/** What the queues will do if nobody adds or sends anything. */
export interface QueueOutlook {
  /** Whether anything goes on without time passing. */
  readonly isBusy: boolean
  /** Names one task or job that runs or can start. */
  readonly activity: string | undefined
  /** Why no node can run some tasks that are ready. */
  readonly stall: string | undefined
  /** The time until a task can go on. The expiry of a dead letter or of a dedup key does not count. */
  readonly dueInMs: number
}

/** The tasks that wait for their batches to fill, which takes only time. */
export interface BatchWaits {
  readonly count: number
  /** Whether queued tasks take all slots that this backlog could use. */
  isCrowdedOut(spec: BacklogSpec): boolean
}

export function outlookOf(
  state: QueueState,
  shelving: Shelving,
  backlogs: ReadonlyMap<KindEntry, KindBacklog>,
  stalls: ReadonlyMap<string, string | undefined>,
  waits: BatchWaits | undefined,
): QueueOutlook {
  const { ready, log, ports } = state
  const { tracks, timers, turns } = ready
  const nowMs = ports.now()
  let activity: string | undefined
  let stall: string | undefined
  let isLimited = false
  const assignedOf = (phases: Int32Array): number => phases[Phase.held]! + phases[Phase.running]!
  const heldCount = waits?.count ?? 0
  // Prefetched tasks count as work until the leader recalls them, because they may have finished.
  const isWorking = [...tracks.values()].reduce((sum, { phases }) => sum + assignedOf(phases), 0) > heldCount
  for (const [entry, { phases }] of tracks) {
    const backlog = backlogs.get(entry)!
    const isReady = backlog.readyCount() > 0
    const canStart = isReady && !(heldCount > 0 && waits!.isCrowdedOut(backlog.spec))
    const reason = isReady ? stalls.get(entry.id) : undefined
    if ((isWorking && assignedOf(phases) > 0) || (canStart && reason === undefined))
      activity ??= `the task '${entry.kind.task}' in the queue '${entry.kind.queue}'`
    stall ??= reason
    isLimited ||= !entry.queue.settings.isPaused && phases[Phase.ready]! + phases[Phase.suspect]! > 0
  }
  for (const { jobId, name } of openJobs(state)) {
    const reason = stalls.get(jobId!)
    if (reason === undefined) activity ??= `the job ${jobId} of the map '${name}'`
    stall ??= reason
  }
  if (shelving.isBusy) activity ??= 'the move of tasks to or from the store'
  const isDue = Math.min(timers.nextAtMs, turns.nextAtMs) <= nowMs
  const isBusy = activity !== undefined || log.last !== undefined || isDue
  const goesOn = (row: Row): boolean => {
    const shelf = state.ledger.shelves.at(row)
    if (shelf === undefined) return ready.phaseOf(row) < Phase.dead
    const { state: shelved, deadlineAtMs } = shelf.summary
    return (shelved === 'delayed' || deadlineAtMs !== undefined) && shelving.problemOf(shelf) === undefined
  }
  const dueAtMs = timers.nextAtMsOf(goesOn)
  return {
    isBusy,
    activity,
    stall,
    dueInMs: Math.min(dueAtMs, isLimited ? turns.nextAtMs : Infinity) - nowMs,
  }
}
