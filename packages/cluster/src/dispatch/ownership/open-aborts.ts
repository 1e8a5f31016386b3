import { deferred } from '@conclave/core'
import type { AbortedAttempt, Holdings } from './holdings.ts'

/**
 * `lapsed`: the worker has lost the attempt, which has had time to stop. `told`: the attempt's signal has
 * just aborted.
 */
export type AbortProof = 'lapsed' | 'told'

export interface OpenAbortsPorts {
  readonly holdings: Pick<Holdings, 'isFinding' | 'nodesOf' | 'hasLapsed'>
  readonly isGone: (nodeId: string) => boolean
  /** Identifies the node's present link. Each new link gets a new object. */
  readonly linkOf: (nodeId: string) => object | undefined
  /** Tells the node of the abort. Resolves when it has answered, or when its link or its pool has ended. */
  readonly ask: (nodeId: string, holder: AbortedAttempt['holder']) => Promise<unknown>
}

/** An aborted attempt keeps its key and its share of the limits until its worker has heard of the abort, or has lost it. */
export class OpenAborts {
  readonly #ports: OpenAbortsPorts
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

  /** The leader has read the registry, or a node has linked, has gone, or has lost its lease. */
  onChange(): void {
    this.#changed.resolve()
    this.#changed = deferred()
  }

  async #await(attempt: AbortedAttempt): Promise<AbortProof> {
    const { holdings } = this.#ports
    this.#count++
    // Wait until the leader has read the registry. Before that, a living worker would count as gone.
    while (holdings.isFinding) await this.#changed.promise
    const nodeIds = holdings.nodesOf(attempt)
    let last: AbortProof = 'told'
    await Promise.all(nodeIds.map(async nodeId => (last = await this.#stoppedOn(nodeId, attempt))))
    this.#count--
    return last
  }

  async #stoppedOn(nodeId: string, attempt: AbortedAttempt): Promise<AbortProof> {
    const { holdings, isGone, linkOf, ask } = this.#ports
    while (!isGone(nodeId)) {
      if (holdings.hasLapsed(nodeId, attempt)) return 'lapsed'
      const link = linkOf(nodeId)
      await (link === undefined ? this.#changed.promise : ask(nodeId, attempt.holder))
      if (link !== undefined && linkOf(nodeId) === link) break
    }
    return 'told'
  }
}
