import { createHash } from 'node:crypto'
import { deferred, realClock, orAborted, type Deferred } from '@conclave/core'
import { encodeInput } from '../../base/tasks/job-input.ts'
import {
  inOrder,
  RESULT_OPTIONS,
  resultsOf,
  toOutcome,
  type ResultOptions,
  type TaskOutcome,
} from '../../base/tasks/job-outcomes.ts'
import type { JobSummary, MapInputs, MappedJob } from '../../base/tasks/mapped-job.ts'
import { reviveError } from '../../base/tasks/step-errors.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import { waitLending } from '../../base/tasks/task-wait.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import type { ThreadValues } from '../../storage/values/thread-values.ts'
import { parsedResultsOf, type JobAnswer, type JobQuestion } from '../job-questions.ts'
import type { JobPorts } from '../steps/replay.ts'
import type { JobCall } from '../steps/replay-events.ts'
import type { RunningAttempt } from './attempt.ts'
import { checkStrictly } from '../../base/tasks/strict-options.ts'

/** The limits of one message with inputs. The node handles it without a pause. */
const BATCH_INPUTS = 4_096
const BATCH_CHARS = 256 * 1024
/** A job that takes longer to open waits for room on the servers. */
const OPEN_MS = 1_000

/** Submits and reads the jobs of `map` through the node. The thread encodes and parses, and holds one batch at a time. */
export class ThreadJobs {
  readonly #values: ThreadValues
  readonly #send: (number: number, question: JobQuestion) => void
  /** The open questions by number. */
  readonly #asked = new Map<number, Deferred<JobAnswer>>()
  #lastNumber = 0

  constructor(values: ThreadValues, send: (number: number, question: JobQuestion) => void) {
    this.#values = values
    this.#send = send
  }

  onAnswer(number: number, answer: JobAnswer, error: TaskError | undefined): void {
    if (error === undefined) this.#asked.get(number)?.resolve(answer)
    else this.#asked.get(number)?.reject(reviveError(error))
    this.#asked.delete(number)
  }

  portsOf(attempt: RunningAttempt, handlerQueueOf?: (task: string) => string | undefined): JobPorts {
    return {
      submit: (call, inputs) => this.#submit(attempt, call, inputs, handlerQueueOf?.(call.task)),
      open: summary => this.#open(summary),
    }
  }

  async #submit(
    attempt: RunningAttempt,
    { name, task, options }: JobCall,
    inputs: MapInputs<unknown>,
    handlerQueue: string | undefined,
  ): Promise<string> {
    const { id: attemptId, signal, context } = attempt
    const parentId = context.taskId!
    const jobId = jobIdOf(parentId, name, attempt.extras?.epoch)
    // A first attempt finds a failed job only if somebody has retried the task as a dead letter.
    const job = { jobId, parentId, handlerQueue, task, options, mayRetry: context.attempt === 1 }
    const { upload } = await whenOpen(orAborted(this.#ask({ type: 'open', attemptId, job }), signal))
    if (upload === undefined) return job.jobId
    let lines: string[] = []
    let [index, chars] = [0, 0]
    const flush = async (): Promise<void> => {
      await orAborted(this.#ask({ type: 'inputs', upload, lines }), signal)
      ;[lines, chars] = [[], 0]
    }
    try {
      for await (const input of typeof inputs === 'function' ? await inputs() : inputs) {
        signal.throwIfAborted()
        const line = encodeInput(input, index++, options.encoding)
        chars += line.length
        if (lines.push(line) === BATCH_INPUTS || chars >= BATCH_CHARS) await flush()
      }
      if (lines.length > 0) await flush()
      await flush()
      return job.jobId
    } catch (error) {
      if (!signal.aborted) await this.#ask({ type: 'abandon', upload })
      throw error
    }
  }

  #open(summary: JobSummary): MappedJob<unknown> {
    const outcomes = (options: ResultOptions = {}): AsyncGenerator<TaskOutcome<unknown>, void, undefined> => {
      checkStrictly('outcomes', options, RESULT_OPTIONS)
      const stored = this.#read(summary.id, options.signal)
      return options.ordered === true ? inOrder(stored) : stored
    }
    return { ...summary, outcomes, results: options => resultsOf(summary, outcomes(options)) }
  }

  async *#read(
    jobId: string,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<TaskOutcome<unknown>, void, undefined> {
    let next = this.#ask({ type: 'results', jobId, segment: 0 })
    for (let number = 1; ; number++) {
      const answer = await orAborted(next, signal)
      const results = parsedResultsOf(answer, jobId)
      if (results === undefined) return
      next = this.#ask({ type: 'results', jobId, segment: number })
      for (const result of results) {
        if (answer.isRetried === true && result.end === 'failed') continue
        const large = result.isReference && (await this.#values.load(jobId, JSON.stringify(result.value)))
        yield toOutcome(large === false ? result : { ...result, value: decodeValue(large) })
      }
    }
  }

  #ask(question: JobQuestion): Promise<JobAnswer> {
    const asked = deferred<JobAnswer>()
    // A reader that stops early never awaits its last question.
    asked.promise.catch(() => {})
    this.#asked.set(++this.#lastNumber, asked)
    this.#send(this.#lastNumber, question)
    return asked.promise
  }
}

/** Every attempt at the task finds the same job, until its `epoch` changes. The hash tells apart the names that look alike in an id. */
function jobIdOf(taskId: string, name: string, epoch: number | undefined): string {
  const hash = createHash('sha256')
    .update(`${JSON.stringify(name)}${epoch ?? ''}`)
    .digest('hex')
    .slice(0, 12)
  const words = name.slice(0, 32).match(/[a-z\d]+/gi) ?? []
  return ['task', taskId, ...words, hash].join('-')
}

/** Only other tasks can make room for the job, so a long wait lends its slot. */
async function whenOpen(opening: Promise<JobAnswer>): Promise<JobAnswer> {
  const late = deferred<undefined>()
  const timer = realClock.setTimer(OPEN_MS, () => late.resolve(undefined))
  const answer = await Promise.race([opening, late.promise]).finally(() => timer.cancel())
  return answer ?? waitLending({}, undefined, () => opening)
}
