import { ProcessFamily, type Clock } from '@conclave/core'
import type { Copy } from './copy.ts'

/** Each new total is a write that all agents read. So the total changes at most this often, and only by a noticeable amount. */
export const USAGE_INTERVAL_MS = 10_000
const NOTICEABLE_SHARE = 0.05

/** Measures the memory and the CPU usage of an agent's copies. */
export class UsageMeter {
  total: { readonly memoryBytes: number; readonly cpu: number } | undefined
  readonly #clock: Clock
  readonly #cpuMsByCopy = new WeakMap<Copy, number>()
  #period: { readonly sinceMs: number; cpuMs: number }

  constructor(clock: Clock) {
    this.#clock = clock
    this.#period = { sinceMs: clock.nowMs(), cpuMs: 0 }
  }

  /** Returns the resident memory of each copy that the system can measure. */
  async sample(copies: readonly Copy[]): Promise<ReadonlyMap<Copy, number>> {
    const live = copies.filter(({ pid, state }) => pid !== undefined && state !== 'down')
    const usages = await ProcessFamily.measure(live.map(({ family }) => family!))
    const memory = new Map<Copy, number>()
    for (const [index, copy] of live.entries()) {
      const usage = usages[index]
      if (usage === undefined) continue
      memory.set(copy, usage.memoryBytes)
      // An orphan takes its CPU time with it when it exits.
      this.#period.cpuMs += Math.max(0, usage.cpuMs - (this.#cpuMsByCopy.get(copy) ?? 0))
      this.#cpuMsByCopy.set(copy, usage.cpuMs)
    }
    if (memory.size === 0) this.total = undefined
    else this.#updateTotal([...memory.values()].reduce((sum, bytes) => sum + bytes))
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
