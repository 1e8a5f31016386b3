import type { Entry } from '../agenda.ts'
import type { Rank } from '../backlog.ts'
import type { Batches } from './batches.ts'
import { MIN_QUEUE_SHARE_MS, shareOf } from './even-placement.ts'
import type { WorkerLoad } from '../worker-load.ts'

/** What a merge needs of its round. */
export interface MergeRound {
  readonly nowMs: number
  readonly batches: Batches
  /** The workers that may get the next task of the backlog, the best first. */
  workersFor(entry: Entry): WorkerLoad[]
  roomOf(entry: Entry, worker: WorkerLoad): number
  /** The next task of the backlog has found no room on these workers. */
  onFull(entry: Entry, workers: readonly WorkerLoad[]): void
}

interface Member {
  readonly entry: Entry
  /**
   * The last known rank of its next task. The real rank may be worse, if the task's key has had a turn in
   * another backlog.
   */
  rank: Rank
  /** For each of its workers, how many tasks that worker may have in all. */
  limits: Map<WorkerLoad, number> | undefined
}

/**
 * Hands out the tasks of sibling backlogs in their common order, during one round. A task that finds no room holds up later
 * tasks only on the workers that could run it. So a name without a worker blocks nothing.
 */
export class Merge {
  readonly #round: MergeRound
  /** The best comes last. */
  readonly #members: Member[] = []
  /** The backlogs whose next task has found no room. */
  readonly #stuck: Entry[] = []
  /** The worker of the last task, and how many more it gets in a row. */
  #worker: WorkerLoad | undefined
  #left = 0
  #readyCount = 0

  constructor(round: MergeRound, entries: readonly Entry[]) {
    this.#round = round
    for (const entry of entries) {
      const rank = entry.backlog.sibling!.nextRank()
      if (rank !== undefined) this.#members.push({ entry, rank, limits: undefined })
      this.#readyCount += entry.backlog.readyCount(round.nowMs)
    }
    this.#members.sort((a, b) => compareRanks(b.rank, a.rank))
  }

  /** Returns the backlog whose task this worker would get next. */
  firstFor(worker: WorkerLoad): Entry | undefined {
    const canRun = ({ backlog }: Entry): boolean => worker.canRun(backlog.spec)
    return this.#stuck.find(canRun) ?? this.#members.findLast(({ entry }) => canRun(entry))?.entry
  }

  /** Goes on until `isOutranked` says that another backlog precedes this priority. Returns whether that has happened. */
  run(isOutranked: (priority: number) => boolean): boolean {
    const { batches, nowMs } = this.#round
    this.#forgetLimits()
    for (let member; (member = this.#first()) !== undefined;) {
      if (isOutranked(member.rank.priority)) return true
      const { entry, rank } = member
      if (entry.backlog.readyCount(nowMs) === 0) return false
      const worker = this.#workerFor(member)
      if (worker === undefined) {
        this.#round.onFull(entry, [...member.limits!.keys()])
        this.#stuck.push(this.#members.pop()!.entry)
        this.#forgetLimits()
        continue
      }
      // Look again if the next task has changed. The backlog may have set the ranked task aside.
      if (entry.backlog.next() !== rank.index) continue
      batches.start(entry, worker, rank.index)
      this.#left--
    }
    return false
  }

  /** Returns the member with the next task, and updates its rank. */
  #first(): Member | undefined {
    const members = this.#members
    for (let member; (member = members.pop()) !== undefined;) {
      const rank = member.entry.backlog.sibling!.nextRank()
      if (rank === undefined) continue
      member.rank = rank
      let at = members.length
      for (; at > 0 && compareRanks(members[at - 1]!.rank, rank) < 0; at--) members[at] = members[at - 1]!
      members[at] = member
      if (at === members.length - 1) return member
    }
    return undefined
  }

  #workerFor(member: Member): WorkerLoad | undefined {
    const limits = (member.limits ??= this.#limitsOf(member.entry))
    const last = this.#worker
    if (this.#left > 0 && takes(last!, member)) return last
    const takers = [...limits.keys()].filter(worker => takes(worker, member))
    if (takers.length === 0) return undefined
    // The first task goes to the worker that the round prefers. Later tasks go to the least used worker.
    if (last !== undefined) takers.sort((a, b) => a.usage - b.usage)
    this.#left = shareOf(this.#readyCount, limits.size, MIN_QUEUE_SHARE_MS, member.entry.backlog.averageRunMs)
    return (this.#worker = takers[0])
  }

  #limitsOf(entry: Entry): Map<WorkerLoad, number> {
    const limits = new Map<WorkerLoad, number>()
    for (const worker of this.#round.workersFor(entry))
      if (!this.#stuck.some(each => waitsFor(each, worker)))
        limits.set(worker, worker.inFlightCount + this.#round.roomOf(entry, worker))
    return limits
  }

  #forgetLimits(): void {
    for (const member of this.#members) member.limits = undefined
  }
}

function takes(worker: WorkerLoad, { entry, limits }: Member): boolean {
  return worker.inFlightCount < (limits!.get(worker) ?? 0) && !entry.backlog.sibling!.awaitsStored(worker)
}

/**
 * Whether the backlog's next task may wait for this worker. The node of a leader that only leads gets no task
 * that other workers can run.
 */
function waitsFor({ backlog, unableSinceMs }: Entry, worker: WorkerLoad): boolean {
  return worker.canRun(backlog.spec) && (!worker.isReserve || unableSinceMs !== undefined)
}

/** Negative if `a` comes first. */
function compareRanks(a: Rank, b: Rank): number {
  return b.priority - a.priority || a.turn - b.turn || a.position - b.position || (a.arrival - b.arrival) | 0
}
