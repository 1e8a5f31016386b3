import type { ModuleClaim, ModuleClaims } from '../base/members/module-claims.ts'
import { ambiguityOf, functionNameOf, isTaskNamed } from '../base/tasks/task.ts'
import type { BacklogSpec } from './backlog.ts'
import type { DispatchEvent } from './dispatch-events.ts'
import type { Demand, WorkerLoad } from './worker-load.ts'

/**
 * How long a name stays with a task module that has left, before it passes to a handler. The leader cannot
 * tell a restart from a removal.
 */
export const CLAIM_MS = 600_000
/**
 * The shorter claim, for a name whose handler first appears after the module has left. That handler probably
 * replaces the module.
 */
export const SHORT_CLAIM_MS = 60_000
/** Keeps the stored claims far below the size limit of a znode. */
const MAX_STORED_CLAIMS = 1_000
/** A review of the names visits all workers. Each worker beyond this many adds a millisecond between two reviews. */
const MAX_EAGER_WORKERS = 64

type ModuleFunction = Pick<ModuleClaim, 'task' | 'labels'>

/**
 * Gives task modules precedence over handlers for jobs and durable calls. A handler often has the name of the function
 * to which it passes its heavy work. If handlers of several queues share a name, none gets the task, which waits for a
 * module.
 *
 * Claims bridge the restart of a module's nodes. A job that a module could run stays with modules for good. A name
 * stays with its module for `SHORT_CLAIM_MS`, or for `CLAIM_MS` if a handler has had it at the same time.
 */
export class ModulePrecedence {
  readonly #workers: ReadonlyMap<string, WorkerLoad>
  /** A cache, because a round asks the same question for each worker. */
  readonly #answers = new Map<Demand, boolean>()
  /** By `keyOf`. */
  #names = new Map<string, ModuleClaim>()
  /** All jobs, by id. */
  readonly #jobs = new Map<string, BacklogSpec>()
  /** The `order` of each job that stays with modules. Only jobs have an `order`. */
  readonly #claimedJobs = new Set<bigint | undefined>()
  #isReviewOwed = false
  #nextReviewAtMs = -Infinity

  constructor(workers: ReadonlyMap<string, WorkerLoad>) {
    this.#workers = workers
  }

  get claims(): ModuleClaims {
    const newest = new Map<string, bigint>()
    for (const job of this.#jobs.values())
      if (this.#claimedJobs.has(job.order) && job.order! > (newest.get(demandOf(job)) ?? -1n))
        newest.set(demandOf(job), job.order!)
    return {
      names: [...this.#names.values()]
        .sort((a, b) => Number(b.isShared) - Number(a.isShared))
        .slice(0, MAX_STORED_CLAIMS),
      jobs: Array.from(newest, ([demand, order]) => [demand, String(order)] as const).slice(
        0,
        MAX_STORED_CLAIMS,
      ),
    }
  }

  /** When the next claim ends, or the next review is due. */
  get wakeAtMs(): number {
    let atMs = this.#isReviewOwed ? this.#nextReviewAtMs : Infinity
    for (const claim of this.#names.values()) atMs = Math.min(atMs, endOf(claim))
    return atMs
  }

  applies(demand: Demand): boolean {
    const answer = this.#answers.get(demand) ?? this.#decide(demand)
    this.#answers.set(demand, answer)
    return answer
  }

  /** Clears the cache. Call this when the workers may have changed. */
  forget(): void {
    if (this.#answers.size > 0) this.#answers.clear()
  }

  forgetJob(backlogId: string): void {
    this.#claimedJobs.delete(this.#jobs.get(backlogId)?.order)
    this.#jobs.delete(backlogId)
  }

  /** Call this once the event has changed the workers. Returns whether the claims must be stored. */
  follow<Write>(event: DispatchEvent<Write>, nowMs: number): boolean {
    switch (event.type) {
      case 'claimsLoaded': {
        const { names, jobs } = event.claims
        const newest = new Map(jobs)
        this.#names = new Map(names.map(claim => [keyOf(claim), claim]))
        for (const job of this.#jobs.values())
          if (job.order! <= BigInt(newest.get(demandOf(job)) ?? -1)) this.#claimedJobs.add(job.order)
        return this.#reviewNames(nowMs)
      }
      case 'backlogAdded': {
        const { spec } = event.backlog
        if (spec.order === undefined) return false
        this.#jobs.set(spec.id, spec)
        return this.#claimJobs([spec], this.#present())
      }
      case 'workerLinked': {
        const linked = [event, ...(event.pools ?? [])].map(({ workerId }) => this.#workers.get(workerId)!)
        this.#isReviewOwed ||= this.#names.size > 0 || functionsOf(linked).size > 0
        const hasNewJobs = this.#claimJobs(this.#jobs.values(), linked)
        return (nowMs >= this.wakeAtMs && this.#reviewNames(nowMs)) || hasNewJobs
      }
      case 'workerLeaving':
      case 'workerAbsent':
      case 'workerLapsed':
      case 'workerGone':
        this.#isReviewOwed ||= this.#names.size > 0
        break
      default:
    }
    return nowMs >= this.wakeAtMs && this.#reviewNames(nowMs)
  }

  /** Returns whether any claim is new. */
  #claimJobs(jobs: Iterable<BacklogSpec>, workers: readonly WorkerLoad[]): boolean {
    const { size } = this.#claimedJobs
    const modules = workers.filter(({ hasHandlers }) => !hasHandlers)
    for (const job of jobs)
      if (modules.some(worker => worker.hasFirstClaim(job))) this.#claimedJobs.add(job.order)
    return this.#claimedJobs.size > size
  }

  /** Returns whether the claims on names have changed. */
  #reviewNames(nowMs: number): boolean {
    this.#isReviewOwed = false
    this.#nextReviewAtMs = nowMs + this.#workers.size - MAX_EAGER_WORKERS
    const before = this.#names
    const present = this.#present()
    const handlers = present.filter(({ hasHandlers }) => hasHandlers)
    const hasNamesake = ({ task: full }: ModuleFunction): boolean =>
      [full, functionNameOf(full)].some(task => handlers.some(each => each.namesOf({ task }).length > 0))
    const names = new Map<string, ModuleClaim>()
    for (const [key, claim] of before)
      if (nowMs < endOf(claim))
        names.set(key, { ...claim, leftAtMs: Math.min(claim.leftAtMs ?? nowMs, nowMs) })
    for (const [key, claim] of functionsOf(present))
      names.set(key, { ...claim, isShared: before.get(key)?.isShared === true || hasNamesake(claim) })
    this.#names = names
    return JSON.stringify([...names.values()]) !== JSON.stringify([...before.values()])
  }

  #decide(demand: Demand): boolean {
    const present = this.#present()
    if (this.#isClaimed(demand) || present.some(worker => worker.hasFirstClaim(demand))) return true
    // Paused workers count, so that a pause does not decide what a name means.
    const names = present
      .filter(worker => worker.helps(demand.queue) && worker.hasLabels(demand.needs))
      .map(worker => worker.namesOf(demand))
      .filter(({ length }) => length > 0)
    return ambiguityOf(demand.task, names) !== undefined
  }

  #isClaimed({ task, needs, order }: Demand): boolean {
    if (this.#claimedJobs.has(order)) return true
    return [...this.#names.values()].some(
      claim =>
        (claim.leftAtMs !== undefined || this.#isReviewOwed) &&
        isTaskNamed(claim.task, task) &&
        needs.every(label => claim.labels.includes(label)),
    )
  }

  #present(): WorkerLoad[] {
    return [...this.#workers.values()].filter(worker => !worker.node.isAbsent)
  }
}

function demandOf({ task, needs }: Demand): string {
  return keyOf({ task, labels: needs })
}

function endOf({ leftAtMs = Infinity, isShared }: ModuleClaim): number {
  return leftAtMs + (isShared ? CLAIM_MS : SHORT_CLAIM_MS)
}

function keyOf({ task, labels }: ModuleFunction): string {
  return `${task}\n${labels.join()}`
}

/** Returns the functions of all task modules, by `keyOf`. */
function functionsOf(workers: readonly WorkerLoad[]): Map<string, ModuleFunction> {
  const functions = new Map<string, ModuleFunction>()
  for (const { hasHandlers, tasks, withheldTasks, labels } of workers)
    for (const task of hasHandlers ? [] : [...tasks, ...withheldTasks])
      functions.set(keyOf({ task, labels }), { task, labels })
  return functions
}
