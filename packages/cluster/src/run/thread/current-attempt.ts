import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { CONCLAVE_VERSION } from '@conclave/core'
import type { StepTries } from '../steps/replay.ts'
import type { RunningAttempt } from './attempt.ts'

/** The code of a step's function. */
interface StepScope {
  readonly attempt: RunningAttempt
  readonly step: string
  readonly tries: StepTries | undefined
}

/** The code of a batch, which belongs to no single attempt. */
export interface BatchScope {
  readonly attempt?: undefined
  readonly batch: readonly RunningAttempt[]
  /** Lets the next batch start, because this batch may be waiting for its tasks. */
  readonly yieldTurn: () => void
}

type Scope = RunningAttempt | StepScope | BatchScope | undefined

/** A task thread's bundle and the library that a task module imports each contain this file. Other releases have other scopes. */
const STORAGE = Symbol.for(`conclave.attemptScope@${CONCLAVE_VERSION}`)
const globals = globalThis as { [STORAGE]?: AsyncLocalStorage<Scope> }

/** All hosts of a thread share one storage, because each storage slows down every promise of the thread. */
const attemptScope = (globals[STORAGE] ??= new AsyncLocalStorage<Scope>())

/** Runs users' code in an async resource of its own, so that its `enterWith` reaches no other task. */
export function runIsolated<T>(scope: Scope, run: () => T): T {
  // The scope comes first, because `HolderDisplay` reads it when the resource is entered.
  return attemptScope.run(scope, () => new AsyncResource('ConclaveTask').runInAsyncScope(run))
}

/** Runs a listener in the present async context, but not as a part of that context's attempt. */
export function runAsListener<T>(run: () => T): T {
  return attemptScope.run(undefined, run)
}

/** Leaves the async context of a calling task, so that a worker or a batcher that it creates cannot pass that context on. */
export function runOutsideTasks<T>(run: () => T): T {
  const [attempt] = currentAttempts()
  return attempt === undefined ? run() : attempt.services.runInHostContext(run)
}

export function currentBatch(): BatchScope | undefined {
  const scope = attemptScope.getStore()
  return scope !== undefined && 'batch' in scope ? scope : undefined
}

/** Returns the attempt whose code runs. */
export function currentAttempt(): RunningAttempt | undefined {
  const scope = attemptScope.getStore()
  return scope !== undefined && 'spec' in scope ? scope : scope?.attempt
}

/** Returns the attempts that cannot end before the running code does. */
export function currentAttempts(): readonly RunningAttempt[] {
  const own = currentAttempt()
  return own === undefined ? (currentBatch()?.batch ?? []) : [own]
}

/** Returns the name of the step whose function runs. */
export function currentStep(): string | undefined {
  return (attemptScope.getStore() as Partial<StepScope> | undefined)?.step
}

export function currentStepTries(): StepTries | undefined {
  return (attemptScope.getStore() as Partial<StepScope> | undefined)?.tries
}
