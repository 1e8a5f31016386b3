import { onNextTurn, UsageError } from '@conclave/core'
import type { TaskError } from '../../../base/tasks/task-error.ts'
import { errorPatternOf } from '../../model/error-pattern.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { startOf, type Cursor, type Group, type Source, type Topic } from './source.ts'
import { subjectOf, type FoundTask, type SearchState, type Subject } from './task-views.ts'

/** An aggregate remembers this many groups. Beyond that, it forgets the smaller half. */
export const MAX_CANDIDATES = 20_000

export function newGroup(fields: Partial<Group>): Group {
  const bounds = { firstPlace: 0, firstAtMs: 0, lastAtMs: 0, lastPlace: 0 }
  return { name: '', task: '', count: 1, waiting: 0, delayed: 0, running: 0, ...bounds, ...fields }
}

/** Returns the groups, the largest first. Throws `UsageError` rather than read more than `maxBytes`. */
export async function aggregate(
  state: SearchState,
  { topic, maxBytes = Infinity }: { readonly topic: Topic; readonly maxBytes?: number | undefined },
  sourcesOf: (cursor: Cursor) => readonly Source[],
  only?: ReadonlySet<string>,
): Promise<Group[]> {
  let groups = new Map<string, Group>()
  /** The size of the largest forgotten group. New groups start with it, so a late large group can stay. */
  let forgotten = 0
  const ranked = (): [string, Group][] =>
    [...groups].sort(([, a], [, b]) => b.count - a.count || a.firstPlace - b.firstPlace)
  const addGroup = (group: Group): void => {
    const name = topic === 'failures' ? `${group.task}\n${group.name}` : group.name
    if (only?.has(name) === false) return
    if (groups.has(name)) return join(groups.get(name)!, group)
    if (groups.set(name, { ...group, count: forgotten + group.count }).size <= MAX_CANDIDATES) return
    const all = ranked()
    forgotten = all[MAX_CANDIDATES / 2]![1].count
    groups = new Map(all.slice(0, MAX_CANDIDATES / 2))
  }
  const add = (tasks: readonly FoundTask[]): void => {
    if (topic === 'count') addGroup(newGroup({ count: tasks.length }))
    else tasks.flatMap(task => groupOf(subjectOf(state, task), topic) ?? []).forEach(addGroup)
  }
  // In this order, a volume names all its bundles at once, without its index.
  let open = sourcesOf({ from: startOf(true), isNewestFirst: true, wants: () => true, add })
  while (open.length > 0) {
    for (const { summary } of open) summary?.forEach(addGroup)
    const unknown = open.filter(({ summary }) => summary === undefined)
    if (unknown.reduce((sum, { bytes = 0 }) => sum + bytes, 0) > maxBytes)
      throw new UsageError(
        `the answer needs more than ${maxBytes / 2 ** 20} MiB of outcomes from the store; choose a shorter period with since and until`,
      )
    open = (await inParallel(unknown, async source => source.scan())).flat()
    if (open.length > 0) await new Promise<void>(onNextTurn)
  }
  // Forgetting has made the counts too high, so a second pass counts the remaining groups exactly.
  if (forgotten > 0) return aggregate(state, { topic, maxBytes }, sourcesOf, new Set(groups.keys()))
  return ranked().map(([, group]) => group)
}

function groupOf(last: Subject, topic: 'keys' | 'failures'): Group | undefined {
  const { task, state, place, error } = last
  const key = state === 'dead' || state === 'parked' ? undefined : (last.key ?? last.orderKey)
  const name = topic === 'keys' ? key : error && errorPatternOf(JSON.parse(error) as TaskError)
  if (name === undefined) return undefined
  const atMs = topic === 'keys' ? last.atMs : last.failedAtMs
  const bounds = { firstPlace: place, firstAtMs: atMs, lastAtMs: atMs, lastPlace: place }
  return newGroup({ name, task, last, ...bounds, [state]: 1 })
}

function join(group: Group, other: Group): void {
  const { last, lastAtMs, lastPlace } = other
  for (const field of ['count', 'waiting', 'delayed', 'running'] as const) group[field] += other[field]
  group.firstPlace = Math.min(group.firstPlace, other.firstPlace)
  group.firstAtMs = Math.min(group.firstAtMs, other.firstAtMs)
  if ((lastAtMs - group.lastAtMs || lastPlace - group.lastPlace) >= 0)
    Object.assign(group, { last, lastAtMs, lastPlace })
}
