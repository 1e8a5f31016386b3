import type { Cluster, Queue } from '@conclave/cluster'
import type { WaitOptions } from '@conclave/recipes'
import { z } from 'zod'
import { whole } from '../contract/quantities.ts'
import { LeaderQuery, ListQuery, QueuedTaskPage } from '../contract/queued-tasks.ts'
import { QueueName, QueueNames } from '../contract/queues.ts'
import {
  FailureGroupDetails,
  KeyBacklogDetails,
  QueueEventDetails,
  TaskCount,
  TaskProgressDetails,
  TaskFilterQuery,
} from '../contract/task-search.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'
import { taskDetailsOf, withPlainResults } from '../queues/task-details.ts'
import { filterOf } from '../queues/task-filter.ts'

/** Finds, counts and groups the tasks of queues. Reading creates nothing in a cluster without queues. */
export function taskSearchRoutes(cluster: Cluster): readonly Route[] {
  const filtered = { params: QueueName, query: LeaderQuery.extend(TaskFilterQuery.shape) }
  const queueOf = async (name: string, wait: WaitOptions): Promise<Queue | undefined> => {
    const queue = cluster.queue(name)
    return (await cluster.queues.exist(wait)) ? queue : undefined
  }
  return [
    route({
      method: 'GET',
      path: '/tasks',
      summary: 'Find the newest tasks of all queues and states by their key, order key or own id',
      request: {
        query: LeaderQuery.extend({
          key: TaskFilterQuery.shape.key.unwrap(),
          limit: whole(1, 1_000).optional().describe('Default 100.'),
        }),
      },
      result: QueuedTaskPage,
      async handle({ query: { key, limit, waitMs }, signal }) {
        const tasks = await cluster.queues.findByKey(key, { limit, timeoutMs: waitMs, signal })
        return { tasks: tasks.map(taskDetailsOf) }
      },
    }),
    route({
      method: 'GET',
      path: '/queue-tasks',
      summary: 'List the tasks of several queues that match a filter, in pages',
      request: { query: ListQuery.extend({ queues: QueueNames }) },
      result: QueuedTaskPage,
      async handle({ query: { queues, order, after, offset, limit, waitMs, ...filter }, signal }) {
        const options = { ...filterOf(filter), queues: queues?.split('/'), order, after, offset, limit }
        const { tasks, next } = await cluster.queues.tasks({ ...options, timeoutMs: waitMs, signal })
        return { tasks: tasks.map(taskDetailsOf), next }
      },
    }),
    route({
      method: 'GET',
      path: '/queue-task-count',
      summary: 'Count the tasks of several queues that match a filter',
      request: { query: filtered.query.extend({ queues: QueueNames }) },
      result: TaskCount,
      async handle({ query: { queues, waitMs, ...filter }, signal }) {
        const options = { ...filterOf(filter), queues: queues?.split('/') }
        return { count: await cluster.queues.count({ ...options, timeoutMs: waitMs, signal }) }
      },
    }),
    route({
      method: 'GET',
      path: '/queues/{name}/task-count',
      summary: 'Count the tasks of a queue that match a filter',
      request: filtered,
      result: TaskCount,
      async handle({ params, query, signal }) {
        const wait = { timeoutMs: query.waitMs, signal }
        const queue = await queueOf(params.name, wait)
        return { count: (await queue?.count({ ...filterOf(query), ...wait })) ?? 0 }
      },
    }),
    route({
      method: 'GET',
      path: '/queues/{name}/failure-groups',
      summary: 'Group the dead letters, or the tasks of another state, by task and error',
      request: filtered,
      result: z.array(FailureGroupDetails),
      async handle({ params, query, signal }) {
        const wait = { timeoutMs: query.waitMs, signal }
        const queue = await queueOf(params.name, wait)
        return (await queue?.failureGroups({ ...filterOf(query), ...wait })) ?? []
      },
    }),
    route({
      method: 'GET',
      path: '/queues/{name}/keys',
      summary: 'List the keys with the largest backlog',
      request: {
        params: QueueName,
        query: LeaderQuery.extend({ limit: whole(1, 1_000).optional().describe('Default 10.') }),
      },
      result: z.array(KeyBacklogDetails),
      async handle({ params, query: { limit, waitMs }, signal }) {
        const wait = { timeoutMs: waitMs, signal }
        const queue = await queueOf(params.name, wait)
        return (await queue?.backlogByKey({ limit, ...wait })) ?? []
      },
    }),
    route({
      method: 'GET',
      path: '/queues/{name}/events',
      summary: 'Follow the changes of all tasks of a queue, from added to ended',
      request: {
        params: QueueName,
        query: LeaderQuery.extend({
          results: z.stringbool().default(false).describe('Each `succeeded` event has its result.'),
          progress: z.stringbool().default(false).describe('Adds the events of the type `progress`.'),
        }),
      },
      result: z.union([...QueueEventDetails.options, TaskProgressDetails]),
      returns: 'application/x-ndjson',
      async handle({ params: { name }, query, signal }) {
        const wait = { timeoutMs: query.waitMs, signal }
        const queue = await queueOf(name, wait)
        if (queue === undefined) throw new HttpError(404, `nobody has used a queue '${name}'`)
        const events = queue.events({ results: query.results, progress: query.progress, signal })
        // After this answer, the leader keeps each change. An error has its own status only before the stream begins.
        await queue.count(wait).catch(async (error: unknown) => {
          await events.return?.()
          throw error
        })
        return query.results ? withPlainResults(events) : events
      },
    }),
  ]
}
