import type { TaskKind } from '../../tasks/step-request.ts'

/** The same under every leader, because workers know their tasks by it. */
export function kindIdOf({
  queue,
  task,
  attempts,
  priority = 0,
  timeoutMs,
  needs = [],
  backoff,
  isMixed,
}: TaskKind): string {
  const options = isMixed
    ? `${attempts},mixed`
    : [attempts, priority, timeoutMs, backoff?.delayMs, backoff?.maxDelayMs].join()
  return `${queue}/${task}/${options}${needs.length === 0 ? '' : JSON.stringify(needs)}`
}
