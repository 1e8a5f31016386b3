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

  get ageMs(): number {
    return Number(processNs() - Atomics.load(this.#ns, 0)) / 1e6
  }
}

/** A monotonic clock in nanoseconds. Unlike `performance.now`, it is the same in all threads of a process. */
export function processNs(): bigint {
  return process.hrtime.bigint()
}
