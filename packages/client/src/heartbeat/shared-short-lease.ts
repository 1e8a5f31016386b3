import type { Clock } from '@conclave/core'
import type { ShortLease } from '../proof/short-lease-keeper.ts'
import { SharedTime, toNs } from './shared-time.ts'

/** What a message needs to share a short lease. */
export interface SharedShortLeaseData extends Pick<ShortLease, 'name' | 'choice'> {
  readonly start?: SharedArrayBuffer
  readonly closing?: Uint8Array
}

/** A short lease that the heartbeat thread keeps. The client reads its start, also just after a blocked event loop. */
export class SharedShortLease implements ShortLease {
  readonly name: string
  readonly choice: number
  readonly #start: SharedTime
  readonly #closing: Uint8Array
  readonly #clock: Clock

  constructor({ name, choice, start, closing }: SharedShortLeaseData, clock: Clock) {
    this.name = name
    this.choice = choice
    this.#start = new SharedTime(start)
    this.#closing = closing ?? new Uint8Array(new SharedArrayBuffer(1))
    this.#clock = clock
  }

  get data(): SharedShortLeaseData {
    return { name: this.name, choice: this.choice, start: this.#start.buffer, closing: this.#closing }
  }

  get isClosing(): boolean {
    return Atomics.load(this.#closing, 0) === 1
  }

  set isClosing(isClosing: boolean) {
    Atomics.store(this.#closing, 0, Number(isClosing))
  }

  get startMs(): number | undefined {
    const startMs = this.#start.on(this.#clock)
    return startMs === -Infinity ? undefined : startMs
  }

  /** Only the thread sets it, because only its clock has the scale of `SharedTime`. */
  set startMs(startMs: number | undefined) {
    this.#start.set(toNs(startMs ?? 0))
  }
}
