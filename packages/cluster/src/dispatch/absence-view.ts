// Tells people about absent workers. It only reads: `Absences` and `Leases` make the decisions.

import type { Clock } from '@conclave/core'
import { nodeIdOf } from '../link/messages.ts'
import type { DispatchMachine } from './dispatch-machine.ts'
import type { Leases } from './leases.ts'
import type { WorkerLinks } from './worker-links.ts'

/** Like `WorkerAbsence`, without a clock. */
export interface Absence {
  readonly workerId: string
  readonly agoMs: number
  readonly movesInMs: number | undefined
}

/** What decides how long a task stays with an absent worker. Without a queue, the task belongs to a job. */
export interface Tenure {
  readonly queue: string | undefined
  readonly isExclusive: boolean
  readonly outlastsLease: boolean
  /** Whether the log names the worker. Otherwise, a new leader only supposes that the worker has the task. */
  readonly isKnown: boolean
}

/** What the queues ask about absent workers. */
export interface QueueAbsences extends Pick<AbsenceView, 'ofTask' | 'ofReservations'> {
  /** Whether any worker is absent. */
  exist(): boolean
  /** The absent workers that have tasks of this queue. */
  ofQueue(queue: string): readonly Absence[]
}

export interface AbsenceSources {
  readonly clock: Clock
  readonly machine: Pick<DispatchMachine<never>, 'tenuresOf' | 'tenureOfTask' | 'hidersOf'>
  readonly links: Pick<WorkerLinks, 'outageOf'>
  readonly leases: Pick<Leases, 'holders' | 'endsAtMsOf'>
}

export class AbsenceView {
  readonly #sources: AbsenceSources

  constructor(sources: AbsenceSources) {
    this.#sources = sources
  }

  /** It names the time at which the node's last task moves. */
  ofNode(nodeId: string): Absence | undefined {
    return this.#absenceOf(nodeId, () => this.#sources.machine.tenuresOf(nodeId))
  }

  ofTask(backlogId: string, index: number): Absence | undefined {
    const found = this.#sources.machine.tenureOfTask(backlogId, index)
    return found && this.#absenceOf(found.workerId, () => [found.tenure])
  }

  /** It names the time at which the node's last task of this queue moves. Absent if the node has no such task. */
  inQueue(nodeId: string, queue: string): Absence | undefined {
    const tenures = this.#sources.machine
      .tenuresOf(nodeId)
      .filter(each => each.isKnown && each.queue === queue)
    return tenures.length === 0 ? undefined : this.#absenceOf(nodeId, () => tenures)
  }

  /** The worker for which the reserved tasks of this queue wait longest. */
  ofReservations(queue: string): Absence | undefined {
    const tenure: Tenure = { queue, isExclusive: true, outlastsLease: false, isKnown: false }
    return this.#sources.machine
      .hidersOf(queue)
      .flatMap(nodeId => this.#absenceOf(nodeId, () => [tenure]) ?? [])
      .sort((a, b) => b.movesInMs! - a.movesInMs!)[0]
  }

  #absenceOf(workerId: string, tenuresOf: () => readonly Tenure[]): Absence | undefined {
    const { clock, links, leases } = this.#sources
    const nodeId = nodeIdOf(workerId)
    const outage = links.outageOf(nodeId)
    if (outage === undefined) return undefined
    const nowMs = clock.nowMs()
    const sinceMs = leases.holders.heardAtMsOf(nodeId) ?? outage.sinceMs
    const sessionEndsAtMs = sinceMs + outage.sessionTimeoutMs
    let movesAtMs = -Infinity
    for (const { queue, isExclusive, outlastsLease, isKnown } of tenuresOf()) {
      const hasGrace = isKnown && queue !== undefined && leases.holders.hasGrace(nodeId)
      const leaseEndsAtMs = leases.endsAtMsOf(nodeId, queue) ?? Infinity
      // Other tasks move as soon as the link has ended and a worker can take them.
      if (!isExclusive && (leaseEndsAtMs <= nowMs || leaseEndsAtMs === Infinity)) continue
      const atMs = outlastsLease || (hasGrace && isExclusive) ? Infinity : leaseEndsAtMs
      movesAtMs = Math.max(movesAtMs, Math.min(atMs, sessionEndsAtMs))
    }
    return {
      workerId,
      agoMs: nowMs - sinceMs,
      movesInMs: movesAtMs === -Infinity ? undefined : Math.max(0, movesAtMs - nowMs),
    }
  }
}
