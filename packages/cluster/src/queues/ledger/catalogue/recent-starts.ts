import { isLongLimit, type PastStarts } from '../../../dispatch/rate-limiter.ts'
import type { QueueSettings } from '../../model/queue-settings.ts'

/** The starts within this part of a period share an entry with the latest time. So a large limit needs few entries. */
const RESOLUTION = 1 / 256
/** Each fold writes all entries. Beyond this number, the keys with the oldest starts go. */
export const MAX_START_ENTRIES = 100_000

/** The key `null` stands for the whole queue. */
export type StoredStarts = readonly (readonly [key: string | null, starts: readonly PastStarts[]])[]

/** The starts that count towards the long rate limits of one queue. */
export class RecentStarts {
  /** The key with the newest start comes last. */
  readonly #byKey: Map<string | null, PastStarts[]>

  constructor(stored: StoredStarts = []) {
    this.#byKey = new Map(stored.map(([key, starts]) => [key, [...starts]]))
  }

  /** Without a key, returns the starts of the whole queue. */
  of(key: string | undefined): readonly PastStarts[] | undefined {
    return this.#byKey.get(key ?? null)
  }

  add(key: string | null, atMs: number, { rateLimit, keyRateLimit }: QueueSettings): void {
    if (key !== null && isLongLimit(keyRateLimit)) this.#add(key, atMs, keyRateLimit.durationMs)
    if (isLongLimit(rateLimit)) this.#add(null, atMs, rateLimit.durationMs)
  }

  forgetOld(nowMs: number, { rateLimit, keyRateLimit }: QueueSettings): void {
    let room = MAX_START_ENTRIES
    for (const [key, all] of [...this.#byKey].reverse()) {
      const periodMs = (key === null ? rateLimit : keyRateLimit)?.durationMs ?? 0
      const starts = all.filter(([atMs]) => atMs + periodMs > nowMs)
      room -= starts.length
      if (starts.length === 0 || room < 0) this.#byKey.delete(key)
      else this.#byKey.set(key, starts)
    }
  }

  store(): StoredStarts {
    return [...this.#byKey]
  }

  #add(key: string | null, atMs: number, periodMs: number): void {
    const starts = this.#byKey.get(key) ?? []
    const partOf = (ms: number): number => Math.floor(ms / (periodMs * RESOLUTION))
    const isShared = starts.length > 0 && partOf(starts.at(-1)![0]) === partOf(atMs)
    starts.push([atMs, isShared ? starts.pop()![1] + 1 : 1])
    this.#byKey.delete(key)
    this.#byKey.set(key, starts)
  }
}
