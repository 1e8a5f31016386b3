import type { WorkerNode } from '../../dispatch/ownership/worker-node.ts'
import type { WorkerPayload } from '../../base/members/worker-payload.ts'
import type { TaskKind } from '../../base/tasks/step-request.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import { handlerNameOf } from '../../base/tasks/task-names.ts'
import { isTaskNamed } from '../../base/tasks/task.ts'
import { isExclusive } from '../../base/tasks/tenure.ts'
import type { KindEntry, QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { FIRST_ROW, NONE, type Row } from '../ledger/structures/columns.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { WaitState } from '../state/queue-state.ts'

/** A slot has a running task, and perhaps a result that the earlier leader has not recorded. */
const TASKS_PER_SLOT = 2

/** The slots of the absent workers that can run a kind. */
interface Slots {
  readonly all: number
  readonly unsuspected: number
}

/**
 * Holds back the tasks that absent workers may have from an earlier leader. Recording each assignment instead would cost each
 * task a commit. Every inherited exclusive task waits, and so does every queue with a limit. Other tasks may run twice at once, so
 * only the first few of them wait, and none that could expire meanwhile.
 */
export class Reservations {
  readonly #state: WaitState
  /** The function that lets each reserved queue go on. */
  readonly #resumes = new Map<QueueEntry, () => void>()
  #isFirst = true

  constructor(state: WaitState) {
    this.#state = state
  }

  /** The first call names all absentees. Later calls only free tasks. */
  update(absentees: readonly WorkerNode[]): void {
    const { tasks, ready, running, ports } = this.#state
    const isFirst = this.#isFirst && absentees.length > 0
    this.#isFirst = false
    running.areWorkersFound = true
    if (!isFirst && ready.reserved.size + this.#resumes.size + running.absentKinds.size === 0) return
    const slots = new Map([...ready.tracks.keys()].map(kind => [kind, slotsOf(absentees, kind.kind)]))
    running.absentKinds = new Set([...slots].flatMap(([kind, { all }]) => (all > 0 ? kind : [])))
    const before = [...ready.reserved]
      .map(ticket => tasks.rowOfTicket(ticket))
      .filter(row => row !== NONE && ready.phaseOf(row) === Phase.behind)
    const candidates = isFirst ? this.#inheritedRows() : before
    ready.reserved.clear()
    this.#reserve(candidates, slots)
    for (const row of before.toReversed()) {
      if (ready.isReserved(row)) continue
      ready.place(row, ports.now())
      ready.putBack(row)
    }
    this.#reserveQueues(isFirst)
    ports.onChange()
  }

  #inheritedRows(): Row[] {
    const { tasks, running } = this.#state
    const rows: Row[] = []
    for (let row = FIRST_ROW; row < tasks.kinds.length; row++) {
      const kind = tasks.kinds[row]
      if (kind !== undefined && running.absentKinds.has(kind) && running.mayBeUnrecorded(row)) rows.push(row)
    }
    return rows.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  }

  #reserve(rows: readonly Row[], slots: ReadonlyMap<KindEntry, Slots>): void {
    const { tasks, ready, running, ports } = this.#state
    const counts = new Map<unknown, number>()
    const count = (group: unknown): number => counts.set(group, (counts.get(group) ?? 0) + 1).get(group)!
    for (const row of rows) {
      const { all, unsuspected } = slots.get(tasks.kinds[row]!)!
      const tenure = running.tenureOf(row)
      const mayBeTaken = isExclusive(tenure)
        ? all > 0
        : count(this.#groupOf(row)) <= TASKS_PER_SLOT * unsuspected
      if (!mayBeTaken || tenure === 'deadline') continue
      ready.reserved.add(tasks.tickets[row] as Ticket)
      ready.withdraw(row)
      ready.place(row, ports.now())
    }
  }

  /** A queue without inherited tasks waits too, because a worker may still run a task that was cancelled. */
  #reserveQueues(isFirst: boolean): void {
    const { ready, running } = this.#state
    const served = new Set([...running.absentKinds].map(({ queue }) => queue))
    for (const queue of isFirst ? served : []) {
      if ((queue.settings.concurrency ?? queue.settings.keyConcurrency) === undefined) continue
      this.#resumes.set(queue, ready.turns.suspend(queue))
      ready.reservedQueues.add(queue)
    }
    for (const [queue, resume] of this.#resumes) {
      if (served.has(queue)) continue
      this.#resumes.delete(queue)
      ready.reservedQueues.delete(queue)
      resume()
    }
  }

  /** The tasks of one group have begun in the order of their places. */
  #groupOf(row: Row): unknown {
    const { tasks } = this.#state
    const [kind, details, hasWaited] = [tasks.kinds[row]!, tasks.details[row], tasks.dueAtMs[row]! > 0]
    // A flow that has resumed may have begun at any time.
    if (details?.journal !== undefined) return row
    if (details === undefined && !hasWaited) return kind
    return [kind.number, tasks.optionsOf(row).priority, hasWaited, details?.key].join()
  }
}

function slotsOf(absentees: readonly WorkerNode[], kind: TaskKind): Slots {
  const sum = (list: readonly WorkerNode[]): number =>
    list.reduce((slots, { payload }) => slots + slotsFor(payload!, kind), 0)
  const serving = absentees.filter(absentee => absentee.mayHideTasks(kind.queue))
  return { all: sum(serving), unsuspected: sum(serving.filter(({ isSuspected }) => !isSuspected)) }
}

function slotsFor({ slots, tasks, queues }: WorkerPayload, { queue, task }: TaskKind): number {
  const hasModule = tasks.some(full => isTaskNamed(full, task))
  if (queues === undefined) return hasModule ? slots : 0
  const hasTask = (handlers: readonly string[] | undefined): boolean =>
    handlers === undefined ? hasModule : handlerNameOf({ queue, handlers }, { queue, task }) !== undefined
  return queues
    .filter(pool => pool.queue === queue && hasTask(pool.handlers))
    .reduce((sum, pool) => sum + pool.slots, 0)
}
