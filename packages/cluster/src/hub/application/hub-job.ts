import { abortAfter, sleep } from '@conclave/core'
import type { ChildJobs } from '../../jobs/child-jobs.ts'
import type { EventsOptions } from '../../jobs/job-events.ts'
import type { JobRecord } from '../../jobs/job-record.ts'
import type { SubmittedJob } from '../../jobs/job-submission.ts'
import { TIDY_UP_MS } from '../../jobs/job-upload.ts'
import { StoredJob, type Job } from '../../jobs/job.ts'
import { readOutcomes, type ReadableJob } from '../../jobs/read-outcomes.ts'
import {
  resultsOf,
  type ResultOptions,
  type TaskOutcome,
  type TaskResult,
} from '../../base/tasks/job-outcomes.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import { readLending } from '../../base/tasks/task-wait.ts'
import type { Procedures } from '../protocol/procedures.ts'
import type { HubConnection } from './hub-connection.ts'
import { hubEvents } from './hub-events.ts'
import { RESUMED, type HubRequestOptions, type HubRequests } from './hub-requests.ts'
import { sentInputs } from './job-inputs.ts'

const TIDY_UP_POLL_INTERVAL_MS = 10

/** A job that the hub reads and changes for this process. */
export class HubJob<Output> implements Job<Output>, Pick<StoredJob<Output>, keyof StoredJob<Output>> {
  static {
    // `instanceof StoredJob` must not depend on the route. `extends` would need a session with rights that applications lack.
    Object.setPrototypeOf(this.prototype, StoredJob.prototype)
  }

  readonly id: string
  readonly taskCount: number
  readonly #hub: HubConnection
  readonly #job: SubmittedJob
  readonly #isSubmitter: boolean

  constructor(hub: HubConnection, job: SubmittedJob, isSubmitter: boolean) {
    this.id = job.jobId
    this.taskCount = job.taskCount
    this.#hub = hub
    this.#job = job
    this.#isSubmitter = isSubmitter
  }

  results(options: ResultOptions = {}): AsyncGenerator<TaskResult<Output>, void, undefined> {
    return resultsOf(this, this.outcomes(options))
  }

  outcomes(options: ResultOptions = {}): AsyncGenerator<TaskOutcome<Output>, void, undefined> {
    const job: ReadableJob = {
      id: this.id,
      taskCount: this.taskCount,
      path: this.#hub.options.layout.job(this.id),
      mayRepeat: true,
      follow: signal =>
        this.#hub.requests.read('job.results', [this.id], { signal, isPatient: true }) as ReturnType<
          ReadableJob['follow']
        >,
      readValue: (reference, signal) => this.#hub.values.parse(this.id, reference, signal),
    }
    return readOutcomes(job, options)
  }

  events(options?: EventsOptions): AsyncGenerator<TaskEvent, void, undefined> {
    return readLending({ jobId: this.id }, options?.signal, signal =>
      hubEvents(this.#hub.requests, 'job.events', this.id, { ...options, signal }),
    )
  }

  record(): Promise<JobRecord> {
    return this.#hub.requests.ask('job.record', [this.id])
  }

  pause(): Promise<void> {
    return this.#change('pause')
  }

  resume(): Promise<void> {
    return this.#change('resume')
  }

  retry(): Promise<void> {
    return this.#change('retry', RESUMED)
  }

  cancel(): Promise<void> {
    return this.#change('cancel')
  }

  remove(): Promise<void> {
    return this.#change('remove')
  }

  #change(command: Parameters<Procedures['job.change']>[0], options?: HubRequestOptions): Promise<void> {
    return this.#hub.requests.ask('job.change', [command, this.#job, this.#isSubmitter], options)
  }
}

/** The hub removes a failed submission when it notices the failure. Waits briefly for that, so that the caller sees no partial job. */
export async function untilTidiedUp({ requests, options }: HubConnection, jobId: string): Promise<void> {
  const { clock } = options.platform
  const signal = abortAfter(clock, TIDY_UP_MS)
  try {
    while (['uploading', 'removing'].includes((await requests.ask('job.record', [jobId], { signal })).state))
      await sleep(clock, TIDY_UP_POLL_INTERVAL_MS, signal)
  } catch {
    // The job is gone, or the hub is away.
  }
}

/** The jobs of `map` wait for the hub like their tasks. */
export function hubChildJobs(requests: HubRequests): ChildJobs {
  return {
    async submit(child, inputs, signal) {
      using sent = sentInputs(inputs, String, signal)
      await requests.ask('map.submit', [child], { ...sent, signal, isPatient: true })
      return {}
    },
    readSegment: (jobId, number) => requests.ask('map.results', [jobId, number], { isPatient: true }),
  }
}
