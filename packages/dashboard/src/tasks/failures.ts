import type { ErrorDetails, QueuedTaskDetails, StepDetails } from '@conclave/gateway'

type Task = Pick<QueuedTaskDetails, 'error' | 'endedAtMs' | 'steps' | 'history'>

export interface TaskFailure {
  readonly error: ErrorDetails
  readonly atMs: number
  /** Absent if the task has failed outside of its steps. */
  readonly step?: StepDetails | undefined
}

/**
 * The failures that explain the state of a task, the oldest first. The last error is often only a consequence of the first.
 * A flow may have overcome its very first failure, so the first failure of the step that stops it counts too.
 * `child` adds its own failures to its step, which knows only the child's last error.
 */
export function keyFailuresOf(task: Task, child?: Task & { readonly id: string }): readonly TaskFailure[] {
  const all = failuresOf(task, child)
  const last = lastFailureOf(task, all)
  if (last === undefined) return []
  const ofLastStep = all.find(({ step }) => step === last.step)
  // A flow may catch the error of a step, and throw another.
  const unresolved = all.find(({ step }) => step !== undefined && step.state !== 'succeeded')
  const earlier = all.filter(each => [all[0], unresolved, ofLastStep].includes(each))
  return [...earlier.filter(({ error, step }) => step !== last.step || !isSame(error, last.error)), last]
}

/** The step that has had this error, or its cause. */
export function stepWith(error: ErrorDetails, steps: readonly StepDetails[]): StepDetails | undefined {
  const step = steps.findLast(each => failuresOfStep(each).some(failure => isSame(failure.error, error)))
  return step ?? (error.cause === undefined ? undefined : stepWith(error.cause, steps))
}

/** A task has no error of its own while a step waits for its next attempt. */
function lastFailureOf(
  { error, endedAtMs, steps }: Task,
  all: readonly TaskFailure[],
): TaskFailure | undefined {
  if (error !== undefined) return { error, atMs: Infinity, step: stepWith(error, steps) }
  return endedAtMs === undefined ? all.findLast(({ step }) => step?.state === 'pending') : undefined
}

function failuresOf(
  { history, steps }: Task,
  child?: Task & { readonly id: string },
): readonly TaskFailure[] {
  const inSteps = steps.flatMap(step => [
    ...(child !== undefined && step.childId === child.id
      ? failuresOf(child).map(each => ({ ...each, step }))
      : []),
    ...failuresOfStep(step),
  ])
  const inAttempts = history.flatMap(entry =>
    entry.type === 'attempt' && entry.error !== undefined
      ? { error: entry.error, atMs: entry.endedAtMs ?? Infinity, step: stepWith(entry.error, steps) }
      : [],
  )
  return [...inSteps, ...inAttempts].toSorted((a, b) => a.atMs - b.atMs)
}

function failuresOfStep(step: StepDetails): readonly TaskFailure[] {
  return [...(step.failedAttempts ?? []), step].flatMap(({ error, endedAtMs = Infinity }) =>
    error === undefined ? [] : { error, atMs: endedAtMs, step },
  )
}

function isSame(a: ErrorDetails, b: ErrorDetails): boolean {
  return a.name === b.name && a.message === b.message
}
