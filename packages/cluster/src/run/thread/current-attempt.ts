import { AsyncLocalStorage } from 'node:async_hooks'
import { RunningAttempt } from './attempt.ts'

/** The code of a step's function. */
interface StepScope {
  readonly attempt: RunningAttempt
  readonly step: string
}

/** The code of a batch, which belongs to no single attempt. */
interface BatchScope {
  readonly attempt?: undefined
  readonly batch: readonly RunningAttempt[]
}

/** All hosts of a thread share one storage, because each storage slows down every promise of the thread. */
export const attemptScope: AsyncLocalStorage<RunningAttempt | StepScope | BatchScope | undefined> =
  new AsyncLocalStorage()

/** Returns the attempt whose code runs. */
export function currentAttempt(): RunningAttempt | undefined {
  const scope = attemptScope.getStore()
  return scope instanceof RunningAttempt ? scope : scope?.attempt
}

/** Returns the attempts that cannot end before the running code does. */
export function currentAttempts(): readonly RunningAttempt[] {
  const own = currentAttempt()
  return own === undefined ? ((attemptScope.getStore() as BatchScope | undefined)?.batch ?? []) : [own]
}

/** Returns the name of the step whose function runs. */
export function currentStep(): string | undefined {
  return (attemptScope.getStore() as Partial<StepScope> | undefined)?.step
}
