import { TaskNotFoundError, type Cluster, type Queue, type QueuedTask } from '@conclave/cluster'
import { parseTime } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { LeaderQuery, TaskId } from '../contract/queued-tasks.ts'
import { QueueName } from '../contract/queues.ts'
import {
  BulkAction,
  BulkResult,
  ChangedFields,
  DryRunQuery,
  EndedWaits,
  SpreadAction,
  TaskRetry,
} from '../contract/task-control.ts'
import { HttpError } from '../http/problem.ts'
import { refuseBody } from '../http/request.ts'
import { route, type Route } from '../http/route.ts'
import { filterOf } from '../queues/task-filter.ts'

const BULK_ACTIONS = [
  ['cancel', 'cancelAll', BulkAction, 'Cancel the tasks that match a filter'],
  ['retry', 'retryAll', SpreadAction, 'Run the dead letters that match a filter again'],
  ['discard', 'discardAll', BulkAction, 'Remove the dead letters that match a filter'],
  ['remove', 'removeAll', BulkAction, 'Remove the tasks and the outcomes that match a filter'],
  ['run-now', 'runAllNow', SpreadAction, 'End the delay of the tasks that match a filter'],
] as const

const CLEARANCES = [
  ['POST', '/queues/{name}/empty', 'empty', 'Cancel all tasks of a queue, and remove its dead letters'],
  ['DELETE', '/queues/{name}', 'remove', 'Empty a queue, and forget its settings, totals and keys'],
] as const

/** Changes of single tasks, and actions on many. In a cluster without queues, they create nothing. */
export function taskControlRoutes(cluster: Cluster): readonly Route[] {
  const request = { params: TaskId, query: LeaderQuery }
  const change = async (
    {
      params: { id },
      query,
      signal,
    }: { params: { id: string }; query: { waitMs: number }; signal: AbortSignal },
    obstacle: string,
    apply: (task: QueuedTask, wait: WaitOptions) => Promise<boolean>,
  ): Promise<void> => {
    const [task, wait] = [cluster.task(id), { timeoutMs: query.waitMs, signal }]
    if (!(await cluster.queues.exist(wait))) throw new TaskNotFoundError(id)
    if (!(await apply(task, wait))) throw new HttpError(409, `task ${id} ${obstacle}`)
  }
  const count = async (
    { params, query, signal }: { params: { name: string }; query: { waitMs: number }; signal: AbortSignal },
    apply: (queue: Queue, wait: WaitOptions) => Promise<number>,
  ): Promise<BulkResult> => {
    const [queue, wait] = [cluster.queue(params.name), { timeoutMs: query.waitMs, signal }]
    return { count: (await cluster.queues.exist(wait)) ? await apply(queue, wait) : 0 }
  }
  return [
    route({
      method: 'POST',
      path: '/tasks/{id}/run-now',
      summary: 'End the delay or the backoff of a task',
      request,
      handle: call => change(call, 'is not delayed', (task, wait) => task.runNow(wait)),
    }),
    route({
      method: 'PATCH',
      path: '/tasks/{id}',
      summary: 'Change the time, the priority or the input of a task that does not run',
      request: { ...request, body: ChangedFields },
      handle(call) {
        const { at, ...rest } = call.body
        const changes = { ...rest, at: typeof at === 'string' ? new Date(parseTime(at, 'invalid')!) : at }
        return change(call, 'runs, or has ended', (task, wait) => task.change(changes, wait))
      },
    }),
    route({
      method: 'POST',
      path: '/tasks/{id}/retry',
      summary: 'Run a dead letter again, from the step that failed or from a chosen step',
      request: { ...request, body: TaskRetry.optional() },
      handle: call =>
        change(call, 'is not a dead letter', (task, wait) => task.retry({ ...call.body, ...wait })),
    }),
    route({
      method: 'DELETE',
      path: '/tasks/{id}',
      summary: 'Remove a task in any state, and free its own id',
      request,
      async handle({ params: { id }, query, signal }) {
        const [task, wait] = [cluster.task(id), { timeoutMs: query.waitMs, signal }]
        if (!(await cluster.queues.exist(wait)) || !(await task.remove(wait))) throw new TaskNotFoundError(id)
      },
    }),
    ...BULK_ACTIONS.map(([operation, method, body, summary]) =>
      route({
        method: 'POST',
        path: `/queues/{name}/tasks/${operation}`,
        summary,
        request: { params: QueueName, query: LeaderQuery, body },
        result: BulkResult,
        async handle(call) {
          const { filter: given, ...options } = call.body
          const filter = filterOf(given)
          return count(call, (queue, wait) => queue[method](filter, { ...options, ...wait }))
        },
      }),
    ),
    route({
      method: 'POST',
      path: '/queues/{name}/end-waits',
      summary: 'End the waits that tasks have asked for with a RetryLaterError',
      request: { params: QueueName, query: LeaderQuery, body: EndedWaits.optional() },
      result: BulkResult,
      handle: call => count(call, (queue, wait) => queue.endWaits({ ...call.body, ...wait })),
    }),
    ...CLEARANCES.map(([method, path, operation, summary]) =>
      route({
        method,
        path,
        summary,
        request: { params: QueueName, query: DryRunQuery },
        result: BulkResult,
        async handle(call) {
          await refuseBody(call.chunks, /[^\s{}]/, 'it touches all tasks, and ?dryRun=true only counts them')
          return count(call, (queue, wait) => queue[operation]({ dryRun: call.query.dryRun, ...wait }))
        },
      }),
    ),
  ]
}
