import type { EventsOptions } from '../../jobs/job-events.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import type { HubRequestOptions, HubRequests } from './hub-requests.ts'
import { checkStrictly } from '../../base/tasks/strict-options.ts'

/** Yields the events of a job or a task. After an outage, the hub begins again, so this skips what each worker has said. */
export async function* hubEvents(
  requests: HubRequests,
  name: 'job.events' | 'task.events',
  id: string,
  options: EventsOptions,
  more: HubRequestOptions = {},
): AsyncGenerator<TaskEvent, void, undefined> {
  checkStrictly('events', options, { follow: true, signal: true })
  const latestMs = new Map<string, number>()
  let seenMs = new Map<string, number>()
  const mayRepeat = (): boolean => ((seenMs = new Map(latestMs)), true)
  for await (const item of requests.read(name, [id, options.follow], {
    ...more,
    signal: options.signal,
    mayRepeat,
  })) {
    const event = item as TaskEvent
    if (event.type !== 'dropped') {
      if (event.atMs <= (seenMs.get(event.workerId) ?? -Infinity)) continue
      latestMs.set(event.workerId, event.atMs)
    }
    yield event
  }
}
