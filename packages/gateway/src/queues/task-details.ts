import { toPlainData, type QueuedTaskInfo } from '@conclave/cluster'
import type { QueuedTaskDetails } from '../contract/queued-tasks.ts'

/** Converts the rich values of a task to JSON. @internal */
export function taskDetailsOf(task: QueuedTaskInfo): QueuedTaskDetails {
  return {
    ...task,
    history: task.history,
    input: toPlainData(task.input),
    result: toPlainData(task.result),
    steps: task.steps.map(step => ({ ...step, value: toPlainData(step.value) })),
  }
}

/** Converts the rich results in the events of a queue to JSON. @internal */
export async function* withPlainResults<Event extends object>(
  events: AsyncIterable<Event>,
): AsyncGenerator<Event> {
  for await (const event of events)
    yield 'result' in event ? { ...event, result: toPlainData(event.result) } : event
}
