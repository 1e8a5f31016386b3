import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import { subjectOf, type StepRequests } from '../../base/tasks/step-request.ts'
import type { StepCall } from './replay-events.ts'

/** What an attempt knows about one of its calls. Its moments count the ends that the task had got by then. */
export interface CallState {
  readonly call: StepCall
  /** See `JournalEntry.after`. */
  readonly after: number
  readonly begunAt: number
  /** When the task first waited for the call. */
  awaitedAt?: number
  /** The count includes this end. */
  deliveredAt?: number
  /** Set while only decided races wait for the call: the name of the winner. */
  lostTo?: string | undefined
  /** Only if its value is a reference. */
  value?: 'loading' | 'loaded'
  /** For a step: the number of its last run in this attempt. */
  run?: number
  /** For a sleep: the calls that the task was waiting for when the sleep ended. */
  overtaken?: readonly CallState[]
  /** For a wait: see `StepRequest.losers`. */
  losers?: readonly string[]
}

export function isOpen({ awaitedAt, deliveredAt }: CallState): boolean {
  return awaitedAt !== undefined && deliveredAt === undefined
}

/** Returns what the leader must know about the open entries of an attempt that parks. */
export function openCallsOf(
  calls: Iterable<CallState>,
  entries: ReadonlyMap<string, JournalEntry>,
): Pick<StepRequests, 'backoffs' | 'renamed'> {
  let backoffs: string[] | undefined
  let renamed: [string, string][] | undefined
  for (const { call } of calls) {
    const entry = entries.get(call.name)
    if (entry === undefined || entry.end !== undefined) continue
    const subject = subjectOf(call)
    if (call.kind === 'step') (backoffs ??= []).push(call.name)
    else if (subject !== entry.subject) (renamed ??= []).push([call.name, subject!])
  }
  return { backoffs, renamed }
}
