import { AsyncLocalStorage } from 'node:async_hooks'
import { RunningAttempt } from './attempt.ts'

/** The code of a step's function. */
interface StepScope {
  readonly attempt: RunningAttempt
  readonly step: string
}

/** All hosts of a thread share one storage, because each storage slows down every promise of the thread. */
export const attemptScope: AsyncLocalStorage<RunningAttempt | StepScope | undefined> = new AsyncLocalStorage()

/** Returns the attempt whose code runs. */
export function currentAttempt(): RunningAttempt | undefined {
  const scope = attemptScope.getStore()
  return scope instanceof RunningAttempt ? scope : scope?.attempt
}

/** Returns the name of the step whose function runs. */
export function currentStep(): string | undefined {
  return (attemptScope.getStore() as Partial<StepScope> | undefined)?.step
}
