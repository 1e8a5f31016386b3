import { messageOf, type Clock, type Logger } from '@conclave/core'
import type { Copy } from './copy.ts'
import type { Replicas } from './replicas.ts'

export const MEMORY_INTERVAL_MS = 2_000
/** The pause after the successor of the last healthy copy has failed. */
const RETRY_DELAY_MS = 30_000

export interface MemoryLimitOptions {
  readonly maxBytes: number
  readonly clock: Clock
  readonly logger: Logger
  /** Starts a successor before the copy stops, if the program allows that. Rejects if the successor fails. */
  readonly replaceBeside: (copy: Copy, problem: string) => Promise<void>
}

/** Replaces the copies that use too much memory, one at a time and the largest first. The healer backs off as after a crash. */
export class MemoryLimit {
  readonly #replicas: Replicas
  readonly #options: MemoryLimitOptions
  /** These copies have been within the limit, so a successor is worth waiting for. */
  readonly #proven = new WeakSet<Copy>()
  readonly #sparedUntilMs = new WeakMap<Copy, number>()
  #isReplacing = false

  constructor(replicas: Replicas, options: MemoryLimitOptions) {
    this.#replicas = replicas
    this.#options = options
  }

  enforce(memory: ReadonlyMap<Copy, number>): void {
    const { maxBytes, logger, clock } = this.#options
    for (const [copy, bytes] of [...memory].sort(([, a], [, b]) => b - a)) {
      if (bytes <= maxBytes) this.#proven.add(copy)
      if (bytes <= maxBytes || copy.isStopping || copy.state === 'down') continue
      if (clock.nowMs() < (this.#sparedUntilMs.get(copy) ?? -Infinity)) continue
      // A copy that is starting or on trial serves nobody, so it need not wait for its turn.
      const isServing = copy.isHealthy && this.#replicas.wanted.includes(copy)
      if (isServing && this.#isReplacing) continue
      const problem = `it used ${megabytes(bytes)} MB of memory, above its limit of ${megabytes(maxBytes)} MB`
      logger.log('warn', 'the agent replaces a copy', { place: copy.place, pid: copy.pid, reason: problem })
      if (isServing) void this.#replace(copy, problem)
      else copy.stop(problem)
    }
  }

  async #replace(copy: Copy, problem: string): Promise<void> {
    const replicas = this.#replicas
    this.#isReplacing = true
    // An overlap costs memory, so only the last healthy copy gets one.
    const isLast = replicas.ready.every(each => each === copy)
    const { replaceBeside, logger, clock } = this.#options
    try {
      if (isLast && this.#proven.has(copy)) await replaceBeside(copy, problem)
      copy.stop(problem)
      await replicas.until(() => {
        const successor = replicas.wanted.find(({ place }) => place === copy.place)
        return successor !== copy && successor?.state !== 'starting'
      })
    } catch (error) {
      this.#sparedUntilMs.set(copy, clock.nowMs() + RETRY_DELAY_MS)
      logger.log('warn', 'the last healthy copy stays above its memory limit', { reason: messageOf(error) })
    }
    this.#isReplacing = false
  }
}

function megabytes(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20)
}
