import { nodeIdOf } from '../../base/link/messages.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import { isExclusive, type Tenure } from '../../base/tasks/tenure.ts'
import type { Ownership } from './ownership.ts'
import type { Agenda } from '../agenda.ts'
import type { Backlog, Holder, Item } from '../backlog.ts'
import { holdsQueued } from './held-tasks.ts'
import type { WorkerLoad } from '../worker-load.ts'
import type { WorkerTable } from '../worker-table.ts'

/** A task on a node. Without a queue, the task belongs to a job. */
export interface Holding {
  readonly queue: string | undefined
  readonly jobId?: string | undefined
  readonly tenure: Tenure
  /** If `false`, a new leader only supposes that the node has the task. */
  readonly isKnown: boolean
}

/** An attempt whose task has ended without its worker, for example by a cancellation. */
export interface AbortedAttempt {
  readonly queue: string
  /** An earlier leader has aborted the attempt, so it has no `holder`. */
  readonly isInherited?: true
  /** What that leader has recorded of the holder. Data up to 0.9.0 lack it. */
  readonly kept?: { readonly nodeId: string; readonly tenure: Tenure } | undefined
  /** Absent if a worker may have the attempt from an earlier leader. */
  readonly holder?: {
    readonly workerId: string
    readonly backlogId: string
    readonly index: number
    readonly tenure: Tenure
  }
}

/** What a stopping hub writes down for the next leader. */
export interface StopRecord {
  readonly lists: readonly { readonly backlogId: string; readonly begun: Begun }[]
  /** The nodes that may get a grace period: they have tasks in the `lists`, and no unrecorded tasks. */
  readonly nodeIds: readonly string[]
  /** Whether the `lists` cover all workers. */
  readonly isComplete: boolean
}

/** Says which worker has which tasks. It only reads the state of the `DispatchMachine`. */
export class Holdings {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #ownership: Ownership

  constructor(agenda: Agenda, table: WorkerTable, ownership: Ownership) {
    this.#agenda = agenda
    this.#table = table
    this.#ownership = ownership
  }

  /** Whether the leader has yet to read the registry. */
  get isFinding(): boolean {
    return this.#table.isFinding || this.#table.foundAtMs === Infinity
  }

  /** Whether a stopping hub should wait: a worker is closing, or may yet finish an exclusive task. */
  get expectsReports(): boolean {
    return this.workers.some(
      worker =>
        worker.isResponsive &&
        (worker.isLeaving || worker.backlogIds.some(id => this.#hasExclusive(worker, id))),
    )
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
    return workers.flatMap(each => (each.linked && holdsQueued(each) ? each.workerId : []))
  }

  holds(workerId: string, backlogId: string, index: number): boolean {
    return this.#table.workers.get(workerId)?.has(backlogId, index) === true
  }

  holderOf(backlogId: string, index: number): Holder | undefined {
    const [worker] = this.#table.holders.of(backlogId, index)
    return worker && { workerId: worker.workerId, codeVersion: worker.codeVersion }
  }

  /** What a stopping hub must record: each worker's tasks of all queues, and of the jobs in which it has an exclusive task. */
  guardedTasks(): StopRecord['lists'] {
    return [...this.#table.workers.values()].flatMap(worker =>
      [...worker.inFlight].flatMap(({ spec }) => {
        const backlog = this.#agenda.peek(spec.id)?.backlog
        const begun = worker.begunOf(spec.id)
        if (spec.queue === undefined && !this.#hasExclusive(worker, spec.id)) return []
        return { backlogId: spec.id, begun: { ...begun, starts: backlog?.startsOf?.(begun.items) } }
      }),
    )
  }

  /**
   * On a slow link, the news of an abort waits behind large inputs. So a worker that `owesAnswer` may still run a
   * task that has ended, which no list names.
   */
  stopRecord(hasOpenAborts: boolean, owesAnswer: (workerId: string) => boolean): StopRecord {
    const { absentees } = this.#ownership
    const lists = this.guardedTasks()
    const nodeIds = lists.flatMap(({ begun: { workerId } }) => {
      const { node } = this.#table.workers.get(workerId)!
      const mayRunEnded = owesAnswer(workerId) && (hasOpenAborts || absentees.has(node))
      return node.hasLink && !mayRunEnded ? node.id : []
    })
    const isComplete = !this.isFinding && absentees.size === 0 && !hasOpenAborts
    return { lists, nodeIds: [...new Set(nodeIds)], isComplete }
  }

  /** Whether the node has no task besides those of its `workers`. */
  knowsTasksOf(nodeId: string): boolean {
    const node = this.#table.nodes.get(nodeId)
    if (node?.isInherited !== true) return !this.isFinding
    return node.state === 'lapsed' && !this.#ownership.absentees.has(node)
  }

  /** The nodes that may have got this attempt. */
  nodesOf({ holder, kept, queue }: AbortedAttempt): string[] {
    if (kept !== undefined) return [kept.nodeId]
    if (holder !== undefined) return [nodeIdOf(holder.workerId)]
    return [...this.#table.nodes].flatMap(([id, node]) =>
      node.isInherited && node.hasServed(queue) ? id : [],
    )
  }

  /** Whether the end of the node's lease has stopped this attempt. */
  hasLapsed(nodeId: string, { queue, holder, kept, isInherited }: AbortedAttempt): boolean {
    const node = this.#table.nodes.get(nodeId)
    if (node === undefined) return false
    const tenure = (holder ?? kept)?.tenure
    if (tenure !== undefined) return node.hasForfeited(tenure, queue)
    // Only recorded tasks outlast a lease. They have a holder, unless an earlier leader has aborted them.
    if (isInherited !== true) return node.hasLapsed(queue)
    const hadOneAttempt = [...this.#agenda.ofQueue(queue)].some(
      ({ backlog, begunBy }) => backlog.spec.hasOneAttempt && [...begunBy].map(nodeIdOf).includes(nodeId),
    )
    return node.hasForfeited(hadOneAttempt ? 'session' : 'lease', queue)
  }

  /** The nodes that may have unrecorded tasks of this queue. */
  absenteesOf(queue: string): string[] {
    return [...this.#ownership.absentees].flatMap(node => (node.mayHideTasks(queue) ? node.id : []))
  }

  ofTask(backlogId: string, item: Item): Holding[] {
    const backlog = this.#agenda.peek(backlogId)?.backlog
    if (backlog === undefined) return []
    const { id, queue } = backlog.spec
    return [
      { queue, jobId: queue === undefined ? id : undefined, tenure: backlog.tenureOf(item), isKnown: true },
    ]
  }

  ofNode(nodeId: string): Holding[] {
    const node = this.#table.nodes.get(nodeId)
    const known = this.#table
      .neighboursOf(nodeId)
      .flatMap(({ inFlight }) => [...inFlight])
      .flatMap(({ spec, attempts }) => attempts.items().flatMap(item => this.ofTask(spec.id, item)))
    if (node === undefined || !this.#ownership.absentees.has(node)) return known
    const supposed =
      node.lapse?.except.map(queue => supposedHolding(queue)) ??
      [undefined, ...this.#ownership.reservedJobs].map(jobId => supposedHolding(undefined, jobId))
    return [...supposed, ...known]
  }

  #hasExclusive(worker: WorkerLoad, backlogId: string): boolean {
    const backlog = this.#agenda.peek(backlogId)?.backlog
    return (
      backlog !== undefined &&
      worker.begunOf(backlogId).items.some(item => isExclusive(backlog.tenureOf(item)))
    )
  }
}

/** Stands for the reserved tasks of a queue. Without a queue, it stands for the tasks with the shortest lease. */
export function supposedHolding(queue: string | undefined, jobId?: string): Holding {
  return { queue, jobId, tenure: 'lease', isKnown: false }
}
