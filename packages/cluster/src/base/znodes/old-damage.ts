// Leaders up to 0.5.0 publish their damage only as text. This file has the words of those releases, so it never changes.

const STOPPING_ALL = [
  'all tasks, outcomes and settings of the queues, except the newest',
  'its changes: tasks that it has added are gone, and tasks that it has ended run again',
]
const NOT_IN_MEMORY = [
  'the outcomes of some tasks that have ended',
  'the adds that waited there for a leader',
]

interface Fields {
  readonly tasks: number
  readonly isHarmless: boolean
  readonly isUnreadable: boolean
  readonly isNotInMemory: boolean
  readonly stops: 'all' | undefined
}

/** Returns the fields of a `Loss` that these texts stand for. */
export function fieldsInText({ problem, lost }: { readonly problem: string; readonly lost: string }): Fields {
  let tasks = 0
  for (const [, count] of lost.matchAll(/(?:^|\) and )(\d+) tasks?\b/g)) tasks += Number(count)
  const stopsAll = STOPPING_ALL.some(start => lost === start || lost.startsWith(`${start}; also`))
  return {
    tasks,
    isHarmless: lost.startsWith('nothing'),
    isUnreadable: problem.startsWith('cannot be read now'),
    isNotInMemory: NOT_IN_MEMORY.includes(lost),
    stops: stopsAll ? 'all' : undefined,
  }
}
