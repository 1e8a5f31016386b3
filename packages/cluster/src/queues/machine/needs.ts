import type { Need, Wait } from '../../dispatch/waits/waits.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import type { QueueState } from '../state/queue-state.ts'

const OUTSIDE: Need = { type: 'outside' }

/** Yields what must happen next so that a task can end: it must run, or its children must, or the task before it. */
export function* needsOf(state: QueueState, shelving: Shelving, id: TaskId): Generator<Need> {
  const { ledger, ready, tasks, pins } = state
  const hasShelves = ledger.shelves.size > 0
  if (hasShelves) pins.add(id)
  fetch(state, shelving, ledger.shelves.withId(id))
  const rows = new Set([ledger.findLive(id)])
  for (const row of rows) {
    if (hasShelves && row !== NONE) {
      pins.add(tasks.ids[row]!)
      ready.passShelves(row)
    }
    const phase = row === NONE ? Phase.none : ready.phaseOf(row)
    if (phase === Phase.roomless) state.flows.urge(row)
    if (phase === Phase.behind && ready.order.blockerOf(row) === row) {
      fetch(state, shelving, ready.shelfWaits.firstOfOrder(row))
      yield OUTSIDE
    } else if (phase === Phase.behind) rows.add(ready.order.blockerOf(row))
    else if (phase === Phase.ready || phase === Phase.suspect) yield needOfReady(state, row)
    else if (phase === Phase.held || phase === Phase.running)
      yield { type: 'running', backlogId: tasks.kinds[row]!.id, index: tasks.tickets[row]! }
    else if (phase !== Phase.parked) yield OUTSIDE
    else
      for (const { childId, jobId, end } of tasks.details[row]!.journal!.entries) {
        if (end !== undefined) continue
        if (jobId !== undefined) yield { type: 'backlog', backlogId: jobId }
        else if (childId === undefined) yield OUTSIDE
        else rows.add(ledger.findLive(childId))
      }
  }
}

/** Requests the shelf of an awaited task. If waiting attempts hold all slots, nothing else would request it. */
function fetch({ ready, ports }: QueueState, shelving: Shelving, shelf: Shelf | undefined): void {
  if (shelf?.summary.state !== 'waiting' || shelving.problemOf(shelf) !== undefined) return
  if (shelving.isAsked(shelf)) return
  // The dispatcher then asks again.
  shelving.bring(shelf, () => ready.turns.changed.add(ready.tracks.get(shelf.kind)!.kindQueue))
  ports.onChange()
}

function needOfReady({ ready, tasks, ports }: QueueState, row: Row): Need {
  const kind = tasks.kinds[row]!
  const { name, settings } = kind.queue
  const { kindQueue } = ready.tracks.get(kind)!
  const key = ready.keyOf(row)
  const isOfQueue = ({ spec }: Wait): boolean => spec.queue === name
  if (ready.turns.roomOf(kindQueue, ports.now()) === 0) {
    const count = settings.concurrency ?? Infinity
    return { type: 'limit', name: `the concurrency of the queue '${name}'`, count, isHeldBy: isOfQueue }
  }
  if (ready.turns.canStart(kindQueue, key, ports.now()))
    return { type: 'ready', backlogId: kind.id, index: tasks.tickets[row]! }
  return {
    type: 'limit',
    name: `the keyConcurrency of the queue '${name}'`,
    count: settings.keyConcurrency ?? Infinity,
    isHeldBy: wait => isOfQueue(wait) && ready.keyOf(tasks.rowOfTicket(wait.index as Ticket)) === key,
  }
}
