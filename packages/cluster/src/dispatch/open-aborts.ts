import { deferred } from '@conclave/core'
import { nodeIdOf } from '../base/link/messages.ts'
import type { Lapse } from './dispatch-events.ts'
import type { InheritedWorkers } from './inherited-workers.ts'

/** An attempt whose task has ended without its worker, for example by a cancellation. */
export interface AbortedAttempt {
  readonly queue: string
  /** An earlier leader has aborted the attempt, so no record says any more which worker had it. */
  readonly isInherited?: true
  /** Absent if a worker may have the attempt from an earlier leader. */
  readonly holder?: {
    readonly workerId: string
    readonly backlogId: string
    readonly index: number
    /** See `Backlog.outlastsLease`. */
    readonly outlastsLease: boolean
  }
}

/**
 * `lapsed`: the worker has lost the attempt, which has had time to stop. `told`: the attempt's signal has
 * just aborted.
 */
export type AbortProof = 'lapsed' | 'told'

export interface OpenAbortsPorts {
  readonly inherited: Pick<InheritedWorkers, 'found' | 'missingOf'>
  /** Whether an earlier leader has recorded tasks of this node and queue that may outlast the lease. */
  readonly mayOutlastLease: (nodeId: string, queue: string) => boolean
  readonly isGone: (nodeId: string) => boolean
  /** Identifies the node's present link. Each new link gets a new object. */
  readonly linkOf: (nodeId: string) => object | undefined
  /** Tells the node of the abort. Resolves when it has answered, or when its link or its pool has ended. */
  readonly ask: (nodeId: string, holder: AbortedAttempt['holder']) => Promise<unknown>
}

/** An aborted attempt keeps its key and its share of the limits until its worker has heard of the abort, or has lost it. */
export class OpenAborts {
  readonly #ports: OpenAbortsPorts
  readonly #lapses = new Map<string, Lapse>()
  /**
   * One shared wait per queue for the attempts without a known holder. A bulk action may cancel the first
   * task of each of a million keys.
   */
  readonly #withoutHolder = new Map<string, Promise<AbortProof>>()
  #changed = deferred<void>()
  #count = 0

  constructor(ports: OpenAbortsPorts) {
    this.#ports = ports
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** Call this when the end of the task is durable. */
  stopped(attempt: AbortedAttempt): Promise<AbortProof> {
    if (attempt.holder !== undefined) return this.#await(attempt)
    const name = `${attempt.isInherited === true} ${attempt.queue}`
    if (!this.#withoutHolder.has(name)) this.#withoutHolder.set(name, this.#await(attempt))
    return this.#withoutHolder.get(name)!
  }

  /** The node has linked, has gone, or has lost its lease. */
  onChange(nodeId: string, lapse?: Lapse): void {
    if (lapse === undefined) this.#lapses.delete(nodeId)
    else this.#lapses.set(nodeId, lapse)
    this.#changed.resolve()
    this.#changed = deferred()
  }

  async #await(attempt: AbortedAttempt): Promise<AbortProof> {
    const { inherited } = this.#ports
    const { holder, queue } = attempt
    this.#count++
    // Wait until the leader has read the registry. Before that, a living worker would count as gone.
    await inherited.found
    const nodeIds = holder === undefined ? inherited.missingOf(queue) : [nodeIdOf(holder.workerId)]
    let last: AbortProof = 'told'
    await Promise.all(nodeIds.map(async nodeId => (last = await this.#stoppedOn(nodeId, attempt))))
    this.#count--
    return last
  }

  async #stoppedOn(nodeId: string, attempt: AbortedAttempt): Promise<AbortProof> {
    const { isGone, linkOf, ask } = this.#ports
    while (!isGone(nodeId)) {
      if (this.#hasLapsed(nodeId, attempt)) return 'lapsed'
      const link = linkOf(nodeId)
      await (link === undefined ? this.#changed.promise : ask(nodeId, attempt.holder))
      if (link !== undefined && linkOf(nodeId) === link) break
    }
    return 'told'
  }

  #hasLapsed(nodeId: string, { queue, holder, isInherited }: AbortedAttempt): boolean {
    const lapse = this.#lapses.get(nodeId)
    if (lapse === undefined || lapse.except.includes(queue)) return false
    if (holder !== undefined) return !lapse.hasGrace && !holder.outlastsLease
    // Without a known holder, the lapse ends the attempt: only recorded tasks outlast a lease, and they have a holder.
    // The exception is an attempt that an earlier leader aborted, whose record is gone.
    return isInherited !== true || !(lapse.hasGrace || this.#ports.mayOutlastLease(nodeId, queue))
  }
}
