import type {
  DurationHistogram,
  QueueSettings,
  QueueStats,
  RateLimit,
  TaskCounts,
  TaskNameStats,
} from '@conclave/cluster'
import type { Command } from 'commander'
import { count, duration } from '@conclave/host/base/wording'
import { existingQueue, fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { describeLoad, stallsOf, waitsOf } from '../../terminal/describe-queue.ts'
import { print } from '../../terminal/line-writer.ts'
import { say, toJson } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { joinShown, paint, type Shown } from '../../terminal/shown.ts'
import { formatTable, type Column } from '../../terminal/table.ts'
import { part, queueArgument, type PartValues } from './part.ts'
import { sizeOf } from '../../terminal/size.ts'
import { exactDuration, formatFields, type Field } from './text.ts'

const COUNTS: readonly Column<TaskCounts & { readonly oldestWaitingMs: number }>[] = [
  ...(['waiting', 'running', 'delayed', 'parked', 'dead', 'succeeded', 'failed'] as const).map(
    (name): Column<TaskCounts> => ({
      title: name.toUpperCase(),
      isNumber: true,
      text: counts => counts[name].toLocaleString('en'),
      tone: ({ dead }) => (name === 'dead' && dead > 0 ? 'bad' : undefined),
    }),
  ),
  {
    title: 'OLDEST',
    isNumber: true,
    text: ({ waiting, oldestWaitingMs }) => (waiting === 0 ? '' : duration(oldestWaitingMs)),
  },
]

const QUEUE_COLUMNS: readonly Column<QueueStats>[] = [
  { title: 'QUEUE', text: ({ name }) => name },
  { title: 'STATE', text: stateOf, tone: queue => (stateOf(queue) === 'active' ? undefined : 'warning') },
  ...COUNTS,
]

const NAME_COLUMNS: readonly Column<TaskNameStats>[] = [
  { title: 'TASK', text: ({ task }) => task },
  ...COUNTS,
  { title: 'MEAN WAIT', isNumber: true, text: ({ waitMs }) => meanOf(waitMs) },
  { title: 'MEAN RUN', isNumber: true, text: ({ runMs }) => meanOf(runMs) },
]

export function listCommand(): Command {
  return part('list', 'list queues with their task counts').action((options: PartValues, command: Command) =>
    withCluster(options, command, async (cluster, signal) => {
      const queues = await fromLeader(cluster, cluster.queues.list({ signal }), signal)
      const whenEmpty = "The cluster has no queues: 'conclave queues add' creates one."
      await printRows(QUEUE_COLUMNS, queues, { ...options, whenEmpty })
      if (options.json === true) return
      for (const queue of queues)
        for (const reason of waitsOf(queue, 'brief')) say(`Queue ${queue.name} waits: ${reason}`)
    }),
  )
}

export function showCommand(): Command {
  return part('show', "show a queue's settings, and its metrics by task name")
    .addArgument(queueArgument())
    .action((name: string, options: PartValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const queue = await existingQueue(cluster, name, signal)
        await print(options.json === true ? toJson(queue) : describe(queue))
      }),
    )
}

function describe(queue: QueueStats): Shown {
  const { name, bytes, settings, tasks, stored, rememberedKeys, waitingForRoom } = queue
  const totals = (['added', 'succeeded', 'failed', 'cancelled', 'retried'] as const).map(
    total => `${queue[total].toLocaleString('en')} ${total}`,
  )
  const { failureTask } = settings
  const isPostponed = queue.waits?.some(({ reason }) => reason === 'retryLater') === true
  const fields = formatFields([
    ['queue', name],
    ['tasks', describeLoad(queue)],
    ...waitsOf(queue, 'full').map((reason): Field => ['it waits', paint(reason, 'warning')]),
    ['', isPostponed ? "'conclave queues end-waits' ends the waits after a RetryLaterError" : undefined],
    ['usable slots', queue.usableSlots?.toLocaleString('en')],
    ['totals', totals.join(', ')],
    ['expired', queue.expired ? `${queue.expired.toLocaleString('en')} of the failed tasks` : undefined],
    ['size', `${sizeOf(bytes)} of ${sizeOf(settings.maxBytes)}`],
    ['in the store', stored && `${count(stored.tasks, 'task')}, ${sizeOf(stored.bytes)}`],
    ['dedup keys', rememberedKeys ? `${rememberedKeys.toLocaleString('en')} of ended tasks` : undefined],
    ['waiting for room', waitingForRoom ? waitingForRoom.toLocaleString('en') : undefined],
    ...settingsOf(settings),
    ['names', settings.namesTakeTurns === true ? 'take turns' : undefined],
    ['failure task', failureTask && `${failureTask.task} in ${failureTask.queue ?? name}`],
    ['details', settings.keepDetails === true ? 'kept with each outcome' : undefined],
  ])
  return joinShown(tasks.length === 0 ? [fields] : [fields, formatTable(NAME_COLUMNS, tasks)], '\n\n')
}

function settingsOf(settings: QueueSettings): readonly Field[] {
  const { concurrency, rateLimit, keyConcurrency, keyRateLimit, retentionMs, deadLetterMs } = settings
  const rateOf = ({ max, durationMs }: RateLimit): string => `${max} in ${exactDuration(durationMs)}`
  return [
    ['concurrency', concurrency?.toString()],
    ['rate', rateLimit && rateOf(rateLimit)],
    ['key concurrency', keyConcurrency?.toString()],
    ['key rate', keyRateLimit && rateOf(keyRateLimit)],
    ['lease', settings.leaseMs === undefined ? undefined : exactDuration(settings.leaseMs)],
    ['retention', retentionMs === 0 ? 'none' : duration(retentionMs)],
    ['max outcomes', settings.maxOutcomes?.toString()],
    ['dead letter time', deadLetterMs === 0 ? 'none' : exactDuration(deadLetterMs)],
    ['max dead letters', settings.maxDeadLetters?.toString()],
  ]
}

function stateOf(queue: QueueStats): string {
  if (queue.settings.isPaused) return 'paused'
  if (queue.waits?.some(({ reason, key }) => reason === 'retryLater' && key === undefined)) return 'postponed'
  if (stallsOf(queue).length > 0) return 'stalled'
  return queue.bytes >= queue.settings.maxBytes ? 'full' : 'active'
}

function meanOf({ counts, sumMs }: DurationHistogram): string {
  const total = counts.reduce((sum, each) => sum + each, 0)
  return total === 0 ? '' : exactDuration(sumMs / total)
}
