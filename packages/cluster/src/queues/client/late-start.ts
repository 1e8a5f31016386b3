import { warnOnce } from '@conclave/core'
import type { TaskPlacing } from '../../base/tasks/step-request.ts'
import { skippedMsOf } from '../../base/tasks/test-clock.ts'
import type { QueueSource } from './leader-connection.ts'

export type WarningPorts = Pick<QueueSource, 'platform' | 'logger'>

/** Only warns, because the servers' clock may differ from this one, and a computed start may rightly miss its deadline. */
export function warnOfLateStart(
  { platform, logger }: WarningPorts,
  { queue, task }: { readonly queue: string; readonly task: string },
  { atMs, delayMs, expiresAtMs = Infinity, expiresInMs = Infinity }: TaskPlacing,
): void {
  if (atMs === undefined && !delayMs) return
  const nowMs = platform.clock.wallMs() + skippedMsOf(platform.clock)
  if ((atMs ?? nowMs + delayMs!) < Math.min(expiresAtMs, nowMs + expiresInMs)) return
  warnOnce(
    `a task '${task}' of the queue '${queue}' is set to start after its deadline, so it will expire without running`,
    logger,
  )
}
