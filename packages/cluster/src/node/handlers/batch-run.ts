import type { Deferred } from '@conclave/core'
import type { Ending } from '../../base/tasks/outcome.ts'
import type { StepFunctions } from '../../base/tasks/step-functions.ts'
import { interruptionOf } from '../../base/tasks/task-abort.ts'
import { isError } from '../../base/tasks/task-error.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import { UnrecoverableError } from '../../base/tasks/unrecoverable-error.ts'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { runIsolated } from '../../run/thread/current-attempt.ts'

/** What the function of `batched` gets beside the inputs. */
export interface Batch {
  /** The context of each task, in the order of the inputs. A batch has no steps. */
  readonly tasks: readonly Omit<TaskContext, keyof StepFunctions>[]
  /** Aborts when all tasks of the batch are aborted, or when another worker may get one of them. */
  readonly signal: AbortSignal
}

export type BatchFunction = (inputs: unknown[], batch: Batch) => unknown

export interface Member {
  readonly input: unknown
  readonly context: TaskContext
  /** Absent if a program calls the handler itself, as a unit test does. */
  readonly attempt: RunningAttempt | undefined
  readonly result: Deferred<unknown>
  /** Depends on whether the batch has started. */
  onAbort: () => void
}

/** These aborts concern only their own task. */
const OWN_ABORTS: readonly unknown[] = ['TASK_CANCELLED', 'TASK_TIMEOUT']

/** Calls `run` at once, and settles each member. Calls `yieldTurn` when the batch has finished or is aborted. */
export function runBatch(run: BatchFunction, members: readonly Member[], yieldTurn: () => void): void {
  const controller = new AbortController()
  const { signal } = controller
  let live = members.length
  for (const member of members)
    member.onAbort = () => {
      const reason = member.context.signal.reason as { readonly abortCode?: unknown } | undefined
      const mayMove = member.attempt?.mayRestart !== false && !OWN_ABORTS.includes(reason?.abortCode)
      if (--live > 0 && !mayMove) return
      controller.abort(reason)
      yieldTurn()
    }
  // The abort of a neighbour is no failure of this task.
  const fail = (member: Member, error: unknown): void =>
    signal.aborted && !member.context.signal.aborted
      ? giveBack(member, interruptionOf('cutOff'), error)
      : member.result.reject(error)
  const call = async (): Promise<readonly unknown[]> => {
    const inputs = members.map(({ input }) => input)
    return listOf(await run(inputs, { tasks: members.map(withoutSteps), signal }), members.length)
  }
  const settle = (member: Member, result: unknown): Promise<void> =>
    Promise.resolve(result).then(
      item => (isError(item) ? fail(member, item) : member.result.resolve(item)),
      (error: unknown) => fail(member, error),
    )
  const batch = members.flatMap(({ attempt }) => attempt ?? [])
  const traced = batch.flatMap(({ diagnostics }) => diagnostics ?? [])
  void runIsolated({ batch, yieldTurn }, () => traced[0]?.aroundBatch?.(traced, call) ?? call())
    .then(
      results => Promise.all(members.map((member, at) => settle(member, results[at]))),
      (error: unknown) => members.forEach(member => fail(member, error)),
    )
    .then(yieldTurn)
}

/** Returns the task to the leader without using an attempt. Middleware sees `error`, and so does a step. */
export function giveBack({ attempt, result }: Member, ending: Ending, error: unknown): void {
  if (attempt !== undefined && attempt.replay === undefined) attempt.forcedEnding ??= ending
  result.reject(error)
}

/** Returns the context without its step functions. A task that parks would keep its batch from ending. */
function withoutSteps({ context }: Member): Batch['tasks'][number] {
  const {
    step: _step,
    spawn: _spawn,
    map: _map,
    sleep: _sleep,
    restart: _restart,
    waitFor: _waitFor,
    ...rest
  } = context
  return rest
}

/** Anything but a list or an error counts as no result, so a batch can return the promise of a database call. */
function listOf(results: unknown, count: number): readonly unknown[] {
  if (isError(results)) throw results
  if (!Array.isArray(results)) return []
  if (results.length === count) return results
  // The tasks fail for good. The work is done, and another attempt would repeat it.
  throw new UnrecoverableError(
    `a batch of ${count} has returned a list of ${results.length}: return one result for each task, or nothing`,
  )
}
