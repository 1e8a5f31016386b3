import { ProcessFamily, type Clock } from '@conclave/core'

/** Each new total is a write that all agents read. So the total changes at most this often, and only by a noticeable amount. */
export const USAGE_INTERVAL_MS = 10_000
const NOTICEABLE_SHARE = 0.05

/** The sampling interval under a memory limit. */
export const MEMORY_INTERVAL_MS = 2_000

/** Measures the memory and the CPU usage of an agent's replicas. */
export class UsageMeter {
  total: { readonly memoryBytes: number; readonly cpu: number } | undefined
  /** By the replicas' ids. It changes only with the total, or when a replica is new. */
  memoryByReplica: ReadonlyMap<number, number> = new Map()
  readonly #clock: Clock
  readonly #cpuMsByFamily = new WeakMap<ProcessFamily, number>()
  #period: { readonly sinceMs: number; cpuMs: number }

  constructor(clock: Clock) {
    this.#clock = clock
    this.#period = { sinceMs: clock.nowMs(), cpuMs: 0 }
  }

  /** Returns the resident memory of each replica that the system can measure. Both maps have the replicas' ids as keys. */
  async sample(families: ReadonlyMap<number, ProcessFamily>): Promise<ReadonlyMap<number, number>> {
    const usages = await ProcessFamily.measure([...families.values()])
    const memory = new Map<number, number>()
    for (const [index, [id, family]] of [...families].entries()) {
      const usage = usages[index]
      if (usage === undefined) continue
      memory.set(id, usage.memoryBytes)
      // An orphan takes its CPU time with it when it exits.
      this.#period.cpuMs += Math.max(0, usage.cpuMs - (this.#cpuMsByFamily.get(family) ?? 0))
      this.#cpuMsByFamily.set(family, usage.cpuMs)
    }
    const { total } = this
    if (memory.size === 0) this.total = undefined
    else this.#updateTotal([...memory.values()].reduce((sum, bytes) => sum + bytes))
    const hasNewReplica = [...memory.keys()].some(id => !this.memoryByReplica.has(id))
    if (hasNewReplica || this.total !== total) this.memoryByReplica = memory
    return memory
  }

  #updateTotal(memoryBytes: number): void {
    const { total } = this
    const nowMs = this.#clock.nowMs()
    const elapsedMs = nowMs - this.#period.sinceMs
    if (total !== undefined && elapsedMs < USAGE_INTERVAL_MS) return
    const cpu = Math.round((100 * this.#period.cpuMs) / elapsedMs) / 100
    this.#period = { sinceMs: nowMs, cpuMs: 0 }
    if (
      total === undefined ||
      Math.abs(memoryBytes - total.memoryBytes) > NOTICEABLE_SHARE * total.memoryBytes ||
      Math.abs(cpu - total.cpu) > NOTICEABLE_SHARE / 2
    )
      this.total = { memoryBytes, cpu }
  }
}
