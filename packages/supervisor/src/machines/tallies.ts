// Counts of requests and of task attempts. Agents store these types as JSON, so only add optional fields.

/** @internal */
export interface Tally {
  readonly count: number
  readonly failures: number
}

/** One tally for each source. A source is `REQUESTS`, the result of `sourceOfQueue`, or `OTHER_TASKS`. @internal */
export type Tallies = Readonly<Record<string, Tally>>

/** @internal */
export const REQUESTS = 'requests'
/** Jobs, calls, and the queues that exceed the limit of sources. */
export const OTHER_TASKS = 'tasks'
const QUEUE_PREFIX = 'queue:'

/** @internal */
export const NO_OUTCOMES: Tally = { count: 0, failures: 0 }

export function sourceOfQueue(queue: string): string {
  return QUEUE_PREFIX + queue
}

/** Returns a plural such as `requests`, or `tasks of the queue mail`. @internal */
export function describeSource(source: string): string {
  return source.startsWith(QUEUE_PREFIX) ? `tasks of the queue ${source.slice(QUEUE_PREFIX.length)}` : source
}

/** @internal */
export function sumTallies(all: readonly Tallies[]): Tallies {
  const sums = new Map<string, Tally>()
  for (const tallies of all)
    for (const [source, { count, failures }] of Object.entries(tallies)) {
      const sum = sums.get(source) ?? NO_OUTCOMES
      sums.set(source, { count: sum.count + count, failures: sum.failures + failures })
    }
  return Object.fromEntries(sums)
}

export const SLOT_MS = 1_000

export interface Slot<Value> {
  readonly atMs: number
  readonly value: Value
}

/** Keeps the values of the last `spanMs`. Its memory is bounded, because it merges the values of each second. */
export class SlidingWindow<Value> {
  readonly #spanMs: number
  readonly #merge: (values: readonly Value[]) => Value
  #slots: { readonly atMs: number; value: Value }[] = []

  constructor(spanMs: number, merge: (values: readonly Value[]) => Value) {
    this.#spanMs = spanMs
    this.#merge = merge
  }

  add(value: Value, nowMs: number): void {
    const last = this.#slots.at(-1)
    if (last !== undefined && nowMs - last.atMs < SLOT_MS) last.value = this.#merge([last.value, value])
    else this.#slots = [...this.#within(this.#spanMs, nowMs), { atMs: nowMs, value }]
  }

  sum(nowMs: number, spanMs: number = this.#spanMs): Value {
    return this.#merge(this.#within(spanMs, nowMs).map(({ value }) => value))
  }

  /** The values of each second that has any, the oldest first. */
  slots(nowMs: number): readonly Slot<Value>[] {
    return this.#within(this.#spanMs, nowMs)
  }

  isEmpty(nowMs: number): boolean {
    return this.#within(this.#spanMs, nowMs).length === 0
  }

  #within(spanMs: number, nowMs: number): { readonly atMs: number; value: Value }[] {
    return this.#slots.filter(({ atMs }) => nowMs - atMs < spanMs)
  }
}
