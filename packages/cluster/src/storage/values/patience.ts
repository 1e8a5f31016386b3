/** Long enough for a machine or a whole cluster to restart. */
export const RESTART_MS = 60_000
/** Long enough for an agent or systemd to replace a node, and for a new leader to take office. */
export const REPLACEMENT_MS = 5_000

/** What a reader has learned from asking all nodes for a value in vain. */
export interface FailedSearch {
  /** The hosts in the value's reference that gave no answer. */
  readonly away: readonly string[]
  /** The hosts that have nodes in the cluster, but gave no answer. */
  readonly silent: readonly string[]
  /** Whether the cluster had no node at some time during this read. */
  readonly wasEmpty: boolean
  readonly waitedMs: number
}

/** Decides how long readers wait for hosts that may have a value. */
export class Patience {
  readonly #awayMs: number
  /**
   * When a read last gave up on each host. Later reads do not wait for that host, or each of its values would cost a
   * wait.
   */
  readonly #givenUp = new Map<string, number>()

  /** `awayMs` is the wait for a host that has left the cluster. */
  constructor(awayMs: number) {
    this.#awayMs = awayMs
  }

  /** Whether the value counts as lost. */
  isOver({ away, silent, wasEmpty, waitedMs }: FailedSearch, nowMs: number): boolean {
    for (const [host, atMs] of this.#givenUp) if (nowMs - atMs >= RESTART_MS) this.#givenUp.delete(host)
    const isAwaited = (host: string): boolean => !this.#givenUp.has(host)
    if (silent.some(isAwaited) && waitedMs < RESTART_MS) return false
    if (away.some(isAwaited) && waitedMs < (wasEmpty ? RESTART_MS : this.#awayMs)) return false
    for (const host of [...away, ...silent]) this.#givenUp.set(host, nowMs)
    return true
  }

  /** Call this when a host has answered. Reads then wait for the host again if it goes away. */
  answered(host: string): void {
    this.#givenUp.delete(host)
  }
}
