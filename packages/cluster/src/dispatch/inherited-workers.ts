import { deferred } from '@conclave/core'
import type { RegisteredWorker } from '../base/members/presence.ts'
import { servesQueue } from '../base/members/worker-payload.ts'

/** The nodes that were in the registry at the start of a term. They may have served an earlier leader. */
export class InheritedWorkers {
  /** Set until the leader has read the registry. */
  isFinding = true
  /**
   * The inherited nodes that have not linked yet. The value is `undefined` for a node without a `Presence`,
   * for which the leader cannot wait.
   */
  readonly #missing = new Map<string, RegisteredWorker | undefined>()
  readonly #found = deferred<void>()

  /** Resolves when the leader has read the registry. */
  get found(): Promise<void> {
    return this.#found.promise
  }

  /** Returns whether the node is inherited. */
  add(nodeId: string, registered: RegisteredWorker | undefined): boolean {
    if (this.isFinding) this.#missing.set(nodeId, registered)
    return this.isFinding
  }

  foundAll(): void {
    this.isFinding = false
    this.#found.resolve()
  }

  isMissing(nodeId: string): boolean {
    return this.#missing.has(nodeId)
  }

  /** The node has linked, or is gone. */
  remove(nodeId: string): void {
    this.#missing.delete(nodeId)
  }

  /** The missing nodes that serve this queue. */
  missingOf(queue: string): string[] {
    return [...this.#missing].flatMap(([nodeId, payload]) =>
      payload !== undefined && servesQueue(payload, queue) ? nodeId : [],
    )
  }
}
