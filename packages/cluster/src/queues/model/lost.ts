/** What is lost with each type of damaged record. */
export const LOST = {
  head: { lost: 'all tasks, outcomes and settings of the queues, except the newest', stops: 'all' },
  log: {
    lost: 'its changes: tasks that it has added are gone, and tasks that it has ended run again',
    stops: 'all',
  },
  nothing: { lost: 'nothing, because other records have the same information', isHarmless: true },
  outcomes: { lost: 'the outcomes of some tasks that have ended', isNotInMemory: true },
  inbox: { lost: 'the adds that waited there for a leader', isNotInMemory: true },
} as const
