import type { TaskKind } from '../../base/tasks/step-request.ts'

/** Identifies a kind to the workers, so every leader must compute the same id. */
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
