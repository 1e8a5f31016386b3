import { Limiter } from '../../storage/store/limiter.ts'
import { PART_BYTES } from '../../storage/store/object-parts.ts'

/**
 * For each lane: its largest value, and how many transfers it runs at once. A bucket takes only whole values,
 * so each transfer may need its full size in memory.
 */
const LANES = [
  { maxBytes: PART_BYTES, inFlight: 2 },
  { maxBytes: 32 * 1024 * 1024, inFlight: 1 },
  { maxBytes: Infinity, inFlight: 1 },
]

/** Limits a hub's transfers to or from the store. No value waits for a much larger one. */
export class ValueLanes {
  readonly #limiters = LANES.map(({ inFlight }) => new Limiter(inFlight))

  run<T>(bytes: number, signal: AbortSignal, transfer: () => Promise<T>): Promise<T> {
    return this.#limiters.at(LANES.findIndex(({ maxBytes }) => bytes <= maxBytes))!.run(signal, transfer)
  }
}
