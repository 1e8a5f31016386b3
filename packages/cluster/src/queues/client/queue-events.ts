import { shutdownOf } from '@conclave/client'
import { AsyncQueue, ClosedError } from '@conclave/core'
import { checkByRules, FLAG } from '../../base/tasks/option-rules.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import { formatTaskId } from '../../base/tasks/task-id.ts'
import type { QueueEvent, QueueEventsOptions, TaskProgress } from '../model/insights.ts'
import type { QueueFailure } from '../model/views.ts'
import type { Change, FeedTopic } from '../model/questions.ts'
import type { QueueConnection } from './queue-connection.ts'
import { resultOf } from './task-info.ts'
import { checkStrictly } from '../../base/tasks/strict-options.ts'

/** A slow reader of `failures` misses the failures beyond this backlog. */
const MAX_UNREAD_FAILURES = 10_000

type Event = QueueEvent | TaskProgress

export function queueEvents(
  connection: QueueConnection,
  queue: string,
  options: QueueEventsOptions,
): AsyncIterableIterator<Event> {
  checkStrictly('events', options, { results: true, progress: true, signal: true })
  const { results = false, progress = false, signal } = options
  checkByRules('events', { results, progress }, { results: FLAG, progress: FLAG })
  return follow(connection, { queue, results, progress }, signal)
}

/** Yields the `failure` of each event. It reads ahead, so a takeover loses nothing that is merely unread. */
export function queueFailures(
  connection: QueueConnection,
  queue: string | undefined,
  options: Pick<QueueEventsOptions, 'signal'>,
): AsyncIterableIterator<QueueFailure> {
  checkStrictly('failures', options, { signal: true })
  connection.assertOpen()
  const events = follow(connection, { queue, onlyFailures: true }, options.signal)
  const onReturn = (): void => void events.return!()
  const failures = new AsyncQueue<QueueFailure>({ maxItems: MAX_UNREAD_FAILURES, onReturn })
  const read = async (): Promise<void> => {
    for await (const event of events)
      if ('failure' in event && (queue ?? event.failure.queue) === event.failure.queue)
        failures.push(event.failure)
    failures.end()
  }
  read().catch((error: unknown) => failures.fail(error))
  return failures
}

/** Subscribes at once, so it sees this process's later adds. */
function follow(
  connection: QueueConnection,
  topic: FeedTopic,
  outer: AbortSignal | undefined,
): AsyncIterableIterator<Event> {
  const ended = new AbortController()
  const signal = outer === undefined ? ended.signal : AbortSignal.any([outer, ended.signal])
  const first = connection.askChanges(topic, undefined, signal)
  first.catch(() => {})

  async function* read(): AsyncGenerator<Event, void, undefined> {
    connection.streams.set(ended, {
      signal: outer,
      latestRequest: shutdownOf(connection.source.zk).requests.latest,
    })
    try {
      for (let answer = await first; ;) {
        if (answer.hasMissed) yield { type: 'missed' }
        for (const change of answer.changes) {
          if (signal.aborted) return
          yield eventOf(change)
        }
        answer = await connection.askChanges(topic, { feed: answer.feed, next: answer.next }, signal)
      }
    } catch (error) {
      if (!signal.aborted && !(error instanceof ClosedError)) throw error
    } finally {
      connection.streams.delete(ended)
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

function eventOf([type, id, task, atMs, { failure, ownId, value } = {}]: Change): Event {
  const head = { id: formatTaskId(id), task, atMs }
  const named = ownId === undefined ? head : { ...head, ownId }
  if (type === 'progress') return { type, ...named, progress: JSON.parse(value!) }
  if (value !== undefined) return { type, ...named, ...resultOf(value) }
  const error = failure && (JSON.parse(failure.error) as TaskError)
  return { type, ...named, ...(failure && error && { failure: { ...head, ...failure, error } }) }
}
