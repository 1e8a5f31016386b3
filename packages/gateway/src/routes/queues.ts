import type { Cluster, NewQueuedTask } from '@conclave/cluster'
import { parseTime, type Clock } from '@conclave/core'
import { z } from 'zod'
import {
  AddedTask,
  AddQuery,
  LeaderQuery,
  ListQuery,
  NewTask,
  NewTasks,
  QueuedTaskPage,
} from '../contract/queued-tasks.ts'
import { QueueDetails, QueueName, SettingChanges, SweptDeadLetters } from '../contract/queues.ts'
import { HttpError } from '../http/problem.ts'
import { refuseBody } from '../http/request.ts'
import { route, type Route } from '../http/route.ts'
import { boundedAdd } from '../queues/bounded-add.ts'
import { taskDetailsOf } from '../queues/task-details.ts'
import { filterOf } from '../queues/task-filter.ts'

const PAUSES = [
  ['pause', true, 'Hand out no more tasks of a queue; it still accepts tasks'],
  ['resume', false, 'End the pause of a queue'],
] as const

const SWEEPS = [
  ['retry', 'retryDead', 'Run all dead letters of a queue again'],
  ['discard', 'discardDead', 'Remove all dead letters of a queue'],
] as const

/** Operations on queues. Reading creates nothing in a cluster without queues. */
export function queueRoutes(cluster: Cluster, clock: Clock): readonly Route[] {
  const request = { params: QueueName, query: LeaderQuery }
  return [
    route({
      method: 'GET',
      path: '/queues',
      summary: 'List the queues with their figures and settings',
      request: { query: LeaderQuery },
      result: z.array(QueueDetails),
      handle: ({ query, signal }) => cluster.queues.list({ timeoutMs: query.waitMs, signal }),
    }),
    route({
      method: 'GET',
      path: '/queues/{name}',
      summary: 'Read the figures and settings of a queue',
      request,
      result: QueueDetails,
      async handle({ params: { name }, query, signal }) {
        const all = await cluster.queues.list({ timeoutMs: query.waitMs, signal })
        const queue = all.find(each => each.name === name)
        if (queue === undefined) throw new HttpError(404, `nobody has used a queue '${name}'`)
        return queue
      },
    }),
    route({
      method: 'PATCH',
      path: '/queues/{name}/settings',
      summary: 'Change settings of a queue, for the whole cluster',
      request: { params: QueueName, body: SettingChanges },
      handle: ({ params, body, signal }) => cluster.queue(params.name).configure(body, { signal }),
    }),
    ...PAUSES.map(([operation, isPaused, summary]) =>
      route({
        method: 'POST',
        path: `/queues/{name}/${operation}`,
        summary,
        request: { params: QueueName },
        handle: ({ params, signal }) => cluster.queue(params.name).configure({ isPaused }, { signal }),
      }),
    ),
    route({
      method: 'POST',
      path: '/queues/{name}/tasks',
      summary: 'Add a task; it is durable when the answer comes. A full queue answers 429',
      request: { params: QueueName, query: AddQuery, body: NewTask },
      result: AddedTask,
      status: 201,
      handle({ params: { name }, query: { waitMs, encoding }, body, signal }) {
        const { task, input, ...options } = newTaskOf(body)
        return boundedAdd(clock, { queue: name, total: 1, waitMs, signal }, ending =>
          cluster.queue(name, { waitMs }).add(task, input, { ...options, encoding, signal: ending }),
        )
      },
    }),
    route({
      method: 'POST',
      path: '/queues/{name}/tasks/bulk',
      summary: 'Add tasks in order. If only the first ones fit, the answer is 507 and names them',
      request: { params: QueueName, query: AddQuery, body: NewTasks },
      result: z.array(AddedTask),
      status: 201,
      handle: ({ params: { name }, query: { waitMs, encoding }, body, signal }) =>
        boundedAdd(clock, { queue: name, total: body.length, waitMs, signal }, ending =>
          cluster.queue(name, { waitMs }).addMany(body.map(newTaskOf), { encoding, signal: ending }),
        ),
    }),
    route({
      method: 'GET',
      path: '/queues/{name}/tasks',
      summary: 'List the tasks of a queue that match a filter, in pages',
      request: { params: QueueName, query: ListQuery },
      result: QueuedTaskPage,
      async handle({ params, query: { waitMs, order, after, offset, limit, ...filter }, signal }) {
        const queue = cluster.queue(params.name)
        const wait = { timeoutMs: waitMs, signal }
        if (!(await cluster.queues.exist(wait))) return { tasks: [] }
        const { tasks, next } = await queue.list({
          ...filterOf(filter),
          order,
          after,
          offset,
          limit,
          ...wait,
        })
        return { tasks: tasks.map(taskDetailsOf), next }
      },
    }),
    ...SWEEPS.map(([operation, method, summary]) =>
      route({
        method: 'POST',
        path: `/queues/{name}/dead-letters/${operation}`,
        summary,
        request,
        result: SweptDeadLetters,
        async handle({ params, query, chunks, signal }) {
          // Any other body is ignored.
          const advice = `send a filter or dryRun to /queues/{name}/tasks/${operation}`
          await refuseBody(chunks, /"(filter|dryRun)"/, advice)
          return { count: await cluster.queue(params.name)[method]({ timeoutMs: query.waitMs, signal }) }
        },
      }),
    ),
  ]
}

function newTaskOf({ at, expiresAt, input = null, ...rest }: NewTask): NewQueuedTask {
  return { ...rest, input, at: timeOf(at), expiresAt: timeOf(expiresAt) }
}

function timeOf(time: NewTask['at']): Date | number | undefined {
  return typeof time === 'string' ? new Date(parseTime(time, 'invalid')!) : time
}
