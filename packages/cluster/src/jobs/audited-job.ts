import type { EventsOptions } from './job-events.ts'
import { isOver } from './job-record.ts'
import type { SubmittedJob } from './job-submission.ts'
import { StoredJob, type JobSource } from './job.ts'
import type { ResultOptions, TaskOutcome } from '../base/tasks/job-outcomes.ts'
import type { TaskEvent } from '../base/tasks/task-event.ts'
import { readUntilClosed, withClosedErrors } from '../base/znodes/closed-errors.ts'
import { AuditTrail } from '../base/audit/audit-trail.ts'

/** A job in the hands of a user. Each of its commands leaves an audit line. */
export class AuditedJob<Output> extends StoredJob<Output> {
  readonly #trail: AuditTrail
  readonly #isSubmitter: boolean

  constructor(source: JobSource, job: SubmittedJob, isSubmitter: boolean) {
    super(source, job)
    this.#trail = new AuditTrail(source.zk, source.layout, source.logger)
    this.#isSubmitter = isSubmitter
    withClosedErrors(this, ['record', 'pause', 'resume', 'retry', 'cancel', 'remove'])
  }

  override outcomes(options?: ResultOptions): AsyncGenerator<TaskOutcome<Output>, void, undefined> {
    return readUntilClosed(super.outcomes(options))
  }

  override events(options?: EventsOptions): AsyncGenerator<TaskEvent, void, undefined> {
    return readUntilClosed(super.events(options))
  }

  override pause(): Promise<void> {
    return this.#audit('pause', super.pause())
  }

  override resume(): Promise<void> {
    return this.#audit('resume', super.resume())
  }

  override retry(): Promise<void> {
    return this.#audit('retry', super.retry())
  }

  override cancel(): Promise<void> {
    return this.#audit('cancel', super.cancel())
  }

  /** Programs remove each of their own jobs after its end, which is no act of an operator. */
  override async remove(): Promise<void> {
    const isDone = (): Promise<boolean> =>
      this.record().then(
        ({ state }) => isOver(state),
        () => true,
      )
    if (this.#isSubmitter && (await isDone())) return super.remove()
    return this.#audit('remove', super.remove())
  }

  async #audit(command: string, changing: Promise<void>): Promise<void> {
    await changing
    await this.#trail.record(`job.${command}`, this.id)
  }
}
