import { LENT_DEPTH } from '../../base/link/messages.ts'
import type { Agenda } from '../agenda.ts'
import { isSuitable } from '../assignment/suitability.ts'
import { Batches } from '../assignment/batches.ts'
import type { Assignment } from '../dispatch-events.ts'
import type { Need, NeedsOf, Wait } from './waits.ts'
import type { WorkerLoad } from '../worker-load.ts'

/**
 * For this long, a lent slot serves only the tasks that the attempts on its own worker wait for. After that,
 * it also serves the waits on other workers.
 */
const PATIENCE_MS = 1_000

/**
 * Hands out the slots of attempts that wait for other tasks. Only awaited tasks get them, because the next tasks in the
 * usual order would often wait too. Only the `usable` workers get tasks.
 */
export function lendSlots(
  agenda: Agenda,
  workers: { readonly all: readonly WorkerLoad[]; readonly usable: readonly WorkerLoad[] },
  needsOf: NeedsOf,
  nowMs: number,
): Assignment[] {
  const batches = new Batches(nowMs)
  for (const worker of workers.usable) {
    if (!worker.isLending || worker.isSick || roomOf(worker, LENT_DEPTH) <= 0) continue
    const lend = (needs: Iterable<Need>, depth: number): void => {
      for (const need of needs) startNeeded({ agenda, batches, worker }, need, roomOf(worker, depth), nowMs)
    }
    const serve = (waits: readonly Wait[], depth: number): void => {
      for (const wait of waits) if (roomOf(worker, depth) > 0) lend(needsOf(wait), depth)
    }
    const { waits } = worker
    const newest = waits.at(-1)!
    serve(waits, 0)
    // Serve the newest wait beyond the lent slots. This is depth first, so nested waits need one thread per level.
    serve([newest], LENT_DEPTH)
    if (nowMs - newest.sinceMs < PATIENCE_MS) continue
    // Serve all other waits, but only up to half of the depth, because the started tasks may wait too.
    serve(
      [...waits.toReversed(), ...workers.all.flatMap(other => (other === worker ? [] : other.waits))],
      LENT_DEPTH / 2,
    )
    if (
      !waits.some(({ targets }) =>
        targets.some(({ jobId, task, queue }) => (jobId ?? task ?? queue) === undefined),
      )
    )
      continue
    const ids = agenda.ready.map(({ backlog }) => backlog.spec.id)
    const isWaiting = (id: string): number => Number(waits.some(({ spec }) => spec.id === id))
    ids.sort((a, b) => isWaiting(a) - isWaiting(b))
    lend(
      ids.map(backlogId => ({ type: 'backlog', backlogId })),
      LENT_DEPTH / 2,
    )
  }
  return batches.toAssignments().map(assignment => ({ ...assignment, isLent: true }))
}

/**
 * How many more awaited tasks the worker can start. Each slot is lent once. Beyond that, one more task starts
 * whenever all others wait, up to `depth` times.
 */
function roomOf({ slots, inFlightCount, waitCount }: WorkerLoad, depth: number): number {
  const active = inFlightCount - waitCount
  if (inFlightCount < 2 * slots) return Math.min(slots - active, 2 * slots - inFlightCount)
  return active === 0 && inFlightCount < 2 * slots + depth ? 1 : 0
}

function startNeeded(
  {
    agenda,
    batches,
    worker,
  }: { readonly agenda: Agenda; readonly batches: Batches; readonly worker: WorkerLoad },
  need: Need,
  room: number,
  nowMs: number,
): void {
  if (room <= 0 || (need.type !== 'backlog' && need.type !== 'ready')) return
  const entry = agenda.peek(need.backlogId)
  if (entry === undefined || !entry.backlog.placement.isMovable || !isSuitable(worker, entry, nowMs)) return
  const { backlog } = entry
  for (let left = room; left > 0 && backlog.readyCount(nowMs) > 0; left--) {
    agenda.touch(need.backlogId)
    const index = need.type === 'ready' ? need.index : (backlog.suspect?.index ?? backlog.next())
    if (index === undefined || backlog.isAssigned(index)) return
    batches.start(entry, worker, index)
  }
}
