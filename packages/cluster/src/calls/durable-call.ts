import { closedClusterError } from '@conclave/client'
import { ClosedError, ConclaveError, MAX_TIMER_MS } from '@conclave/core'
import { limited, orGivenUp } from '@conclave/recipes'
import type { Job } from '../jobs/job.ts'
import { newEntry } from '../queues/client/outbox.ts'
import { CALLS_QUEUE, type CallError } from '../queues/model/calls-queue.ts'
import { TaskCancelledError, TaskFailedError } from '../queues/model/errors.ts'
import { sendCommand } from '../queues/client/commands.ts'
import type { QueueConnection } from '../queues/client/queue-connection.ts'
import { TaskHandle } from '../queues/client/queued-task.ts'
import { JobCancelledError } from '../base/tasks/job-outcomes.ts'
import { diagnoseAdd } from '../base/tasks/queue-diagnostics.ts'
import { kindOf, MAX_NAME_CHARS } from '../base/tasks/queue-options.ts'
import { formatTaskId, type TaskId } from '../base/tasks/task-id.ts'
import { within } from '../base/znodes/within.ts'
import { CallFailedError } from './call-errors.ts'
import type { CallRequest } from './caller.ts'

/** How long a call that has given up waits until its task is cancelled. Then the cancellation goes on in the background. */
const CANCEL_MS = 1_000

type Submit<Output> = (attempts: number, signal: AbortSignal) => Promise<Job<Output>>

/** Calls that the servers store, so that they survive the death of every process. */
export class DurableCalls {
  readonly #connection: QueueConnection

  constructor(connection: QueueConnection) {
    this.#connection = connection
  }

  /** Runs the call as a task of a queue. If its name is too long for a queue, it submits a job with one task. */
  call<Output>(request: CallRequest, submit: Submit<Output>): Promise<Output> {
    const { task, timeoutMs } = request
    const { clock } = this.#connection.source.platform
    return limited(clock, `the call of '${task}'`, { signal: request.signal, timeoutMs }, signal =>
      task.length <= MAX_NAME_CHARS
        ? this.#callInQueue<Output>(request, signal)
        : callAsJob(request, submit, signal),
    ).catch(this.#connection.explain)
  }

  async #callInQueue<Output>(request: CallRequest, signal: AbortSignal): Promise<Output> {
    signal.throwIfAborted()
    const subject = { queue: CALLS_QUEUE, task: request.task }
    const adding = diagnoseAdd(
      subject,
      trace => this.#add(request, trace),
      id => [formatTaskId(id)],
    )
    let isAdded = false
    try {
      const id = await orGivenUp(adding, signal)
      isAdded = true
      return await orGivenUp(new TaskHandle<Output>(this.#connection, id).result({ signal }), signal)
    } catch (error) {
      if (error instanceof TaskCancelledError) throw new JobCancelledError(error.taskId)
      if (error instanceof TaskFailedError) {
        const { workerId = '', ...thrown }: CallError = error.error
        throw new CallFailedError(request.task, workerId, thrown)
      }
      if (isAdded && error instanceof ClosedError) throw closedClusterError('unknown')
      if (signal.aborted) await this.#cancel(adding)
      throw isAdded ? explainLoss(request.task, error) : error
    }
  }

  /** The add outlasts the call, because only its answer tells which task must be cancelled. */
  #add({ task, input, attempts, timeoutMs }: CallRequest, trace: string | undefined): Promise<TaskId> {
    const what = {
      kind: kindOf(CALLS_QUEUE, task, { attempts }),
      placing: { trace, callTimeoutMs: timeoutMs < MAX_TIMER_MS ? timeoutMs : undefined },
    }
    const waitMs = Math.min(timeoutMs + this.#connection.waitMs, MAX_TIMER_MS)
    const { openAdds, clock } = this.#connection
    return new Promise((resolve, reject) => {
      openAdds.assertRoom()
      this.#connection.push(openAdds.track(newEntry({ what, line: input, waitMs }, clock, resolve, reject)))
    })
  }

  /** A command needs no leader, unlike `QueuedTask.cancel`. */
  async #cancel(adding: Promise<TaskId>): Promise<void> {
    const { clock } = this.#connection.source.platform
    const cancelling = adding
      .then(id => sendCommand(this.#connection, { type: 'cancel', id }, '', undefined))
      .catch(() => {})
    await within(clock, 'the cancellation', { timeoutMs: CANCEL_MS }, () => cancelling).catch(() => {})
  }
}

async function callAsJob<Output>(
  { task, attempts }: CallRequest,
  submit: Submit<Output>,
  signal: AbortSignal,
): Promise<Output> {
  const job = await submit(attempts, signal)
  try {
    return await orGivenUp(resultOf(job, task, signal), signal)
  } catch (error) {
    throw explainLoss(task, error)
  } finally {
    await job.remove()
  }
}

/** A call whose task or job has vanished may have run, so its outcome is unknown. The error keeps its class and code. */
function explainLoss(task: string, error: unknown): unknown {
  if (!(error instanceof ConclaveError) || !['TASK_NOT_FOUND', 'JOB_NOT_FOUND'].includes(error.code))
    return error
  const message = `the servers no longer have the call of '${task}', which may have run`
  return Object.assign(error, { message, outcome: 'unknown' })
}

async function resultOf<Output>(job: Job<Output>, task: string, signal: AbortSignal): Promise<Output> {
  for await (const outcome of job.outcomes({ signal })) {
    if (outcome.status === 'succeeded') return outcome.value
    if (outcome.status === 'failed') throw new CallFailedError(task, outcome.workerId, outcome.error)
  }
  throw new JobCancelledError(job.id)
}
