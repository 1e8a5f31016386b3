import type { QueueStats, ReplicaDirectory } from '@conclave/cluster'
import { describeLoad, waitsOf } from '../../terminal/describe-queue.ts'
import { paint, shown, type Shown } from '../../terminal/shown.ts'

/** Names the queues that are stopped, or have waiting tasks or dead letters. */
export function describeQueues(
  queues: readonly QueueStats[] | null,
  directory?: ReplicaDirectory,
): readonly (Shown | string)[] {
  if (queues === null)
    return [shown`queues   ${paint('unknown, because no leader answers for them', 'warning')}`]
  if (queues.length === 0) return []
  return [
    `queues   ${queues.length}`,
    ...queues
      .filter(
        ({ waiting, dead, settings, waits }) =>
          waiting + dead > 0 || settings.isPaused || waits !== undefined,
      )
      .flatMap(queue => [
        shown`  ${queue.name}  ${describeLoad(queue)}`,
        ...waitsOf(queue, 'brief').map(
          reason => shown`    ${paint(`it waits: ${directory?.inText(reason) ?? reason}`, 'warning')}`,
        ),
      ]),
  ]
}
