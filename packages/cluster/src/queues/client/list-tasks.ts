import { checkOptions, UsageError } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { AMOUNT } from '../../tasks/option-rules.ts'
import { formatTaskId, parseTaskId, type TaskId } from '../../tasks/task-id.ts'
import type { TaskView, TaskViews } from '../model/messages.ts'
import type { Search } from '../model/questions.ts'
import { encodeFilter, FILTER_OPTIONS, isEndedState, isNarrow } from '../model/task-filter.ts'
import type { QueuedTaskInfo } from '../model/views.ts'
import type { QueueConnection } from './queue-connection.ts'
import type { LimitOptions, ListTasksOptions, TaskPage } from './queue.ts'
import { listedInfoOf } from './task-info.ts'

// These functions throw `UsageError` and `NoQueueLeaderError`.

const MAX_LISTED = 1_000
/** After this time, a search of the store returns what it has found, and where it goes on. */
const FILL_MS = 5_000

/** Returns one page of the tasks of a queue. */
export async function listTasks(
  connection: QueueConnection,
  queue: string,
  options: ListTasksOptions,
): Promise<TaskPage> {
  checkOptions('list', options, { ...FILTER_OPTIONS, order: true, after: true, limit: true })
  const { order = 'oldest' } = options
  if (order !== 'oldest' && order !== 'newest')
    throw new UsageError(`order is ${String(order)}; it must be oldest or newest`)
  const filter = encodeFilter(options)
  const [isEnded, isNewestFirst] = [isEndedState(filter.state), order === 'newest']
  const position = positionOf(options.after, isEnded, isNewestFirst)
  const search = { queue, filter, isNewestFirst, ...position, limit: limitOf(options, 100) }
  const { views, next, nextAtMs } = await fillPage(connection, search, waitOf(options))
  const tasks = views.map(listedInfoOf)
  if (next === undefined || !isEnded) return { tasks, next: next?.toString() }
  return { tasks, next: `${formatTaskId(next as TaskId)}${isNewestFirst ? `.${nextAtMs}` : ''}` }
}

export async function findByKey(
  connection: QueueConnection,
  key: string,
  options: LimitOptions,
): Promise<QueuedTaskInfo[]> {
  checkOptions('findByKey', options, { limit: true })
  const request = {
    type: 'findByKey',
    key: encodeFilter({ key: key ?? '' }).key!,
    limit: limitOf(options, 100),
  } as const
  if (!(await connection.hasQueues())) return []
  return (await connection.askCurrent<TaskView[]>(request, waitOf(options))).map(listedInfoOf)
}

/** The leader limits the work of one request, so a page may need several. */
async function fillPage(
  connection: QueueConnection,
  search: Search & { readonly queue: string },
  wait: WaitOptions,
): Promise<TaskViews> {
  const { clock } = connection.source.platform
  const untilMs = clock.nowMs() + Math.min(FILL_MS, (wait.timeoutMs ?? Infinity) / 2)
  let page = await ask(connection, search, wait)
  while (page.isCut === true && page.views.length < search.limit && clock.nowMs() < untilMs) {
    const rest = { after: page.next, afterMs: page.nextAtMs, limit: search.limit - page.views.length }
    const more = await ask(connection, { ...search, ...rest }, wait)
    page = { ...more, views: [...page.views, ...more.views] }
  }
  return page
}

/** A plain list uses the requests that a leader of the release 0.3.0 knows. */
function ask(
  connection: QueueConnection,
  search: Search & { readonly queue: string },
  wait: WaitOptions,
): Promise<TaskViews> {
  const { queue, filter, isNewestFirst, after, limit } = search
  if (isNewestFirst === true || isNarrow(filter))
    return connection.askCurrent({ type: 'search', ...search }, wait)
  const { state } = filter
  const [type, start] = isEndedState(state)
    ? (['listEnded', Number.MIN_SAFE_INTEGER] as const)
    : (['list', 0] as const)
  return connection.ask({ type, queue, state, after: after ?? start, limit }, wait)
}

function positionOf(
  after: string | undefined,
  isEnded: boolean,
  isNewestFirst: boolean,
): Pick<Search, 'after' | 'afterMs'> {
  if (after === undefined) return {}
  const [, id = '', atMs] = /^(\d+-\d+)(?:\.(\d{1,16}))?$/.exec(after) ?? []
  if (!isEnded && /^\d{1,15}$/.test(after)) return { after: Number(after) }
  if (isEnded && parseTaskId(id) !== undefined && isNewestFirst === (atMs !== undefined))
    return { after: parseTaskId(id), afterMs: Number(atMs ?? 0) }
  throw new UsageError(`after is '${after}'; it must be the field next of a page`)
}

export function limitOf({ limit }: LimitOptions, otherwise: number): number {
  if (limit === undefined) return otherwise
  if (AMOUNT.isValid(limit) && limit <= MAX_LISTED) return limit
  throw new UsageError(`limit is ${limit}; it must be a whole number from 1 to ${MAX_LISTED}`)
}

export function waitOf({ signal, timeoutMs }: WaitOptions): WaitOptions {
  return { signal, timeoutMs }
}
