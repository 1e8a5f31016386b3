import type { QueueStats, QueueWait } from '@conclave/cluster'
import { count, duration } from '@conclave/host/base/wording'
import { describeMove, timeOf } from './output.ts'
import { joinShown, paint, type Shown } from './shown.ts'

/** The reasons why no node can run some tasks of the queue. */
export function stallsOf({ tasks }: QueueStats): readonly string[] {
  return [...new Set(tasks.flatMap(({ stalled }) => stalled ?? []))]
}

/** `a RetryLaterError has stopped the key (key 'acme', until 2030-01-01T00:00:00Z)`. */
export function describeWait({ message, key, taskId, untilMs, absence }: QueueWait): string {
  const facts = [
    key !== undefined && `key '${key}'`,
    taskId !== undefined && `task ${taskId}`,
    absence === undefined
      ? untilMs !== undefined && `until ${timeOf(untilMs)}`
      : `worker ${absence.workerId}, absent since ${timeOf(absence.sinceMs)}; ${describeMove(absence)}`,
  ].filter(Boolean)
  return facts.length === 0 ? message : `${message} (${facts.join(', ')})`
}

/** Why tasks of the queue wait, except for a pause, which its state shows. `brief` names one key for each reason. */
export function waitsOf(queue: QueueStats, length: 'brief' | 'full'): readonly string[] {
  return (queue.waits ?? [])
    .filter(
      (wait, at, all) => length === 'full' || all.findIndex(({ message }) => message === wait.message) === at,
    )
    .flatMap(wait => (wait.reason === 'paused' ? [] : describeWait(wait)))
}

/** What a queue holds: `paused, 3 waiting (the oldest for 2 min), 1 dead letter`. */
export function describeLoad(queue: QueueStats): Shown {
  const { waiting, dead, oldestWaitingMs, settings } = queue
  const age = oldestWaitingMs < 1_000 ? '' : ` (the oldest for ${duration(oldestWaitingMs)})`
  const parts = [
    ...(settings.isPaused ? [paint('paused', 'warning')] : []),
    ...(waiting > 0 ? [`${waiting.toLocaleString('en')} waiting${age}`] : []),
    ...(['running', 'delayed', 'parked'] as const)
      .filter(state => queue[state] > 0)
      .map(state => `${queue[state].toLocaleString('en')} ${state}`),
    ...(dead > 0 ? [paint(count(dead, 'dead letter'), 'bad')] : []),
  ]
  return joinShown(parts.length === 0 ? ['empty'] : parts, ', ')
}
