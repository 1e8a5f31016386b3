import { departureOf } from '../departures.ts'
import type { ServiceInstance } from '../service-instance.ts'

/** The guard applies when less than this fraction of the instances remains. */
const MIN_PART = 0.2

/**
 * Keeps lost instances usable for a limited time if almost all are lost at once. Then the cause is rarely the
 * instances: ZooKeeper may have ended all sessions after a failure of its own, or one broken dependency may
 * have failed all health checks.
 */
export class LossGuard {
  readonly #keepMs: number
  /** The instances lost within the last `keepMs` and not replaced, the oldest first. */
  readonly #lost = new Map<string, { readonly instance: ServiceInstance; readonly atMs: number }>()
  #departures: ReadonlySet<unknown> = new Set()

  constructor(keepMs: number) {
    this.#keepMs = keepMs
  }

  /** Each new instance replaces the oldest lost one. So deployments do not add up to a loss, however many there are. */
  added({ id }: ServiceInstance, nowMs: number): void {
    this.#forgetOld(nowMs)
    if (this.#lost.delete(id)) return
    const [oldest] = this.#lost.keys()
    if (oldest !== undefined) this.#lost.delete(oldest)
  }

  removed(instance: ServiceInstance, nowMs: number): void {
    this.#forgetOld(nowMs)
    if (this.hasDeparted(instance)) return
    // An instance in maintenance gets no requests, and a fallback leaves when another instance is ready. These removals are no loss.
    if (this.#keepMs > 0 && instance.status === 'up' && !instance.isFallback)
      this.#lost.set(instance.id, { instance, atMs: nowMs })
  }

  /** These registrations have ended on purpose. The news can come before or after their removal. */
  departed(departures: readonly unknown[]): void {
    this.#departures = new Set(departures)
    for (const [id, { instance }] of this.#lost) {
      if (this.hasDeparted(instance)) this.#lost.delete(id)
    }
  }

  hasDeparted(instance: ServiceInstance): boolean {
    return this.#departures.has(departureOf(instance))
  }

  /** The present instances, and also the lost ones while almost all are lost. */
  guard(present: readonly ServiceInstance[], nowMs: number): readonly ServiceInstance[] {
    this.#forgetOld(nowMs)
    if (present.length >= MIN_PART * (present.length + this.#lost.size)) return present
    return [...present, ...[...this.#lost.values()].map(({ instance }) => instance)]
  }

  #forgetOld(nowMs: number): void {
    for (const [id, { atMs }] of this.#lost) {
      if (nowMs - atMs < this.#keepMs) return
      this.#lost.delete(id)
    }
  }
}
