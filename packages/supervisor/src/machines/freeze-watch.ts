import { ALIVE_MS } from '@conclave/core'

const DEFAULT_MAX_SILENCE_MS = 20_000

/**
 * Decides whether a replica is frozen. It counts checks, because elapsed time would mislead: when a suspended machine resumes, the
 * agent must first read the pending heartbeats.
 */
export class FreezeWatch {
  maxSilenceMs: number
  /** The checks since the last heartbeat of each process, the oldest process first. Later ones are helpers, which may block. */
  readonly #silentChecks = new Map<unknown, number>()
  #stoppedChecks = 0

  constructor(maxSilenceMs: number = DEFAULT_MAX_SILENCE_MS) {
    this.maxSilenceMs = maxSilenceMs
  }

  onHeartbeat(sender: unknown): void {
    this.#silentChecks.set(sender, 0)
  }

  /** Whether this process's heartbeats speak for the replica. */
  isOldest(sender: unknown): boolean {
    const [oldest] = this.#silentChecks.keys()
    return sender === oldest
  }

  onEnded(sender: unknown): void {
    this.#silentChecks.delete(sender)
  }

  /** Call this every `ALIVE_MS`. `isStopped`: a signal has stopped a process. Returns whether the replica is frozen. */
  check(isStopped: boolean): boolean {
    this.#stoppedChecks = isStopped ? this.#stoppedChecks + 1 : 0
    for (const [sender, checks] of this.#silentChecks) this.#silentChecks.set(sender, checks + 1)
    const [sinceHeartbeat = 0] = this.#silentChecks.values()
    // One check can fall between two punctual heartbeats, and two if a heartbeat is a little late.
    const silent = sinceHeartbeat > 2 ? sinceHeartbeat : 0
    return Math.max(silent, this.#stoppedChecks) >= Math.max(1, this.maxSilenceMs / ALIVE_MS)
  }
}
