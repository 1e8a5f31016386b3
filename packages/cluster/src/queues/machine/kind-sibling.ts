import type { Rank, Runner, Sibling } from '../../dispatch/backlog.ts'
import { NONE } from '../ledger/structures/columns.ts'
import { effectivePriority, type KindQueue } from '../ready/turns.ts'
import type { QueueState } from '../state/queue-state.ts'

/** Tells the dispatcher where the next task of a kind stands among the other kinds of its queue. */
export class KindSibling implements Sibling {
  readonly #state: QueueState
  readonly #kindQueue: KindQueue

  constructor(state: QueueState, kindQueue: KindQueue) {
    this.#state = state
    this.#kindQueue = kindQueue
  }

  get hasStored(): boolean {
    return this.#kindQueue.kind.queue.shelvedBytes > 0
  }

  nextRank(): Rank | undefined {
    const { ready, tasks, ports } = this.#state
    const keyQueue = ready.turns.firstKeyQueue(this.#kindQueue, ports.now())
    if (keyQueue === undefined) return undefined
    const { head, priority, turn } = keyQueue
    const { positions } = ready.turns
    return {
      index: tasks.tickets[head]!,
      priority: effectivePriority(this.#kindQueue, priority),
      turn,
      position: positions.of(head),
      arrival: positions.arrivalOf(head),
    }
  }

  /**
   * A task waits only for stored tasks that will outrank it. Any other wait would never end: it holds up the returned
   * tasks, which then leave the ledger again.
   */
  awaitsStored(runner: Runner): boolean {
    const { ready, tasks, load, pins, ports } = this.#state
    // A full ledger has room for a shelf only after some of its own tasks have run.
    if (!this.hasStored || load.fill >= 1) return false
    const row = ready.turns.next(this.#kindQueue, ports.now())
    // A flow that has begun cannot leave the ledger. So the flow and its children must not wait for millions of new flows.
    if (row === NONE || (tasks.details[row]?.parentId ?? tasks.details[row]?.journal) !== undefined)
      return false
    // Under limits per key, a debounced task has a key queue of its own, and no shelf has such tasks.
    if (ready.keyOf(row) !== tasks.details[row]?.key) return false
    // `runNow` gives a task a position before its place.
    const place = Math.min(tasks.placeOf(row), ready.turns.positions.of(row))
    for (const { kind } of this.#kindQueue.gate.kindQueues) {
      const shelf = kind === this.#kindQueue.kind ? undefined : ready.shelfWaits.precedingOf(kind, row, place)
      if (shelf === undefined || !runner.canRun({ ...kind.kind, needs: kind.kind.needs ?? [] })) continue
      // The task must not leave meanwhile, or the waits of several kinds could go round in a circle.
      pins.add(tasks.ids[row]!)
      ready.shelfWaits.blocking.add(shelf)
      return true
    }
    return false
  }
}
