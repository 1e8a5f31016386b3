import { batchesOf } from '../../base/link/link.ts'
import type { LeaderMessage } from '../../base/link/messages.ts'
import type { Moment } from '../../base/link/moment.ts'
import type { TermTokens } from '../../base/znodes/term-tokens.ts'
import type { Assignment } from '../dispatch-events.ts'

export interface AssignPorts {
  readonly tokens: TermTokens
  readonly submittedAtMsOf: (backlogId: string) => number | undefined
  readonly send: (workerId: string, message: LeaderMessage, lines: readonly string[]) => void
}

/** Sends an assignment with its inputs, in as many messages as their size needs. */
export function sendAssignment(
  ports: AssignPorts,
  assignment: Assignment,
  inputs: readonly string[],
  assignedAt: Moment | undefined,
): void {
  const { workerId, spec, timeoutMs, priority, fencingToken = 0n, items } = assignment
  const { isLent, isLazy, isPaced, interleaving } = assignment
  const { id: jobId, queue, task } = spec
  const { tokens } = ports
  const token = tokens.after(fencingToken)
  let start = 0
  for (const lines of batchesOf(inputs, input => input.length)) {
    const batch = items.slice(start, (start += lines.length))
    ports.send(
      workerId,
      {
        type: 'assign',
        jobId,
        queue,
        task,
        attempts: spec.attempts,
        timeoutMs,
        priority,
        submittedAtMs: ports.submittedAtMsOf(jobId),
        fencingToken: token > tokens.first ? String(token) : undefined,
        isLent,
        isLazy,
        isPaced,
        isAtMostOnce: spec.hasOneAttempt || undefined,
        isLimited: assignment.isLimited,
        assignedAt,
        interleaving: interleaving && {
          ...interleaving,
          sequence: interleaving.sequence.slice(start - lines.length, start),
        },
        items: batch,
      },
      lines,
    )
  }
}
