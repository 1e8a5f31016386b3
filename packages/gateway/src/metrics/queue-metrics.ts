import { DURATION_BOUNDS_MS, type QueueStats, type TaskNameStats } from '@conclave/cluster'
import { boundedLabel, OTHERS } from './bounded-label.ts'
import type { Histogram, Labels, Metric, Sample } from './exposition.ts'
import { counter, gauge, sumBy } from './samples.ts'

export const MAX_QUEUES = 50
/** The number of task names that have series of their own, in all queues together. */
export const MAX_QUEUED_TASK_NAMES = 100

const STATES = ['waiting', 'delayed', 'running', 'parked', 'dead'] as const
const OUTCOMES = ['succeeded', 'failed', 'cancelled'] as const
const BOUNDS_SECONDS = DURATION_BOUNDS_MS.map(ms => ms / 1_000)

/** The task names that share their labels. */
type Series = Sample<readonly TaskNameStats[]>

/** `undefined`: the leader has not answered. The series are then absent, because zeros would be wrong. */
export function queueMetrics(queues: readonly QueueStats[] | undefined): readonly Metric[] {
  const up = gauge('conclave_queues_up', '0 if no leader has answered for the queues.', [
    [{}, queues === undefined ? 0 : 1],
  ])
  if (queues === undefined || queues.length === 0) return [up]
  const queueOf = boundedLabel(
    queues.map(({ name }) => name),
    MAX_QUEUES,
  )
  const perQueue = (read: (queue: QueueStats) => number): Sample[] =>
    sumBy(queues, queue => [{ queue: queueOf(queue.name) }, read(queue)])
  return [
    up,
    gauge(
      'conclave_queue_paused',
      '1 for a paused queue.',
      perQueue(({ settings }) => Number(settings.isPaused)),
    ),
    gauge(
      'conclave_queue_bytes',
      'The size of the tasks and dead letters.',
      perQueue(({ bytes }) => bytes),
    ),
    gauge(
      'conclave_queue_max_bytes',
      'The size at which the queue is full.',
      perQueue(({ settings }) => settings.maxBytes),
    ),
    gauge(
      'conclave_queue_usable_slots',
      'Tasks that run, or lack only a slot.',
      queues.some(({ usableSlots }) => usableSlots === undefined)
        ? []
        : perQueue(({ usableSlots }) => usableSlots!),
    ),
    gauge(
      'conclave_queue_demand_slots',
      'Slots that an autoscaler should provide.',
      queues.some(({ usableSlots }) => usableSlots === undefined)
        ? []
        : perQueue(({ demand, usableSlots }) => demand ?? usableSlots!),
    ),
    ...taskMetrics(seriesOf(queues, queueOf)),
  ]
}

function seriesOf(queues: readonly QueueStats[], queueOf: (name: string) => string): readonly Series[] {
  // The name of a queue contains no slash.
  const pairOf = boundedLabel(
    queues.flatMap(({ name, tasks }) =>
      queueOf(name) === OTHERS ? [] : tasks.map(({ task }) => `${name}/${task}`),
    ),
    MAX_QUEUED_TASK_NAMES,
  )
  const series = new Map<string, readonly [Labels, TaskNameStats[]]>()
  for (const { name, tasks } of queues) {
    for (const stats of tasks) {
      const queue = queueOf(name)
      const task = pairOf(`${name}/${stats.task}`) === OTHERS ? OTHERS : stats.task
      const key = `${queue}/${task}`
      if (!series.has(key)) series.set(key, [{ queue, task }, []])
      series.get(key)![1].push(stats)
    }
  }
  return [...series.values()]
}

function taskMetrics(series: readonly Series[]): readonly Metric[] {
  const sums = (read: (stats: TaskNameStats) => number, more: Labels = {}): Sample[] =>
    series.map(([labels, all]) => [{ ...labels, ...more }, sum(all.map(read))])
  const ages = series.map(([labels, all]): Sample => [
    labels,
    Math.max(...all.map(({ oldestWaitingMs }) => oldestWaitingMs)) / 1_000,
  ])
  const histogram = (name: string, help: string, field: 'waitMs' | 'runMs'): Metric => ({
    name,
    help,
    type: 'histogram',
    samples: series.map(([labels, all]) => [labels, merge(all.map(stats => stats[field]))]),
  })
  return [
    gauge(
      'conclave_queue_tasks',
      'Tasks by state.',
      STATES.flatMap(state => sums(stats => stats[state], { state })),
    ),
    gauge('conclave_queue_oldest_waiting_seconds', 'How long the oldest waiting task has been due.', ages),
    gauge(
      'conclave_queue_stalled',
      '1 if no node can run some of these tasks.',
      sums(({ stalled }) => Number(stalled !== undefined)),
    ),
    counter(
      'conclave_queue_added_total',
      'Tasks that were added.',
      sums(({ added }) => added),
    ),
    counter(
      'conclave_queue_ended_total',
      'Tasks that have ended, by outcome.',
      OUTCOMES.flatMap(outcome => sums(stats => stats[outcome], { outcome })),
    ),
    counter(
      'conclave_queue_retries_total',
      'Failed attempts of tasks and steps that another attempt follows.',
      sums(({ retried }) => retried),
    ),
    histogram('conclave_queue_wait_seconds', 'How long tasks were due before a worker got them.', 'waitMs'),
    histogram('conclave_queue_run_seconds', 'How long attempts took.', 'runMs'),
  ]
}

function merge(all: readonly TaskNameStats['runMs'][]): Histogram {
  return {
    bounds: BOUNDS_SECONDS,
    counts: all[0]!.counts.map((_, bucket) => sum(all.map(({ counts }) => counts[bucket]!))),
    sum: sum(all.map(({ sumMs }) => sumMs)) / 1_000,
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
