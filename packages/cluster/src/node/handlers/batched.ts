import { realClock, UsageError } from '@conclave/core'
import { AMOUNT, checkByRules, DELAY, type Rules } from '../../base/tasks/option-rules.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import type { Batch } from './batch-run.ts'
import { Batcher, type BatchTerms } from './batcher.ts'

/** The options of `batched`. */
export interface BatchOptions {
  /** The most tasks in one batch, up to 10,000. Default 100. */
  readonly size?: number | undefined
  /** How long a batch waits for further tasks. A task waits for at most half of its `timeoutMs`, or of the time to its deadline. Default 50. */
  readonly waitMs?: number | undefined
}

const MAX_SIZE = 10_000
const RULES: Rules<BatchOptions> = {
  size: {
    isValid: value => AMOUNT.isValid(value) && Number(value) <= MAX_SIZE,
    mustBe: `a whole number from 1 to ${MAX_SIZE}`,
  },
  waitMs: DELAY,
}
const TERMS = new WeakMap<object, BatchTerms>()

/**
 * Makes a handler for `queue.work` that gets the inputs of several tasks at once. The worker runs up to `concurrency` batches.
 * Without that option it runs one, and starts another only for tasks that would miss their deadline.
 * `run` returns nothing, or a list with the result of each task, in which an `Error` fails that task. If `run` throws or returns an `Error`, all tasks of
 * the batch fail. Each task has its own attempts, and its last retry runs alone. Throws `UsageError`.
 *
 * @example
 * await cluster.queue('clicks').work({ save: batched(clicks => console.log(clicks.length), { size: 500 }) })
 */
export function batched<Input, Results>(
  run: (inputs: Input[], batch: Batch) => Results,
  options: BatchOptions = {},
): (
  input: Input,
  context: TaskContext,
) => Promise<Awaited<Results> extends readonly (infer Item)[] ? Exclude<Awaited<Item>, Error> : void> {
  if (typeof run !== 'function') throw new UsageError('batched takes a function that gets a list of inputs')
  checkByRules('batched', options, RULES)
  const terms = { run: run as BatchTerms['run'], size: options.size ?? 100, waitMs: options.waitMs ?? 50 }
  // A worker uses a batcher of its own. This one serves task modules, and handlers that wrap the function.
  const { handler } = new Batcher(terms, realClock)
  TERMS.set(handler, terms)
  return handler as (input: Input, context: TaskContext) => Promise<never>
}

/** Returns `undefined` for a handler that is not from `batched`. */
export function batchTermsOf(handler: object): BatchTerms | undefined {
  return TERMS.get(handler)
}
