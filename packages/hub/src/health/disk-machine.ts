/**
 * A write that takes this long is slow. A follower may wait for two writes in a row, and ZooKeeper drops it
 * after 2.5 s.
 */
export const SLOW_WRITE_MS = 1_000
/** A single write that takes this long hangs. */
export const STUCK_WRITE_MS = 10_000
/** The disk is slow if three of its latest five writes were slow, and recovers when none was. */
const WINDOW = { writes: 5, slow: 3 }

/** Tells a disk that stays slow from a single slow write. */
export class DiskMachine {
  /** Whether each of the latest writes was slow. A write in flight counts as soon as it is slow. */
  #writes: boolean[] = []
  #waitedMs = 0
  #isSlow = false

  get state(): 'slow' | 'stuck' | undefined {
    return this.#waitedMs >= STUCK_WRITE_MS ? 'stuck' : this.#isSlow ? 'slow' : undefined
  }

  /** The write in flight has taken this much longer. */
  onWaited(ms: number): void {
    const wasSlow = this.#waitedMs >= SLOW_WRITE_MS
    this.#waitedMs += ms
    if (!wasSlow && this.#waitedMs >= SLOW_WRITE_MS) this.#record(true)
  }

  onWritten(): void {
    // A disk that has hung must prove itself, like a slow disk.
    if (this.state === 'stuck') this.#isSlow = true
    if (this.#waitedMs < SLOW_WRITE_MS) this.#record(false)
    this.#waitedMs = 0
  }

  #record(isSlow: boolean): void {
    this.#writes = [...this.#writes, isSlow].slice(-WINDOW.writes)
    const { length } = this.#writes.filter(Boolean)
    this.#isSlow = length >= (this.#isSlow ? 1 : WINDOW.slow)
  }
}
