import type { JournalEntry } from '../../../base/tasks/journal-entry.ts'
import type { TaskEnd } from '../../../base/tasks/outcome.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { FIRST_ROW, type Row } from '../../ledger/structures/columns.ts'
import type { LedgerState, WaitState } from '../../state/queue-state.ts'
import { settleEntry, wake } from './journal-news.ts'

/** Follows the entry's job. It waits for a commit first, so that the leader's server has seen the job. */
export function followJob(state: WaitState, row: Row, { jobId, allowFailures, end }: JournalEntry): void {
  if (jobId !== undefined && end === undefined)
    state.effects.whenDurable({
      type: 'followJob',
      id: state.tasks.ids[row]!,
      jobId,
      allowFailures: allowFailures === true,
    })
}

/** A new leader goes on waiting for the jobs of all tasks. */
export function followAllJobs(state: WaitState): void {
  const { details } = state.tasks
  for (let row = FIRST_ROW; row < details.length; row++) {
    const journal = details[row]?.journal
    if (journal !== undefined) for (const entry of journal.entries) followJob(state, row, entry)
  }
}

/** Yields the entries of the jobs that live tasks still wait for. */
export function* openJobs({ tasks }: LedgerState): Generator<JournalEntry> {
  for (const details of tasks.details)
    if (details?.journal !== undefined && details.state === undefined)
      yield* details.journal.entries.filter(({ jobId, end }) => jobId !== undefined && end === undefined)
}

/** Gives the end of a job to the task that has started it. */
export function endJob(state: WaitState, id: TaskId, jobId: string, outcome: [TaskEnd, string]): void {
  const row = state.ledger.find(id)
  const entry = state.tasks.details[row]?.journal?.entries.find(each => each.jobId === jobId)
  if (entry === undefined || entry.end !== undefined) return
  state.log.beginGroup()
  settleEntry(state, row, entry, outcome)
  wake(state, row)
}

/**
 * Keeps a job for as long as its task may read it, which includes the time as a dead letter. The job's record names the task, so
 * this also covers a job that no journal knows yet.
 */
export function adoptJob(state: WaitState, id: TaskId, jobId: string): void {
  state.jobsOfTasks.set(id, (state.jobsOfTasks.get(id) ?? new Set<string>()).add(jobId))
  if (!state.ledger.has(id)) releaseJobs(state, id)
}

/** Removes the jobs of a task, as soon as the task's own removal is durable. */
export function releaseJobs(state: WaitState, id: TaskId): void {
  if (state.jobsOfTasks.size === 0) return
  for (const jobId of state.jobsOfTasks.get(id) ?? []) state.effects.whenDurable({ type: 'removeJob', jobId })
  state.jobsOfTasks.delete(id)
}
