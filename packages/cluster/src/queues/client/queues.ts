import { UsageError } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { checkQueueName } from '../../base/tasks/queue-options.ts'
import type { Omissible } from '../../base/tasks/step-functions.ts'
import type { TaskQuery } from '../model/task-filter.ts'
import type { QueuedTaskInfo, QueueFailure, QueueStats } from '../model/views.ts'
import { countTasks, findByKey, listTasks, queuesExist } from './list-tasks.ts'
import type { QueueConnection } from './queue-connection.ts'
import type { LimitOptions, PageOptions, TaskPage } from './queue.ts'
import { queueFailures } from './queue-events.ts'

/** Chooses the queues of `Queues.tasks` and `Queues.count`. */
export interface QueueChoice {
  /** Their names. Default: all queues. */
  readonly queues?: readonly string[] | undefined
}

/** All queues of a cluster. */
export interface Queues extends Omissible<{
  /**
   * Like `Queue.list`, for several queues.
   *
   * @example
   * await cluster.queues.tasks({ queues: ['mail', 'sms'], state: ['running', 'succeeded'], order: 'newest' })
   */
  tasks(options?: PageOptions & QueueChoice): Promise<TaskPage>
  /** Counts the tasks that `tasks` would return. */
  count(filter?: TaskQuery & QueueChoice & WaitOptions): Promise<number>
}> {
  /** Whether any process has used a queue of this cluster. It needs no leader, and creates nothing. */
  exist(options?: WaitOptions): Promise<boolean>
  /** Returns the state of each queue, sorted by name. Throws `NoQueueLeaderError` only if queues exist. */
  list(options?: WaitOptions): Promise<readonly QueueStats[]>
  /** Returns the newest tasks of all queues and states whose `key`, `orderKey` or own id is this string. */
  findByKey(key: string, options?: LimitOptions): Promise<readonly QueuedTaskInfo[]>
  /** Like `Queue.failures`, for all queues. */
  failures(options?: { readonly signal?: AbortSignal | undefined }): AsyncIterableIterator<QueueFailure>
}

export function queuesOf(connection: QueueConnection): Queues {
  const exist = (options?: WaitOptions): Promise<boolean> => queuesExist(connection, options)
  return {
    exist,
    list: async options => ((await exist(options)) ? connection.ask({ type: 'stats' }, options) : []),
    tasks: async ({ queues, ...options } = {}) => listTasks(connection, checked(queues), options),
    count: async ({ queues, ...options } = {}) => countTasks(connection, checked(queues), options),
    findByKey: (key, options = {}) => findByKey(connection, key, options),
    failures: (options = {}) => queueFailures(connection, undefined, options),
  }
}

function checked(queues: QueueChoice['queues']): QueueChoice['queues'] {
  if (queues !== undefined && !Array.isArray(queues)) throw new UsageError('queues must be a list of names')
  for (const name of queues ?? []) checkQueueName(name as string)
  return queues
}
