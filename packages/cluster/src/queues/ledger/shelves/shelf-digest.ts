// Derives the digest of a shelf, which lets lists and aggregates avoid reading its object.

import type { TaskError } from '../../../base/tasks/task-error.ts'
import type { Ticket } from '../../../base/tasks/task-id.ts'
import { errorPatternOf } from '../../model/error-pattern.ts'
import { canFail } from '../../model/notes.ts'
import type { Bounds, Digest, DigestGroup, DigestGroups } from '../structures/digest-fields.ts'
import { orderFingerprint } from '../catalogue/fingerprints.ts'
import { encodeKeyFilter } from './key-filter.ts'
import type { TaskFields } from '../tasks/task-table.ts'

/** The servers hold the digests of 10,000 shelves, so each names only its largest groups. */
const MAX_GROUPS = 8
const MAX_NAME_CHARS = 1_024

export function placeOf({ ticket, details }: TaskFields): Ticket {
  return details?.place ?? ticket
}

/** The end of a dead letter, or else the end of the task's last attempt. */
export function failedAtMsOf({ addedAtMs, details }: TaskFields): number {
  return details?.endedAtMs ?? details?.history?.notes.findLast(canFail)?.endedAtMs ?? addedAtMs
}

/** The tasks must be in the order of their places, and at least one. */
export function digestOf(tasks: readonly TaskFields[]): Digest {
  return {
    count: tasks.length,
    firstPlace: placeOf(tasks[0]!),
    lastPlace: placeOf(tasks.at(-1)!),
    keys: groupsOf(
      tasks,
      ({ details, orderKey }) => (details?.state === undefined ? (details?.key ?? orderKey) : undefined),
      ({ addedAtMs }) => addedAtMs,
    ),
    failures: groupsOf(
      tasks,
      ({ details }) => details?.error && errorPatternOf(JSON.parse(details.error) as TaskError),
      failedAtMsOf,
    ),
  }
}

/** `listsKeys`: the header has the `key` of each task without an order key. */
export function boundsOf(tasks: readonly TaskFields[], listsKeys: boolean): Bounds {
  let [firstTicket, lastTicket, lastDueAtMs, firstEndedAtMs, lastEndedAtMs] = [Infinity, 0, 0, Infinity, 0]
  let hasErrors: true | undefined
  let hasOrderKeys: true | undefined
  const unlisted = new Set<string>()
  for (const { ticket, dueAtMs, orderKey, details } of tasks) {
    firstTicket = Math.min(firstTicket, ticket)
    lastTicket = Math.max(lastTicket, ticket)
    lastDueAtMs = Math.max(lastDueAtMs, dueAtMs)
    if (orderKey !== undefined) hasOrderKeys = true
    if (details === undefined) continue
    const { key, state, endedAtMs, error, history } = details
    firstEndedAtMs = Math.min(firstEndedAtMs, endedAtMs ?? Infinity)
    lastEndedAtMs = Math.max(lastEndedAtMs, endedAtMs ?? 0)
    if ((error ?? history) !== undefined) hasErrors = true
    if (key !== undefined && (!listsKeys || orderKey !== undefined)) unlisted.add(key)
    if (orderKey !== undefined && state !== undefined) unlisted.add(orderKey)
  }
  const fingerprints = Array.from(unlisted, key => orderFingerprint(tasks[0]!.kind.queue, key))
  return {
    firstTicket: firstTicket as Ticket,
    lastTicket: lastTicket as Ticket,
    lastDueAtMs,
    ...(firstEndedAtMs < Infinity && { firstEndedAtMs, lastEndedAtMs }),
    ...(hasErrors && { hasErrors }),
    ...(hasOrderKeys && { hasOrderKeys }),
    ...(fingerprints.length > 0 && { keyFilter: encodeKeyFilter(fingerprints) }),
  }
}

function groupsOf(
  tasks: readonly TaskFields[],
  nameOf: (task: TaskFields) => string | undefined,
  timeOf: (task: TaskFields) => number,
): DigestGroups | undefined {
  const groups = new Map<string, [...DigestGroup]>()
  for (const task of tasks) {
    const name = nameOf(task)
    if (name === undefined) continue
    const [place, atMs] = [placeOf(task), timeOf(task)]
    if (!groups.has(name)) groups.set(name, [name, 0, place, atMs, atMs, place])
    const group = groups.get(name)!
    group[1]++
    group[3] = Math.min(group[3], atMs)
    if (atMs >= group[4]) [group[4], group[5]] = [atMs, place]
  }
  if (groups.size === 0) return undefined
  const all = [...groups.values()].sort((a, b) => b[1] - a[1])
  let chars = 0
  const end = all.findIndex(([name], at) => at === MAX_GROUPS || (chars += name.length) > MAX_NAME_CHARS)
  if (end < 0) return { largest: all }
  const others = all.splice(Math.max(1, end))
  const tasksOfOthers = others.reduce((sum, [, count]) => sum + count, 0)
  return others.length === 0 ? { largest: all } : { largest: all, otherSize: tasksOfOthers / others.length }
}
