/** The sustained number of requests per second that one address may send. */
const PER_SECOND = 200
/** The number of requests that one address may send at once. */
const BURST = 1_000
/** Above this number of addresses, the least recently seen addresses are evicted. */
const MAX_ADDRESSES = 10_000

interface Bucket {
  tokens: number
  atMs: number
}

/** Limits the requests of each address. */
export class RateLimit {
  readonly #buckets = new Map<string, Bucket>()

  /** Counts a request. Returns `false` if the request exceeds the limit. */
  take(address: string, nowMs: number): boolean {
    const known = this.#buckets.get(address)
    const passedMs = known === undefined ? 0 : nowMs - known.atMs
    const tokens = Math.min(BURST, (known?.tokens ?? BURST) + (passedMs * PER_SECOND) / 1_000)
    // Reinsert the address to keep the map in LRU order.
    this.#buckets.delete(address)
    this.#buckets.set(address, { tokens: Math.max(0, tokens - 1), atMs: nowMs })
    if (this.#buckets.size > MAX_ADDRESSES) this.#buckets.delete(this.#buckets.keys().next().value!)
    return tokens >= 1
  }
}
