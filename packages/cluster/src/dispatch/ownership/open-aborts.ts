import { deferred, type Deferred } from '@conclave/core'
import type { WorkerLinks } from '../links/worker-links.ts'
import type { AbortedAttempt, Holdings } from './holdings.ts'

/**
 * `lapsed`: the worker has lost the attempt, which has had time to stop. `told`: the attempt's signal has
 * just aborted.
 */
export type AbortProof = 'lapsed' | 'told'

/** An aborted attempt keeps its key and its share of the limits until its worker has heard of the abort, or has lost it. */
export class OpenAborts {
  /** Resolve this when the leader has read the registry. Before that, a living worker would count as gone. */
  readonly registry: Deferred<void> = deferred()
  readonly #holdings: Holdings
  readonly #links: WorkerLinks
  /**
   * One shared wait per queue for the attempts without a known holder. A bulk action may cancel the first
   * task of each of a million keys.
   */
  readonly #withoutHolder = new Map<string, Promise<AbortProof>>()
  readonly #changes = new Map<string, Deferred<void>>()
  #count = 0

  constructor(holdings: Holdings, links: WorkerLinks) {
    this.#holdings = holdings
    this.#links = links
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** Call this when the end of the task is durable. */
  stopped(attempt: AbortedAttempt): Promise<AbortProof> {
    if ((attempt.holder ?? attempt.kept) !== undefined) return this.#await(attempt)
    const name = `${attempt.isInherited === true} ${attempt.queue}`
    if (!this.#withoutHolder.has(name)) this.#withoutHolder.set(name, this.#await(attempt))
    return this.#withoutHolder.get(name)!
  }

  /** The node has linked, has gone, or has lost its lease. */
  onChange(nodeId: string): void {
    this.#changes.get(nodeId)?.resolve()
    this.#changes.delete(nodeId)
  }

  /**
   * Resolves to whether the node has heard of the aborts so far, or only of the `holder`'s. A node handles its
   * messages in order, so its answer to a recall is the proof.
   */
  async confirm(nodeId: string, holder?: AbortedAttempt['holder']): Promise<boolean> {
    const main = this.#links.channelTo(nodeId)
    const channels = holder ? [this.#links.channelTo(holder.workerId)] : this.#links.channelsOf(nodeId)
    if (holder) channels[0]?.send({ type: 'release', jobId: holder.backlogId, indexes: [holder.index] })
    for (const channel of channels) channel?.recallStrictly()
    await Promise.all(channels.flatMap(channel => channel?.answer ?? []))
    return main?.isOpen === true
  }

  async #await(attempt: AbortedAttempt): Promise<AbortProof> {
    this.#count++
    if (this.#holdings.isFinding) await this.registry.promise
    const nodeIds = this.#holdings.nodesOf(attempt)
    let last: AbortProof = 'told'
    await Promise.all(nodeIds.map(async nodeId => (last = await this.#stoppedOn(nodeId, attempt))))
    this.#count--
    return last
  }

  async #stoppedOn(nodeId: string, attempt: AbortedAttempt): Promise<AbortProof> {
    while (!this.#links.isGone(nodeId)) {
      if (this.#holdings.hasLapsed(nodeId, attempt)) return 'lapsed'
      if (!this.#changes.has(nodeId)) this.#changes.set(nodeId, deferred())
      const change = this.#changes.get(nodeId)!
      if (await this.confirm(nodeId, attempt.holder)) break
      await change.promise
    }
    return 'told'
  }
}
