import { checkOptions, orAborted } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'
import type { QueuedTaskInfo, QueueFailure, QueueStats } from '../model/views.ts'
import { findByKey } from './list-tasks.ts'
import type { QueueConnection } from './queue-connection.ts'
import type { LimitOptions } from './queue.ts'

/** All queues of a cluster. */
export interface Queues {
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
  const exist = (options: WaitOptions = {}): Promise<boolean> =>
    limited(connection.source.platform.clock, 'looking for queues', options, signal =>
      orAborted(connection.hasQueues(), signal),
    )
  return {
    exist,
    list: async options => ((await exist(options)) ? connection.ask({ type: 'stats' }, options) : []),
    findByKey: (key, options = {}) => findByKey(connection, key, options),
    failures(options = {}) {
      checkOptions('failures', options, { signal: true })
      return connection.follow(undefined, options.signal)
    },
  }
}
