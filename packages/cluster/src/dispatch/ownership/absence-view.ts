import { formatEndpoint, type Clock, type Logger, type Timer } from '@conclave/core'
import { nodeIdOf } from '../../base/link/messages.ts'
import {
  absenceAt,
  type PublishedAbsences,
  type UnreachableWorker,
  type WorkerAbsence,
} from '../../base/members/unreachable-workers.ts'
import { isExclusive } from '../../base/tasks/tenure.ts'
import { supposedHolding, type Holdings, type Holding } from './holdings.ts'
import type { Leases } from '../leases/leases.ts'
import type { WorkerLinks } from '../links/worker-links.ts'

/**
 * Changes within this time share one publication, because a thousand workers may go and return one by one.
 * A longer list waits a millisecond per worker, so that its cost per second is constant.
 */
const PUBLISH_MS = 50
/** Limits the published jobs, because the absences of all jobs and workers must fit into one znode. */
const MAX_PUBLISHED_JOBS = 1_000

/** Like `WorkerAbsence`, but its times are relative to now. */
export interface Absence {
  readonly workerId: string
  readonly agoMs: number
  readonly movesInMs: number | undefined
}

export interface AbsenceSources {
  readonly clock: Clock
  readonly logger: Logger
  readonly holdings: Holdings
  readonly links: Pick<WorkerLinks, 'outageOf' | 'unreachable'>
  readonly leases: Pick<Leases, 'holders' | 'endsAtMsOf'>
  readonly publish: (workers: readonly UnreachableWorker[], absences: PublishedAbsences) => void
}

/** What the queues ask about absent workers. */
export type QueueAbsences = Pick<AbsenceView, 'ofTask' | 'ofQueue' | 'ofReservations'>

/** Tells people about absent workers. It decides nothing: `Ownership` and `Leases` do. */
export class AbsenceView {
  readonly #sources: AbsenceSources
  /** A cache of the list. A change clears it, and the next read fills it. */
  #listed: readonly UnreachableWorker[] | undefined = []
  #logged: ReadonlySet<string> = new Set()
  #timer: Timer | undefined
  /** Cached until the present callback ends, because a list asks about each of its tasks. */
  #held: ReadonlyMap<string, readonly Holding[]> | undefined

  constructor(sources: AbsenceSources) {
    this.#sources = sources
  }

  /** A worker has become unreachable or silent, or is back. */
  onChange(): void {
    this.#listed = undefined
    const delayMs = Math.max(PUBLISH_MS, this.#logged.size)
    this.#timer ??= this.#sources.clock.setTimer(delayMs, () => this.#publish())
  }

  ofTask(backlogId: string, ticket: number): Absence | undefined {
    const { holdings } = this.#sources
    // Skip the search while all workers are reachable, because it is slow in a large cluster.
    const holder = this.#unreachable.length === 0 ? undefined : holdings.holderOf(backlogId, ticket)
    return holder && this.#absenceOf(nodeIdOf(holder.workerId), holdings.ofTask(backlogId, [ticket, 1]))
  }

  /** The absent workers that have tasks of this queue, each with the time at which its last such task moves. */
  ofQueue(queue: string): Absence[] {
    if (this.#unreachable.length === 0) return []
    if (this.#held === undefined) queueMicrotask(() => (this.#held = undefined))
    return [...(this.#held ??= this.#findHoldings())].flatMap(([nodeId, all]) => {
      const held = all.filter(each => each.isKnown && each.queue === queue)
      return held.length === 0 ? [] : (this.#absenceOf(nodeId, held) ?? [])
    })
  }

  /** The worker for which the reserved tasks of this queue wait longest. */
  ofReservations(queue: string): Absence | undefined {
    return this.#sources.holdings
      .absenteesOf(queue)
      .flatMap(nodeId => this.#absenceOf(nodeId, [supposedHolding(queue)]) ?? [])
      .sort((a, b) => b.movesInMs! - a.movesInMs!)[0]
  }

  close(): void {
    this.#timer?.cancel()
  }

  get #unreachable(): readonly UnreachableWorker[] {
    return (this.#listed ??= this.#sources.links.unreachable())
  }

  #findHoldings(): ReadonlyMap<string, readonly Holding[]> {
    return new Map(
      this.#unreachable.map(({ workerId }) => [workerId, this.#sources.holdings.ofNode(workerId)]),
    )
  }

  #publish(): void {
    const { clock, publish } = this.#sources
    const held = this.#findHoldings()
    const absences = this.#unreachable.flatMap(worker => {
      const absence = this.#absenceOf(worker.workerId, held.get(worker.workerId)!)
      if (absence === undefined) return []
      const timed = absenceAt(clock.wallMs(), absence)
      if (!this.#logged.has(worker.workerId)) this.#log(worker, timed)
      return timed
    })
    this.#timer = undefined
    this.#logged = new Set(held.keys())
    publish(this.#unreachable, { absences, jobs: this.#ofJobs(held) })
  }

  /** For each job, the worker for which it waits longest. */
  #ofJobs(byNode: ReadonlyMap<string, readonly Holding[]>): PublishedAbsences['jobs'] {
    const longest = new Map<string, Absence>()
    for (const [nodeId, all] of byNode)
      for (const jobId of new Set(all.flatMap(each => each.jobId ?? []))) {
        const held = all.filter(each => each.jobId === jobId)
        const absence = this.#absenceOf(nodeId, held)
        if ((absence?.movesInMs ?? -1) > (longest.get(jobId)?.movesInMs ?? -1)) longest.set(jobId, absence!)
      }
    const nowMs = this.#sources.clock.wallMs()
    return [...longest].slice(0, MAX_PUBLISHED_JOBS).map(([jobId, each]) => [jobId, absenceAt(nowMs, each)])
  }

  #log({ workerId, endpoint, reason }: UnreachableWorker, { sinceMs, movesAtMs }: WorkerAbsence): void {
    const { logger } = this.#sources
    const workMovesAt = movesAtMs === undefined ? undefined : new Date(movesAtMs).toISOString()
    const fields = { workerId, reason, since: new Date(sinceMs).toISOString(), workMovesAt }
    if (endpoint.port === 0) logger.log('warn', 'a worker is absent', fields)
    else logger.log('warn', 'a worker cannot be reached', { ...fields, address: formatEndpoint(endpoint) })
  }

  #absenceOf(nodeId: string, held: readonly Holding[]): Absence | undefined {
    const { clock, links, leases } = this.#sources
    const outage = links.outageOf(nodeId)
    if (outage === undefined) return undefined
    const nowMs = clock.nowMs()
    const sinceMs = leases.holders.heardAtMsOf(nodeId) ?? outage.sinceMs
    const sessionEndsAtMs = sinceMs + outage.sessionTimeoutMs
    let movesAtMs = -Infinity
    for (const { queue, tenure, isKnown } of held) {
      const hasGrace = isKnown && leases.holders.hasGrace(nodeId)
      const leaseEndsAtMs = leases.endsAtMsOf(nodeId, queue) ?? Infinity
      // A task that is not exclusive waits for no lease. It moves once the link has ended and another worker
      // can take it.
      if (!isExclusive(tenure) && (leaseEndsAtMs <= nowMs || leaseEndsAtMs === Infinity)) continue
      const atMs = tenure === 'session' || (hasGrace && tenure !== 'link') ? Infinity : leaseEndsAtMs
      movesAtMs = Math.max(movesAtMs, Math.min(atMs, sessionEndsAtMs))
    }
    return {
      workerId: nodeId,
      agoMs: nowMs - sinceMs,
      movesInMs: movesAtMs === -Infinity ? undefined : Math.max(0, movesAtMs - nowMs),
    }
  }
}
