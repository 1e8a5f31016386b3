import type { FailureCauses } from '../../base/tasks/failure-causes.ts'
import { isOpen, type CallState } from './call-state.ts'

/**
 * Returns the calls that have made an attempt fail. `thrown` are those whose errors the task has thrown, and `last` is the call
 * whose end the task has got last.
 */
export function causesOf(
  calls: readonly CallState[],
  thrown: readonly CallState[],
  last: CallState | undefined,
): FailureCauses {
  if (last === undefined) return { unhandled: [], others: [] }
  return thrown.length > 0 ? causesAmongFailures(calls, thrown, last) : causesAmongSleeps(calls, last)
}

/** Returns the calls that would lose a race against a sleep that ends now. */
export function rivalsOfSleep(calls: readonly CallState[]): CallState[] {
  return calls.filter(each => each.call.kind !== 'sleep' && each.lostTo === undefined && isOpen(each))
}

/**
 * A task that begins a call after a failure, and throws only when that call has ended, may have undone earlier work. A pool
 * begins further calls too, but the task does not wait for them.
 */
function causesAmongFailures(
  calls: readonly CallState[],
  thrown: readonly CallState[],
  last: CallState,
): FailureCauses {
  const isHandled = ({ awaitedAt = 0, deliveredAt = 0 }: CallState): boolean =>
    last.begunAt >= Math.max(awaitedAt, deliveredAt)
  // Otherwise the repeated call would race a sleep that is over.
  const withSleeps = (failures: readonly CallState[]): string[] => {
    const names = new Set(namesOf(failures))
    const hasLost = (each: CallState): boolean => each.call.kind === 'sleep' && names.has(each.lostTo ?? '')
    return [...names, ...namesOf(calls.filter(each => hasLost(each) && isOpen(each)))]
  }
  const isPlain = ({ call }: CallState): boolean => call.kind === 'job' || isPlainStep(call)
  return {
    unhandled: withSleeps(thrown.filter(each => isPlain(each) && !isHandled(each))),
    others: withSleeps(thrown.filter(each => !isPlain(each) || isHandled(each))),
  }
}

/** The task has thrown an error of its own. A sleep is the cause if it has ended the wait for a call that is still open. */
function causesAmongSleeps(calls: readonly CallState[], last: CallState): FailureCauses {
  const hasBeaten = (
    { overtaken = [] }: CallState,
    isWanted: (call: CallState['call']) => boolean,
  ): boolean => overtaken.some(each => isOpen(each) && isWanted(each.call))
  const isUnhandled = hasBeaten(last, isPlainStep)
  const others = calls.filter(sleep =>
    sleep === last
      ? !isUnhandled && hasBeaten(sleep, () => true)
      : hasBeaten(sleep, ({ kind }) => kind === 'step'),
  )
  return { unhandled: isUnhandled ? [last.call.name] : [], others: namesOf(others) }
}

/** Whether the attempts of the task repeat this call. */
function isPlainStep(call: CallState['call']): boolean {
  return call.kind === 'step' && call.attempts === undefined
}

function namesOf(calls: readonly CallState[]): string[] {
  return calls.map(({ call }) => call.name)
}
