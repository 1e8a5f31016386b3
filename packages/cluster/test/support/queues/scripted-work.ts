import { orAborted, sleep, type Clock } from '@conclave/core'
import { ChildJobResponder } from '../../../src/jobs/child-job-responder.ts'
import { StoredChildJobs } from '../../../src/jobs/child-jobs.ts'
import { resolveJobOptions } from '../../../src/jobs/job-options.ts'
import { submitJob } from '../../../src/jobs/job-submission.ts'
import { StoredJob, type JobSource } from '../../../src/jobs/job.ts'
import type { JobPorts } from '../../../src/run/steps/replay.ts'
import type { RunningAttempt } from '../../../src/run/thread/attempt.ts'
import { ThreadJobs } from '../../../src/run/thread/thread-jobs.ts'
import { describeThrown } from '../../../src/base/tasks/task-error.ts'
import { parseTaskId } from '../../../src/base/tasks/task-id.ts'
import type { WaitTarget } from '../../../src/base/tasks/task-wait.ts'
import { FLOW_ATTEMPTS, valuesOf, type JobPlan, type Plan } from './flow-plan.ts'
import type { Add } from './history.ts'

const PADDING = 'x'.repeat(200 * 1024)
const POLL_MS = 50

/** The input of a task of a job. Its result is the square of `n`. */
export interface JobInput extends Pick<JobPlan, 'ms' | 'isNested'> {
  readonly n: number
}

/** The node's side of `map`, and the thread's side, without a thread in between. */
export class NodeJobs {
  readonly source: JobSource
  readonly responder: ChildJobResponder
  readonly #thread: ThreadJobs

  constructor(source: JobSource) {
    this.source = source
    this.responder = new ChildJobResponder(new StoredChildJobs(source))
    this.#thread = new ThreadJobs(
      undefined!,
      (number, question) =>
        void this.responder.answer(question).then(
          answer => this.#thread.onAnswer(number, answer, undefined),
          (error: unknown) => this.#thread.onAnswer(number, {}, describeThrown(error)),
        ),
    )
  }

  portsOf(id: number, context: { taskId: string; attempt: number }, signal: AbortSignal): JobPorts {
    return this.#thread.portsOf({ id, context, signal } as RunningAttempt)
  }
}

export interface WorkHost {
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly jobs: NodeJobs
  addFlow(plan: Plan): Add
  onWaits(targets: readonly WaitTarget[]): void
}

/** What one attempt does with jobs and with other tasks. */
export class ScriptedWork {
  readonly #host: WorkHost
  readonly #waits = new Set<WaitTarget>()

  constructor(host: WorkHost) {
    this.#host = host
  }

  async *inputsOf({ count, ms, isNested, isPadded }: JobPlan): AsyncGenerator<JobInput> {
    for (let n = 0; n < count; n++) {
      await sleep(this.#host.clock, ms)
      yield { n, ms, isNested, ...(isPadded && { padding: PADDING }) }
    }
  }

  async runTask({ n, ms, isNested }: JobInput): Promise<number> {
    await sleep(this.#host.clock, ms, this.#host.signal)
    if (isNested) await this.awaitJob({ count: 2, ms: 0 })
    return n * n
  }

  async awaitJob(plan: JobPlan): Promise<unknown[]> {
    const { signal } = this.#host
    const { source } = this.#host.jobs
    const specification = { task: 'work', ...resolveJobOptions({ attempts: FLOW_ATTEMPTS }) }
    const context = { ...source, signal }
    const job = new StoredJob(source, await submitJob(context, specification, this.inputsOf(plan)))
    return this.#lending({ jobId: job.id }, valuesOf(job.results({ ordered: true, signal })))
  }

  async awaitTask(plan: Plan): Promise<unknown> {
    const { clock, signal } = this.#host
    const add = this.#host.addFlow(plan)
    while (add.state === 'pending') await sleep(clock, POLL_MS, signal)
    if (add.task === undefined) throw new Error('the add has failed')
    return this.#lending({ task: parseTaskId(add.task.id) }, add.task.result({ signal }))
  }

  async #lending<T>(target: WaitTarget, wait: Promise<T>): Promise<T> {
    this.#host.onWaits([...this.#waits.add(target)])
    try {
      return await orAborted(wait, this.#host.signal)
    } finally {
      this.#waits.delete(target)
      this.#host.onWaits([...this.#waits])
    }
  }
}
