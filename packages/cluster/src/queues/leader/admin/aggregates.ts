import type { TaskError } from '../../../tasks/task-error.ts'
import { formatTaskId, type TaskId } from '../../../tasks/task-id.ts'
import type { Cohort, SurveyVisitor } from '../../admin/search/shelf-aggregate.ts'
import type { Subject } from '../../admin/search/task-matching.ts'
import { errorPatternOf } from '../../model/error-pattern.ts'
import type { FailureGroup, KeyBacklog } from '../../model/insights.ts'

const MAX_FAILURE_GROUPS = 100
/** A survey remembers this many groups. Beyond that, it forgets the smaller half. */
export const MAX_CANDIDATES = 20_000

/** Visits some tasks. It can be called again. */
export type Scan = (visitor: SurveyVisitor) => Promise<void>

interface Group<Value> {
  size: number
  firstPlace: number
  value: Value
}

export async function countTasks(scan: Scan): Promise<number> {
  let count = 0
  await scan({ onTask: () => count++, onCohort: cohort => (count += cohort.count) })
  return count
}

/** Returns one cohort for each group of failures. */
export function largestFailures(scan: Scan): Promise<Cohort[]> {
  return largestGroups<Cohort>(scan, MAX_FAILURE_GROUPS, {
    cohortOf: subject =>
      subject.error === undefined
        ? undefined
        : cohortOf(subject, errorPatternOf(JSON.parse(subject.error) as TaskError), subject.failedAtMs),
    nameOf: ({ task, name }) => `${task}\n${name}`,
    add: (cohort, before) => {
      if (before === undefined) return cohort
      const isLast = (cohort.lastAtMs - before.lastAtMs || cohort.lastPlace - before.lastPlace) >= 0
      const firstAtMs = Math.min(cohort.firstAtMs, before.firstAtMs)
      return { ...(isLast ? cohort : before), count: cohort.count + before.count, firstAtMs }
    },
  })
}

export function failureGroupOf(
  { task, name, count, firstAtMs, lastAtMs }: Cohort,
  last: { readonly id: TaskId; readonly error: string | undefined },
): FailureGroup {
  const lastError = JSON.parse(last.error!) as TaskError
  return { task, errorPattern: name, count, firstAtMs, lastAtMs, lastId: formatTaskId(last.id), lastError }
}

export function backlogByKey(scan: Scan, limit: number): Promise<KeyBacklog[]> {
  return largestGroups<KeyBacklog>(scan, limit, {
    cohortOf: subject => {
      const { state, key, orderKey, atMs } = subject
      const name = state === 'dead' || state === 'parked' ? undefined : (key ?? orderKey)
      return name === undefined ? undefined : cohortOf(subject, name, atMs)
    },
    nameOf: ({ name }) => name,
    add: ({ name, state, count, firstAtMs }, before) => ({
      key: name,
      waiting: (before?.waiting ?? 0) + (state === 'waiting' ? count : 0),
      delayed: (before?.delayed ?? 0) + (state === 'delayed' ? count : 0),
      running: (before?.running ?? 0) + (state === 'running' ? count : 0),
      oldestAddedAtMs: Math.min(before?.oldestAddedAtMs ?? Infinity, firstAtMs),
    }),
  })
}

function cohortOf(last: Subject, name: string, atMs: number): Cohort {
  const { task, state, place = 0 } = last
  return {
    name,
    task,
    state,
    count: 1,
    firstPlace: place,
    firstAtMs: atMs,
    lastAtMs: atMs,
    lastPlace: place,
    last,
  }
}

/** Needs bounded memory. If there were too many groups, a second scan counts the candidates exactly. */
async function largestGroups<Value>(
  scan: Scan,
  limit: number,
  rules: {
    readonly cohortOf: (subject: Subject) => Cohort | undefined
    readonly nameOf: (cohort: Cohort) => string
    readonly add: (cohort: Cohort, before?: Value) => Value
  },
): Promise<Value[]> {
  let groups = new Map<string, Group<Value>>()
  /** No forgotten group was larger. A new group starts with this size, so a large group that begins late can stay. */
  let forgotten = 0
  const ranked = (): [string, Group<Value>][] =>
    [...groups].sort(([, a], [, b]) => b.size - a.size || a.firstPlace - b.firstPlace)
  const gather = (only?: ReadonlySet<string>): Promise<void> => {
    const onCohort = (cohort: Cohort | undefined): void => {
      const name = cohort && rules.nameOf(cohort)
      if (cohort === undefined || name === undefined || only?.has(name) === false) return
      const { size = forgotten, firstPlace = Infinity, value } = groups.get(name) ?? {}
      groups.set(name, {
        size: size + cohort.count,
        firstPlace: Math.min(firstPlace, cohort.firstPlace),
        value: rules.add(cohort, value),
      })
      if (groups.size <= MAX_CANDIDATES) return
      const all = ranked()
      forgotten = all[MAX_CANDIDATES / 2]![1].size
      groups = new Map(all.slice(0, MAX_CANDIDATES / 2))
    }
    return scan({ onTask: subject => onCohort(rules.cohortOf(subject)), onCohort })
  }
  await gather()
  if (forgotten > 0) {
    const candidates = new Set(groups.keys())
    ;[groups, forgotten] = [new Map(), 0]
    await gather(candidates)
  }
  return ranked()
    .slice(0, limit)
    .map(([, { value }]) => value)
}
