import { currentActor, orAborted, sleep, UsageError, uuid } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'
import { checkByRules, SIGNAL, UNCHECKED, type Rules } from '../../base/tasks/option-rules.ts'
import { kindOf, QUEUED_TASK_RULES } from '../../base/tasks/queue-options.ts'
import { startMsOf } from '../../base/tasks/start-time.ts'
import { formatTaskId } from '../../base/tasks/task-id.ts'
import { encodeValue, encodingOf, type ValueEncoding } from '../../base/tasks/value-encoding.ts'
import type { ChangeAnswer, ChangeRequest } from '../model/control.ts'
import { QueueFullError } from '../model/errors.ts'
import type { TaskView } from '../model/messages.ts'
import { warnOfLateStart } from './late-start.ts'
import type { QueueConnection } from './queue-connection.ts'

/** A new input for a task. */
export interface NewInput {
  /** Replaces the input. The `schemas` of the queue object check it, if the task comes from that object. */
  readonly input?: unknown
  /** The encoding of the new input and the result. Default: the present input's, or `json` above 256 KiB. */
  readonly encoding?: ValueEncoding | undefined
}

/** What `QueuedTask.change` changes. The other options of the task stay. */
export interface TaskChanges extends NewInput {
  /** The task waits this many milliseconds from now on. */
  readonly delayMs?: number | undefined
  /** The earliest start of the task, by the servers' clock. A number is in milliseconds since 1970. */
  readonly at?: Date | number | undefined
  /** Tasks with a higher priority start first. */
  readonly priority?: number | undefined
}

/** The options of `QueuedTask.retry`. */
export interface RetryTaskOptions extends NewInput, WaitOptions {
  /** The step, child, job, sleep or wait that runs again, with all later ones. Default: what has failed. */
  readonly fromStep?: string | undefined
}

/** Checks and encodes an input, as an add to the queue would. */
export interface InputPreparer {
  prepare(
    task: string,
    input: unknown,
    options: object,
    encoding: ValueEncoding,
  ): { readonly line: string } | Promise<{ readonly line: string }>
}

const { delayMs, at, priority, encoding } = QUEUED_TASK_RULES
const CHANGE_RULES: Rules<TaskChanges> = { delayMs, at, priority, encoding, input: UNCHECKED }
const RETRY_RULES: Rules<RetryTaskOptions> = {
  fromStep: { isValid: value => typeof value === 'string', mustBe: 'the name of a step' },
  encoding,
  input: UNCHECKED,
  timeoutMs: UNCHECKED,
  signal: SIGNAL,
}
/** A new leader needs up to two seconds to learn which tasks the workers have. */
const ASK_AGAIN_MS = 100

/** Throws `UsageError`. */
export function checkChanges(changes: TaskChanges): void {
  checkByRules('change', changes, CHANGE_RULES)
  if (changes.at !== undefined && changes.delayMs !== undefined)
    throw new UsageError('change takes either at or delayMs')
  if (changes.input === undefined && (changes.at ?? changes.delayMs ?? changes.priority) === undefined)
    throw new UsageError('change needs at, delayMs, priority or input')
  checkEncoding(changes)
}

/** Throws `UsageError`. */
export function checkRetry(options: RetryTaskOptions): void {
  checkByRules('retry', options, RETRY_RULES)
  checkEncoding(options)
}

function checkEncoding({ input, encoding: given }: NewInput): void {
  if (given !== undefined && input === undefined) throw new UsageError('encoding needs an input')
}

/** Resolves to `false` if the task is in the wrong state for `verb`. The caller checks the changes. */
export async function requestChange(
  connection: QueueConnection,
  task: { readonly view: TaskView; readonly preparer: InputPreparer | undefined },
  { verb, fromStep, ...changes }: TaskChanges & Pick<ChangeRequest, 'verb' | 'fromStep'>,
  wait: WaitOptions = {},
): Promise<boolean> {
  const { view } = task
  const { clock, random } = connection.source.platform
  const atMs = startMsOf(changes.at)
  const head = {
    type: 'change',
    verb,
    id: view.id,
    token: uuid(random),
    fromStep,
    by: currentActor(),
  } as const
  const ask = async (input?: string): Promise<boolean | 'uploadGone'> => {
    const request = {
      ...head,
      changes: { delayMs: changes.delayMs, atMs, priority: changes.priority, input },
    }
    for (;;) {
      const answer = await connection.askCurrent<ChangeAnswer>(request, wait)
      if (answer.type === 'full') throw new QueueFullError(view.queue, answer.reason)
      if (answer.type === 'refused' && answer.isUploadGone === true) return 'uploadGone'
      if (answer.type === 'refused')
        throw new UsageError(`task ${formatTaskId(view.id)} has not changed: ${answer.reason}`)
      if (answer.type === 'applied')
        warnOfLateStart(connection.source, view, { ...request.changes, expiresAtMs: view.expiresAtMs })
      if (answer.type !== 'later') return answer.type === 'applied'
      await sleep(clock, ASK_AGAIN_MS, wait.signal)
    }
  }
  if (changes.input === undefined) return (await ask()) === true
  const own = changes.encoding ?? encodingOf(view.input ?? '')
  const line = await limited(clock, `the schema of '${view.task}'`, wait, async signal =>
    task.preparer === undefined
      ? encodeValue(changes.input, 'input', own)
      : (await orAborted(Promise.resolve(task.preparer.prepare(view.task, changes.input, {}, own)), signal))
          .line,
  )
  return connection.largeInputs.withInput(
    kindOf(view.queue, view.task, {}),
    line,
    wait.timeoutMs ?? connection.waitMs,
    ask,
  )
}
