import type { Damage } from '../../base/znodes/damage.ts'

/** Describes the loss for each type of damaged record. */
export const LOST = {
  head: 'all tasks, outcomes and settings of the queues, except the newest',
  log: 'its changes: tasks that it has added are gone, and tasks that it has ended run again',
  nothing: 'nothing, because other records have the same information',
  outcomes: 'the outcomes of some tasks that have ended',
  inbox: 'the adds that waited there for a leader',
} as const

/** Tells from a published report whether the leader serves no queue until a repair. */
export function stopsAllQueues({ lost }: Damage): boolean {
  return [LOST.head, LOST.log].some(start => lost === start || lost.startsWith(`${start}; also`))
}
