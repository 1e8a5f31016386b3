import type { JournalEntry } from '../../tasks/journal-entry.ts'
import type { TaskEnd } from '../../tasks/outcome.ts'
import { NONE } from '../ledger/columns.ts'
import { settleEntry, stir } from './journal-news.ts'
import type { QueueState } from './queue-state.ts'

/** Lets the keeper wait for the end of the entry's job. After a durable write, the leader's server knows that job. */
export function followJob(
  state: QueueState,
  slot: number,
  { jobId, allowFailures, end }: JournalEntry,
): void {
  if (jobId !== undefined && end === undefined)
    state.whenDurable({
      type: 'followJob',
      id: state.tasks.ids[slot]!,
      jobId,
      allowFailures: allowFailures === true,
    })
}

/** A new leader goes on waiting for the jobs of all tasks. */
export function followAllJobs(state: QueueState): void {
  const { details } = state.tasks
  for (let slot = 0; slot < details.length; slot++) {
    const journal = details[slot]?.journal
    if (journal !== undefined) for (const entry of journal.entries) followJob(state, slot, entry)
  }
}

/** Yields the entries of the jobs whose end a live task has not got yet. */
export function* openJobs({ tasks }: QueueState): Generator<JournalEntry> {
  for (const details of tasks.details)
    if (details?.journal !== undefined && details.state === undefined)
      yield* details.journal.entries.filter(({ jobId, end }) => jobId !== undefined && end === undefined)
}

/** Gives the end of a job to the task that has started it. */
export function endJob(state: QueueState, id: number, jobId: string, outcome: [TaskEnd, string]): void {
  const slot = state.ledger.find(id)
  const entry = state.tasks.details[slot]?.journal?.entries.find(each => each.jobId === jobId)
  if (entry === undefined || entry.end !== undefined) return
  state.log.beginGroup()
  settleEntry(state, slot, entry, outcome)
  stir(state, slot)
}

/**
 * Keeps a job for as long as its task may read it, which includes the time as a dead letter. The job's record names the task, so
 * this also covers a job that no journal knows yet.
 */
export function adoptJob(state: QueueState, id: number, jobId: string): void {
  state.jobsOfTasks.set(id, (state.jobsOfTasks.get(id) ?? new Set<string>()).add(jobId))
  if (state.ledger.find(id) === NONE) releaseJobs(state, id)
}

/** The task has left the ledger in this group. */
export function releaseJobs(state: QueueState, id: number): void {
  if (state.jobsOfTasks.size === 0) return
  for (const jobId of state.jobsOfTasks.get(id) ?? []) state.whenDurable({ type: 'removeJob', jobId })
  state.jobsOfTasks.delete(id)
}
