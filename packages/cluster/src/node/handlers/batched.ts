import { realClock, UsageError } from '@conclave/core'
import { AMOUNT, checkByRules, DELAY, type Rules } from '../../tasks/option-rules.ts'
import type { TaskContext } from '../../tasks/task.ts'
import { Batcher, type Batch, type BatchTerms } from './batcher.ts'

/** The options of `batched`. */
export interface BatchOptions {
  /** The most tasks in one batch, up to 10,000. Default 100. */
  readonly size?: number | undefined
  /** How long a batch that could begin waits for further tasks. A task waits for at most half of its `timeoutMs`. Default 50. */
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
 * Makes a handler for `queue.work` that gets the inputs of several tasks at once. The worker's `concurrency` then counts batches.
 * `run` returns nothing, or a list with the result of each task, in which an `Error` fails that task. If `run` throws, all tasks of
 * the batch fail. Each task has its own attempts. Throws `UsageError`.
 *
 * @example
 * await cluster.queue('clicks').work({ save: batched(clicks => database.insert(clicks), { size: 500 }) })
 */
export function batched<Input, Output = void>(
  run: (
    inputs: Input[],
    batch: Batch,
  ) => void | readonly (Output | Error)[] | PromiseLike<void | readonly (Output | Error)[]>,
  options: BatchOptions = {},
): (input: Input, context: TaskContext) => Promise<Output> {
  if (typeof run !== 'function') throw new UsageError('batched takes a function that gets a list of inputs')
  checkByRules('batched', options, RULES)
  const terms = { run: run as BatchTerms['run'], size: options.size ?? 100, waitMs: options.waitMs ?? 50 }
  // A worker uses a batcher of its own. This one serves task modules, and handlers that wrap the function.
  const shared = new Batcher(terms, realClock, () => Infinity)
  const handler = (input: Input, context: TaskContext): Promise<Output> =>
    shared.add(input, context) as Promise<Output>
  TERMS.set(handler, terms)
  return handler
}

/** Returns `undefined` for a handler that is not from `batched`. */
export function batchTermsOf(handler: object): BatchTerms | undefined {
  return TERMS.get(handler)
}
