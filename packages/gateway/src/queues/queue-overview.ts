import type { QueueStats } from '@conclave/cluster'
import { MAX_LISTED_QUEUES, type ListedQueue, type QueueOverview } from '../contract/queue-overview.ts'
import type { TrendPeriod } from '../contract/queue-trend.ts'

const LONG_WAIT_MS = 60_000

/** The most urgent first. Dead letters stay for days, so they must not displace what goes wrong at present. */
const CONDITIONS: readonly ((queue: ListedQueue) => boolean)[] = [
  ({ waits = [] }) => waits.some(({ reason }) => reason === 'noWorker' || reason === 'absentWorker'),
  ({ lastMinute }) => lastMinute !== undefined && lastMinute.failed > 0,
  ({ oldestWaitingMs }) => oldestWaitingMs >= LONG_WAIT_MS,
  ({ waits = [] }) => waits.some(({ reason }) => reason === 'paused' || reason === 'retryLater'),
  ({ dead, lastMinute }) => dead + (lastMinute?.retried ?? 0) > 0,
  queue => loadOf(queue) > 0,
  () => true,
]

/** Chooses the queues that most need attention. Equally urgent queues are listed by name, so that their rows stand still. */
export function overviewOf(
  queues: readonly QueueStats[],
  lastMinuteOf: (queue: string) => TrendPeriod | undefined,
  atMs: number,
): QueueOverview {
  const listed = queues
    .map(stats => listedOf(stats, lastMinuteOf(stats.name)))
    .map(queue => ({ queue, rank: CONDITIONS.findIndex(holds => holds(queue)) }))
    .toSorted((a, b) => a.rank - b.rank || loadOf(b.queue) - loadOf(a.queue))
    .slice(0, MAX_LISTED_QUEUES)
    .toSorted((a, b) => a.rank - b.rank || a.queue.name.localeCompare(b.queue.name, 'en'))
    .map(({ queue }) => queue)
  const total = (field: 'waiting' | 'running'): number => queues.reduce((sum, queue) => sum + queue[field], 0)
  return { atMs, count: queues.length, waiting: total('waiting'), running: total('running'), listed }
}

function listedOf(stats: QueueStats, lastMinute: TrendPeriod | undefined): ListedQueue {
  const { name, waiting, delayed, running, parked, dead, oldestWaitingMs } = stats
  const waits = (stats.waits ?? []).filter(
    (wait, _, all) => wait === all.find(({ reason }) => reason === wait.reason),
  )
  return { name, waiting, delayed, running, parked, dead, oldestWaitingMs, waits, lastMinute }
}

function loadOf({ waiting, delayed, running, parked, dead, lastMinute }: ListedQueue): number {
  return waiting + delayed + running + parked + dead + (lastMinute?.succeeded ?? 0)
}
