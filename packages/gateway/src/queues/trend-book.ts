import type { QueueStats } from '@conclave/cluster'
import { MAX_TREND_MS, type QueueTrend, type TrendPeriod } from '../contract/queue-trend.ts'

export const SAMPLE_MS = 5_000
const PERIODS = 60
/** Bounds the memory. With more than 138 busy queues, the trends reach back less than an hour. */
export const MAX_ENTRIES = 100_000

type Counts = Omit<TrendPeriod, 'measuredMs'>

const IDLE: Counts = {
  added: 0,
  succeeded: 0,
  failed: 0,
  retried: 0,
  started: 0,
  waitedMs: 0,
  oldestWaitingMs: 0,
}

interface Sample {
  readonly atMs: number
  readonly measuredMs: number
  /** What has happened since the sample before. Idle queues have no entry. */
  readonly queues: ReadonlyMap<string, Counts>
}

/** Remembers how the totals of all queues have changed during the last hour. */
export class TrendBook {
  readonly #samples: Sample[] = []
  #entries = 0
  #last: { readonly atMs: number; readonly totals: ReadonlyMap<string, Counts> } | undefined

  add(queues: readonly QueueStats[], atMs: number): void {
    const last = this.#last
    const totals = new Map(queues.map(queue => [queue.name, totalsOf(queue)]))
    this.#last = { atMs, totals }
    if (last === undefined || atMs <= last.atMs) return
    const busy = [...totals]
      .map(([name, now]) => [name, changeOf(last.totals.get(name) ?? IDLE, now)] as const)
      .filter(([, counts]) => Object.values(counts).some(value => value > 0))
    this.#samples.push({ atMs, measuredMs: atMs - last.atMs, queues: new Map(busy) })
    this.#entries += busy.length
    while (this.#entries > MAX_ENTRIES || (this.#samples[0]?.atMs ?? atMs) < atMs - MAX_TREND_MS)
      this.#entries -= this.#samples.shift()!.queues.size
  }

  /** The periods begin at multiples of their length, so that a sample stays in its period from one read to the next. */
  read(queue: string, spanMs: number, nowMs: number): QueueTrend {
    const periodMs = SAMPLE_MS * Math.ceil(spanMs / PERIODS / SAMPLE_MS)
    const fromMs = (Math.floor(nowMs / periodMs) + 1 - PERIODS) * periodMs
    const periods = new Array<TrendPeriod | null>(PERIODS).fill(null)
    for (const { atMs, measuredMs, queues } of this.#samples) {
      const index = Math.floor((atMs - fromMs) / periodMs)
      if (index >= 0 && index < PERIODS)
        periods[index] = merged(periods[index]!, { ...(queues.get(queue) ?? IDLE), measuredMs })
    }
    return { fromMs, periodMs, periods }
  }

  /** Sums the samples after a time, if there are any. */
  since(queue: string, fromMs: number): TrendPeriod | undefined {
    const first = this.#samples.findLastIndex(({ atMs }) => atMs <= fromMs) + 1
    let period: TrendPeriod | null = null
    for (const { measuredMs, queues } of this.#samples.slice(first))
      period = merged(period, { ...(queues.get(queue) ?? IDLE), measuredMs })
    return period ?? undefined
  }
}

function totalsOf({ added, succeeded, failed, retried, oldestWaitingMs, tasks }: QueueStats): Counts {
  const started = tasks.flatMap(({ waitMs }) => waitMs.counts).reduce((sum, count) => sum + count, 0)
  const waitedMs = tasks.reduce((sum, { waitMs }) => sum + waitMs.sumMs, 0)
  return { added, succeeded, failed, retried, started, waitedMs, oldestWaitingMs }
}

/** Totals begin again when a queue is removed, and the waits also under each new leader. */
function changeOf(before: Counts, now: Counts): Counts {
  const totals = now.added < before.added ? IDLE : before
  const waits = now.started < before.started || now.waitedMs < before.waitedMs ? IDLE : totals
  const growth = (field: keyof Counts): number => Math.max(0, now[field] - totals[field])
  return {
    added: growth('added'),
    succeeded: growth('succeeded'),
    failed: growth('failed'),
    retried: growth('retried'),
    started: now.started - waits.started,
    waitedMs: now.waitedMs - waits.waitedMs,
    oldestWaitingMs: now.oldestWaitingMs,
  }
}

function merged(a: TrendPeriod | null, b: TrendPeriod): TrendPeriod {
  if (a === null) return b
  return {
    measuredMs: a.measuredMs + b.measuredMs,
    added: a.added + b.added,
    succeeded: a.succeeded + b.succeeded,
    failed: a.failed + b.failed,
    retried: a.retried + b.retried,
    started: a.started + b.started,
    waitedMs: a.waitedMs + b.waitedMs,
    oldestWaitingMs: Math.max(a.oldestWaitingMs, b.oldestWaitingMs),
  }
}
