import { deferred } from '@conclave/core'
import { nodeIdOf } from '../link/messages.ts'
import type { Lapse } from './dispatch-events.ts'

/** An attempt whose task has ended without its worker, for example by a cancellation. */
export interface AbortedAttempt {
  readonly queue: string
  /** Absent if a worker may have the attempt from an earlier leader. */
  readonly holder?: {
    readonly workerId: string
    readonly backlogId: string
    readonly index: number
    /** See `Backlog.outlastsLease`. */
    readonly outlastsLease: boolean
  }
}

export interface OpenAbortsPorts {
  /** Resolves to the nodes that may run tasks of this queue, and have not linked in this term. */
  readonly missingNodes: (queue: string) => Promise<readonly string[]>
  /** Whether an earlier leader has recorded tasks of this node that may outlast its lease. */
  readonly mayOutlastLease: (nodeId: string) => boolean
  readonly isGone: (nodeId: string) => boolean
  /** Another object for each link. */
  readonly linkOf: (nodeId: string) => object | undefined
  /** Tells the node of the abort. Resolves when it has answered, or when its link or its pool has ended. */
  readonly ask: (nodeId: string, holder: AbortedAttempt['holder']) => Promise<unknown>
}

/** An aborted attempt keeps its key and its share of the limits until its worker has heard of the abort, or has lost it. */
export class OpenAborts {
  readonly #ports: OpenAbortsPorts
  readonly #lapses = new Map<string, Lapse>()
  /** A bulk action may cancel the first task of each of a million keys, so they share the wait of their queue. */
  readonly #withoutHolder = new Map<string, Promise<unknown>>()
  #changed = deferred<void>()

  constructor(ports: OpenAbortsPorts) {
    this.#ports = ports
  }

  /** Call this when the end of the task is durable. */
  stopped(attempt: AbortedAttempt): Promise<unknown> {
    const { queue, holder } = attempt
    if (holder !== undefined) return this.#stoppedOn(nodeIdOf(holder.workerId), attempt)
    if (!this.#withoutHolder.has(queue)) this.#withoutHolder.set(queue, this.#stoppedAnywhere(attempt))
    return this.#withoutHolder.get(queue)!
  }

  /** The node has linked, has gone, or has lost its lease. */
  onChange(nodeId: string, lapse?: Lapse): void {
    if (lapse === undefined) this.#lapses.delete(nodeId)
    else this.#lapses.set(nodeId, lapse)
    this.#changed.resolve()
    this.#changed = deferred()
  }

  async #stoppedAnywhere(attempt: AbortedAttempt): Promise<unknown> {
    const nodeIds = await this.#ports.missingNodes(attempt.queue)
    return Promise.all(nodeIds.map(nodeId => this.#stoppedOn(nodeId, attempt)))
  }

  async #stoppedOn(nodeId: string, attempt: AbortedAttempt): Promise<void> {
    const { isGone, linkOf, ask } = this.#ports
    while (!isGone(nodeId) && !this.#hasLapsed(nodeId, attempt)) {
      const link = linkOf(nodeId)
      await (link === undefined ? this.#changed.promise : ask(nodeId, attempt.holder))
      if (link !== undefined && linkOf(nodeId) === link) return
    }
  }

  #hasLapsed(nodeId: string, { queue, holder }: AbortedAttempt): boolean {
    const lapse = this.#lapses.get(nodeId)
    if (lapse === undefined || lapse.hasGrace || lapse.except.includes(queue)) return false
    return !(holder?.outlastsLease ?? this.#ports.mayOutlastLease(nodeId))
  }
}
