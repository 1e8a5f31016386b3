import { MAX_TIMER_MS, messageOf, UsageError } from '@conclave/core'
import { checkTaskName, taskNameError } from '../base/tasks/task-names.ts'
import { checkByRules, TASK_RULES, SIGNAL, UNCHECKED, type Rules } from '../base/tasks/option-rules.ts'
import { encodeValue, type ValueEncoding } from '../base/tasks/value-encoding.ts'
import { MAX_CALL_CHARS } from '../base/tasks/task.ts'
import type { CallRequest } from './caller.ts'

export interface CallOptions {
  /** How long to wait for the answer, in milliseconds. Default 30,000, and with a hub `outageMs`. */
  readonly timeoutMs?: number | undefined
  /**
   * The maximum number of nodes that may start the call. If a node dies, another node runs the task again. With 1, the
   * task runs at most once. Default 3.
   */
  readonly attempts?: number | undefined
  /**
   * Whether the servers store the call and its result, as a task in the queue `conclave.calls`. Then the task also runs if this
   * process dies, and a task that throws runs again. Default `false`.
   */
  readonly durable?: boolean | undefined
  /** How the input and the result travel. See `JobOptions.encoding`. Default `json`. */
  readonly encoding?: ValueEncoding | undefined
  /** Aborts the call, and the `signal` of the task. */
  readonly signal?: AbortSignal | undefined
}

const CALL_RULES: Rules<CallOptions> = {
  // Callers compute this from a deadline, so it may have a fraction.
  timeoutMs: {
    isValid: value => Number(value) > 0 && Number(value) <= MAX_TIMER_MS,
    mustBe: `a number of milliseconds up to ${MAX_TIMER_MS}`,
  },
  attempts: TASK_RULES.attempts,
  durable: UNCHECKED,
  encoding: TASK_RULES.encoding,
  signal: SIGNAL,
}

/** Checks the arguments of a call. Throws `UsageError`. */
export function resolveCall(
  task: string,
  input: unknown,
  options: CallOptions,
  defaultMs = 30_000,
): CallRequest & { readonly durable: boolean } {
  checkByRules('call', options, CALL_RULES)
  if (typeof task !== 'string') throw taskNameError(String(task))
  checkTaskName(task)
  const { timeoutMs = defaultMs, attempts = 3, durable = false, encoding = 'json', signal } = options
  return { task, input: encodeInput(task, input, encoding), timeoutMs, attempts, durable, signal }
}

function encodeInput(task: string, input: unknown, encoding: ValueEncoding): string {
  let text: string
  try {
    text = encodeValue(input, 'input', encoding)
  } catch (error) {
    throw new UsageError(`the input of '${task}' cannot be written as JSON: ${messageOf(error)}`, error)
  }
  if (text.length <= MAX_CALL_CHARS) return text
  throw new UsageError(
    `the input of '${task}' has ${text.length} characters as JSON, the limit is ${MAX_CALL_CHARS}`,
  )
}
