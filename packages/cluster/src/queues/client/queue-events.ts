import { ClosedError } from '@conclave/core'
import { formatTaskId } from '../../tasks/task-id.ts'
import type { QueueEvent } from '../model/insights.ts'
import type { Changes, FeedPosition } from '../model/questions.ts'
import type { QueueConnection } from './queue-connection.ts'

/** Yields the changes of a queue's tasks. It subscribes at once, so it sees this process's later adds. */
export function queueEvents(
  connection: QueueConnection,
  queue: string,
  outer: AbortSignal | undefined,
): AsyncIterableIterator<QueueEvent> {
  const ended = new AbortController()
  const signal = outer === undefined ? ended.signal : AbortSignal.any([outer, ended.signal])
  const ask = (from: FeedPosition | undefined): Promise<Changes> =>
    connection.askCurrent({ type: 'changes', queue, from }, { signal, timeoutMs: Infinity })
  const first = ask(undefined)
  first.catch(() => {})

  async function* read(): AsyncGenerator<QueueEvent, void, undefined> {
    try {
      for (let answer = await first; ; answer = await ask({ feed: answer.feed, next: answer.next })) {
        if (answer.hasMissed) yield { type: 'missed' }
        for (const [type, id, task, atMs] of answer.changes) {
          if (signal.aborted) return
          yield { type, id: formatTaskId(id), task, atMs }
        }
      }
    } catch (error) {
      if (!signal.aborted && !(error instanceof ClosedError)) throw error
    }
  }

  const events = read()
  return {
    next: () => events.next(),
    // A generator would first wait for its pending answer.
    return: () => (ended.abort(), events.return()),
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
