import type { Clock } from '@conclave/core'

/** A time that threads share. One thread writes it, and others can read it even while the writer is busy. */
export class SharedTime {
  readonly buffer: SharedArrayBuffer
  readonly #ns: BigInt64Array

  /** Shares the time of another object by its `buffer`. Without a buffer, the time starts at 0, far in the past. */
  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer
    this.#ns = new BigInt64Array(buffer)
  }

  /** `ns` is a time of `processNs`. */
  set(ns: bigint = processNs()): void {
    Atomics.store(this.#ns, 0, ns)
  }

  get ns(): bigint {
    return Atomics.load(this.#ns, 0)
  }

  get ageMs(): number {
    return Number(processNs() - this.ns) / 1e6
  }

  /** This time on the monotonic scale of a clock, or `-Infinity` if nobody has set it. */
  on(clock: Clock): number {
    // Keep this order. A delay between the two readings makes the result earlier, which is safe.
    const nowMs = clock.nowMs()
    const { ns } = this
    return ns === 0n ? -Infinity : nowMs - Number(processNs() - ns) / 1e6
  }
}

export function toNs(ms: number): bigint {
  return BigInt(Math.floor(ms * 1e6))
}

/** A monotonic clock in nanoseconds. Unlike `performance.now`, it is the same in all threads of a process. */
export function processNs(): bigint {
  return process.hrtime.bigint()
}
