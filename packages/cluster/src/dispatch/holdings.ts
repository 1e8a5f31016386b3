import { nodeIdOf } from '../base/link/messages.ts'
import type { Begun } from '../base/znodes/segment.ts'
import { mayHaveTasksOf, type Absences } from './absences.ts'
import type { Agenda } from './agenda.ts'
import type { Backlog, Holder, Item } from './backlog.ts'
import { holdsQueued } from './held-tasks.ts'
import type { WorkerLoad } from './worker-load.ts'
import type { WorkerTable } from './worker-table.ts'

/**
 * The facts that decide how long a task stays with an absent worker. Without a queue, the task belongs to a
 * job.
 */
export interface Tenure {
  readonly queue: string | undefined
  readonly jobId?: string | undefined
  readonly isExclusive: boolean
  readonly outlastsLease: boolean
  /** If `false`, a new leader only supposes that the worker has the task. */
  readonly isKnown: boolean
}

/** Says which worker has which tasks. It only reads the state of the `DispatchMachine`. */
export class Holdings {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #absences: Absences

  constructor(agenda: Agenda, table: WorkerTable, absences: Absences) {
    this.#agenda = agenda
    this.#table = table
    this.#absences = absences
  }

  /** Whether the leader knows the tasks of all workers. */
  get areKnown(): boolean {
    return !this.#table.isFinding && this.#absences.absentees.size === 0
  }

  get workers(): WorkerLoad[] {
    return [...this.#table.workers.values()]
  }

  get backlogs(): Backlog[] {
    return this.#agenda.all().map(({ backlog }) => backlog)
  }

  /** The workers that may have begun queued tasks since their last report. */
  get unreported(): string[] {
    const workers = [...this.#table.workers.values()]
    return workers.flatMap(each =>
      each.linked && each.reportsStarts && holdsQueued(each) ? each.workerId : [],
    )
  }

  holds(workerId: string, backlogId: string, index: number): boolean {
    return this.#table.workers.get(workerId)?.has(backlogId, index) === true
  }

  holderOf(backlogId: string, index: number): Holder | undefined {
    const [worker] = this.#table.holdersOf(backlogId, index)
    return worker && { workerId: worker.workerId, codeVersion: worker.codeVersion }
  }

  /** What a stopping hub must record: each worker's tasks of all queues, and of the jobs in which it has an exclusive task. */
  guardedTasks(): { readonly backlogId: string; readonly begun: Begun }[] {
    return [...this.#table.workers.values()].flatMap(worker =>
      [...worker.inFlight].flatMap(({ spec }) => {
        const backlog = this.#agenda.peek(spec.id)?.backlog
        const begun = worker.begunOf(spec.id)
        if (spec.queue === undefined && !begun.items.some(item => backlog?.isExclusive(item))) return []
        return { backlogId: spec.id, begun: { ...begun, starts: backlog?.startsOf?.(begun.items) } }
      }),
    )
  }

  /** Whether an earlier leader has recorded a task of this queue with one attempt for this node. */
  hasRecordOfOneAttempt(nodeId: string, queue: string): boolean {
    return [...this.#agenda.ofQueue(queue)].some(
      ({ backlog, begunBy }) => backlog.spec.hasOneAttempt && [...begunBy].map(nodeIdOf).includes(nodeId),
    )
  }

  isAbsentee(nodeId: string): boolean {
    return this.#absences.absentees.has(nodeId)
  }

  /** The nodes that may have tasks of this queue from an earlier leader. */
  absenteesOf(queue: string): string[] {
    return [...this.#absences.absentees].flatMap(([nodeId, each]) =>
      mayHaveTasksOf(each, queue) ? nodeId : [],
    )
  }

  /** Returns the tenure of a queued task that a worker has. */
  tenureOf(backlogId: string, ticket: number): Tenure {
    return tenureOf(this.#agenda.peek(backlogId)!.backlog, [ticket, 1])
  }

  /** Returns the tenures of all tasks on each of these nodes. */
  tenuresOf(nodeIds: Iterable<string>): Map<string, Tenure[]> {
    const byNode = new Map<string, Tenure[]>()
    const ofJobs = [undefined, ...this.#absences.reservedJobs].map(jobId => ({
      ...supposedTenure(undefined),
      jobId,
    }))
    for (const nodeId of nodeIds) {
      const absentee = this.#absences.absentees.get(nodeId)
      byNode.set(
        nodeId,
        absentee === undefined ? [] : (absentee.onlyQueues?.map(supposedTenure) ?? [...ofJobs]),
      )
    }
    for (const { nodeId, inFlight } of this.#table.workers.values())
      for (const { spec, attempts } of byNode.has(nodeId) ? inFlight : []) {
        const backlog = this.#agenda.peek(spec.id)?.backlog
        if (backlog !== undefined)
          byNode.get(nodeId)!.push(...attempts.items().map(item => tenureOf(backlog, item)))
      }
    return byNode
  }
}

/** Returns the tenure of a queue's reserved tasks. Without a queue, it applies to the tasks with the shortest lease. */
export function supposedTenure(queue: string | undefined): Tenure {
  return { queue, isExclusive: true, outlastsLease: false, isKnown: false }
}

function tenureOf(backlog: Backlog, item: Item): Tenure {
  const [isExclusive, outlastsLease] = [backlog.isExclusive(item), backlog.outlastsLease(item[0])]
  const { id, queue } = backlog.spec
  return { queue, jobId: queue === undefined ? id : undefined, isExclusive, outlastsLease, isKnown: true }
}
