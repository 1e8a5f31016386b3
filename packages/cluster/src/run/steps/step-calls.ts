import { UsageError } from '@conclave/core'
import { traceOfSpawn } from '../../base/tasks/queue-diagnostics.ts'
import type { MapOptions } from '../../base/tasks/mapped-job.ts'
import {
  checkByRules,
  FLAG,
  without,
  JOB_LIMIT_RULES,
  TASK_RULES,
  type Rules,
} from '../../base/tasks/option-rules.ts'
import {
  checkQueueName,
  checkTaskOptions,
  kindOf,
  placingOf,
  QUEUED_TASK_RULES,
} from '../../base/tasks/queue-options.ts'
import type {
  RestartOptions,
  SpawnOptions,
  StepOptions,
  WaitForOptions,
} from '../../base/tasks/step-functions.ts'
import type { Restart } from '../../base/tasks/step-request.ts'
import { encodeValue, type ValueEncoding } from '../../base/tasks/value-encoding.ts'
import type { ChildCall, JobCall, StepCall } from './replay-events.ts'
import { checkStrictly } from '../../base/tasks/strict-options.ts'

// These functions check the arguments of a task's calls. They throw `UsageError`.

const MAP_RULES: Rules<MapOptions> = { ...TASK_RULES, ...JOB_LIMIT_RULES, allowFailures: FLAG }
/** Programs share one object of options between `submit` and `map`. The job checks these itself. */
const SUBMIT_ONLY = ['delayMs', 'retentionMs', 'distribution']
const STEP_RULES: Rules<StepOptions> = {
  attempts: TASK_RULES.attempts,
  backoff: TASK_RULES.backoff,
  timeoutMs: TASK_RULES.timeoutMs,
  encoding: TASK_RULES.encoding,
}
const RESTART_RULES: Rules<RestartOptions> = {
  delayMs: QUEUED_TASK_RULES.delayMs,
  encoding: TASK_RULES.encoding,
}
/** For a step that has only a `backoff`. */
const DEFAULT_STEP_ATTEMPTS = 3
const SPAWN_OPTIONS = ['queue', 'id']
const MAX_NAME_CHARS = 512
const DEFAULT_EVENT_TIMEOUT_MS = 30 * 86_400_000
/** Half of the latest time that a `Date` can have. */
const MAX_WAIT_MS = 4.32e15

export function stepCall(name: string, run: unknown, options: StepOptions | undefined): StepCall {
  checkName('a step', name)
  if (typeof run !== 'function')
    throw new UsageError(`the step '${name}' needs a function, such as () => work()`)
  if (options === undefined) return { kind: 'step', name }
  checkByRules('step', without(options, ['signal']), STEP_RULES)
  const { backoff } = options
  return { kind: 'step', name, attempts: stepAttemptsOf(options), backoff: backoff && { ...backoff } }
}

/** Returns `undefined` if the task's attempts repeat the step. */
export function stepAttemptsOf(options: StepOptions | undefined): number | undefined {
  return options?.attempts ?? (options?.backoff && DEFAULT_STEP_ATTEMPTS)
}

export function childCall(
  name: string,
  { task, input, parentQueue }: { task: string; input: unknown; parentQueue: string },
  options: SpawnOptions = {},
): ChildCall {
  checkName('a child', name)
  checkTaskOptions('spawn', options, SPAWN_OPTIONS)
  for (const key of ['id', 'dedupKey', 'debounceKey'])
    if ((options as Record<string, unknown>)[key] !== undefined)
      throw new UsageError(`spawn takes no ${key}, because a child belongs to one parent`)
  for (const key of ['expiresInMs', 'expiresAt'])
    if ((options as Record<string, unknown>)[key] !== undefined)
      throw new UsageError(`spawn takes no ${key}, because a workflow that has started does not expire`)
  if (options.queue !== undefined) checkQueueName(options.queue)
  const child = kindOf(options.queue ?? parentQueue, task, options)
  const line = encodeValue(input, 'input', options.encoding)
  const trace = traceOfSpawn()
  const placing = trace === undefined ? placingOf(options) : { ...placingOf(options), trace }
  return { kind: 'child', name, child, input: line, ...(placing && { placing }) }
}

export function jobCall(name: string, task: string, inputs: unknown, options: MapOptions = {}): JobCall {
  checkName('a job', name)
  checkByRules('map', without(options, SUBMIT_ONLY), MAP_RULES)
  if (typeof task !== 'string')
    throw new UsageError(`the job '${name}' needs a task: its name, or the exported function`)
  const isSource =
    typeof inputs === 'object' &&
    inputs !== null &&
    (Symbol.iterator in inputs || Symbol.asyncIterator in inputs)
  if (!isSource && typeof inputs !== 'function')
    throw new UsageError(
      `the inputs of the job '${name}' must be an array, an iterable, or a function that returns one`,
    )
  return { kind: 'job', name, task, options }
}

/** A time that has passed is no error, so that a task can sleep until a date. */
export function sleepCall(name: string, ms: number): StepCall {
  checkName('a sleep', name)
  return { kind: 'sleep', name, forMs: periodOf(`the time of the sleep '${name}'`, ms) }
}

export function eventCall(name: string, options: WaitForOptions = {}): StepCall {
  checkName('a wait', name)
  checkStrictly('waitFor', options, { timeoutMs: true, event: true })
  const { event = name, timeoutMs = DEFAULT_EVENT_TIMEOUT_MS } = options
  checkName('an event', event)
  return { kind: 'event', name, event, timeoutMs: periodOf(`timeoutMs of the wait '${name}'`, timeoutMs) }
}

/** `present` is the encoding of the task's input. */
export function restartCall(
  input: unknown,
  present: ValueEncoding | undefined,
  options: RestartOptions = {},
): Omit<Restart, 'read'> {
  checkByRules('restart', options, RESTART_RULES)
  return { input: encodeValue(input, 'input', options.encoding ?? present), delayMs: options.delayMs ?? 0 }
}

function checkName(what: string, name: string): void {
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_CHARS)
    throw new UsageError(`the name of ${what} must be a string of 1 to ${MAX_NAME_CHARS} characters`)
}

function periodOf(what: string, ms: number): number {
  if (Number.isFinite(ms) && ms < MAX_WAIT_MS) return Math.max(0, ms)
  throw new UsageError(`${what} must be a finite number of milliseconds, not ${String(ms)}`)
}
