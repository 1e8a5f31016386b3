import { isCount, UsageError } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { AMOUNT } from '../../base/tasks/option-rules.ts'
import { within } from '../../base/znodes/within.ts'
import type { FailureGroup } from '../model/insights.ts'
import type { TaskView, TaskViews } from '../model/messages.ts'
import type { Search } from '../model/questions.ts'
import { encodeFilter, FILTER_OPTIONS, splitFilter, type TaskQuery } from '../model/task-filter.ts'
import type { QueuedTaskInfo } from '../model/views.ts'
import { continued, joinPages } from './list-pages.ts'
import type { QueueConnection } from './queue-connection.ts'
import type { LimitOptions, PageOptions, TaskPage } from './queue.ts'
import { listedInfoOf } from './task-info.ts'
import { checkStrictly, waitOptionsError } from '../../base/tasks/strict-options.ts'

// These functions throw `UsageError` and `NoQueueLeaderError`.

const MAX_LISTED = 1_000
/** After this time, a search of the store returns what it has found, and where it goes on. */
const FILL_MS = 5_000

/** One queue, some queues, or with `undefined` all queues. */
export type Scope = string | readonly string[] | undefined

/** Returns one page of tasks. Its `next` has a position for the tasks, for the outcomes, or for both. */
export async function listTasks(
  connection: QueueConnection,
  scope: Scope,
  options: PageOptions,
): Promise<TaskPage> {
  checkStrictly('list', options, { ...FILTER_OPTIONS, order: true, after: true, offset: true, limit: true })
  limitOf(options, 0)
  let { after } = options
  for (let left = offsetOf(options); left > 0;) {
    const skipped = await readPage(connection, scope, {
      ...options,
      after,
      limit: Math.min(left, MAX_LISTED),
    })
    if (skipped.next === undefined) return { tasks: [] }
    left -= skipped.tasks.length
    after = skipped.next
  }
  return readPage(connection, scope, after === options.after ? options : { ...options, after })
}

/** The string of a URL's query counts as its number. */
function offsetOf({ offset = 0 }: PageOptions): number {
  if (isCount(Number(offset))) return Number(offset)
  throw new UsageError(`offset is ${String(offset)}; it must be a whole number from 0`)
}

async function readPage(connection: QueueConnection, scope: Scope, options: PageOptions): Promise<TaskPage> {
  const { order = 'oldest', after } = options
  if (order !== 'oldest' && order !== 'newest')
    throw new UsageError(`order is ${String(order)}; it must be oldest or newest`)
  const common = { isNewestFirst: order === 'newest', limit: limitOf(options, 100) }
  const searches = continued(
    queriesOf(scope, options).map(query => ({ ...query, ...common })),
    after,
  )
  if (!(await mayHaveTasks(connection, scope, options))) return { tasks: [] }
  const pages: TaskViews[] = []
  // A task may end meanwhile, so the outcomes come last.
  for (const search of searches) pages.push(await fillPage(connection, search, waitOf(options)))
  const { views, next } = joinPages(searches, pages)
  return { tasks: views.map(listedInfoOf), next }
}

export async function countTasks(
  connection: QueueConnection,
  scope: Scope,
  options: TaskQuery & WaitOptions,
): Promise<number> {
  checkStrictly('count', options, FILTER_OPTIONS)
  const queries = queriesOf(scope, options)
  if (!(await mayHaveTasks(connection, scope, options))) return 0
  const counts = await Promise.all(
    queries.map(query => connection.askCurrent<number>({ type: 'count', ...query }, waitOf(options))),
  )
  return counts.reduce((sum, count) => sum + count)
}

export async function groupFailures(
  connection: QueueConnection,
  queue: string,
  options: TaskQuery & WaitOptions,
): Promise<FailureGroup[]> {
  checkStrictly('failureGroups', options, FILTER_OPTIONS)
  const [query, other] = queriesOf(queue, { ...options, state: options.state ?? 'dead' })
  if (other !== undefined)
    throw new UsageError(
      'failureGroups cannot mix succeeded, failed or cancelled with other states; ask twice',
    )
  return connection.askCurrent({ type: 'failureGroups', ...query! }, waitOf(options))
}

function queriesOf(scope: Scope, query: TaskQuery): Pick<Search, 'queue' | 'filter'>[] {
  const [queue, queues] = typeof scope === 'string' ? [scope] : [undefined, scope]
  return splitFilter({ ...encodeFilter(query), queues }).map(filter => ({ queue, filter }))
}

/** A search of several queues must not create their znodes. */
async function mayHaveTasks(connection: QueueConnection, scope: Scope, wait: WaitOptions): Promise<boolean> {
  return typeof scope === 'string' || queuesExist(connection, waitOf(wait))
}

export function queuesExist(connection: QueueConnection, options: WaitOptions = {}): Promise<boolean> {
  const error = waitOptionsError('this method of the queues', options)
  if (error !== undefined) return Promise.reject(error)
  return within(connection.clock, 'looking for queues', options, () => connection.hasQueues())
}

export async function findByKey(
  connection: QueueConnection,
  key: string,
  options: LimitOptions,
): Promise<QueuedTaskInfo[]> {
  checkStrictly('findByKey', options, { limit: true })
  const request = {
    type: 'findByKey',
    key: encodeFilter({ key: key ?? '' }).key!,
    limit: limitOf(options, 100),
  } as const
  if (!(await connection.hasQueues())) return []
  return (await connection.askCurrent<TaskView[]>(request, waitOf(options))).map(listedInfoOf)
}

/** The leader limits the work of one request, so a page may need several. */
async function fillPage(connection: QueueConnection, search: Search, wait: WaitOptions): Promise<TaskViews> {
  const { clock } = connection.source.platform
  const untilMs = clock.nowMs() + Math.min(FILL_MS, (wait.timeoutMs ?? Infinity) / 2)
  let page = await ask(connection, search, wait)
  while (page.isCut === true && page.views.length < search.limit && clock.nowMs() < untilMs) {
    const rest = { after: page.next, afterMs: page.nextAtMs, limit: search.limit - page.views.length }
    const more = await ask(connection, { ...search, ...rest }, wait)
    page = {
      ...more,
      views: [...page.views, ...more.views],
      positions: [...page.positions, ...more.positions],
    }
  }
  return page
}

function ask(connection: QueueConnection, search: Search, wait: WaitOptions): Promise<TaskViews> {
  return connection.askCurrent({ type: 'search', ...search }, wait)
}

export function limitOf({ limit }: LimitOptions, otherwise: number): number {
  if (limit === undefined) return otherwise
  if (AMOUNT.isValid(limit) && limit <= MAX_LISTED) return limit
  throw new UsageError(`limit is ${limit}; it must be a whole number from 1 to ${MAX_LISTED}`)
}

export function waitOf({ signal, timeoutMs }: WaitOptions): WaitOptions {
  return { signal, timeoutMs }
}
