import type { TaskId, Ticket } from '../../tasks/task-id.ts'
import type { NameType } from '../ledger/fingerprints.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { TaskFields } from '../ledger/task-table.ts'

/** A task that has an own id or a dedup key. */
export interface NameHolder {
  readonly id: TaskId
  readonly place: Ticket
  /** When it gives the name up. `Infinity` while the task is live. */
  readonly untilMs: number
}

/** Tells which tasks of a shelf have a name. Returns `undefined` if nobody has read the shelf for that. */
export type KnownNames = (shelf: Shelf, type: NameType, name: string) => readonly NameHolder[] | undefined

export function nameKeyOf(type: NameType, name: string): string {
  return `${type} ${name}`
}

/** Returns the holders by their `nameKeyOf`. */
export function namesOf(tasks: readonly TaskFields[]): Map<string, NameHolder[]> {
  const names = new Map<string, NameHolder[]>()
  for (const { id, ticket, dueAtMs, details = {} } of tasks) {
    const { state, place = ticket, ownId, dedupKey, ownIdUntilMs = dueAtMs, dedupUntilMs = 0 } = details
    const add = (key: string, untilMs: number): void => {
      const holder = { id, place, untilMs: state === undefined ? Infinity : untilMs }
      if (names.get(key)?.push(holder) === undefined) names.set(key, [holder])
    }
    if (ownId !== undefined) add(nameKeyOf('ownId', ownId), ownIdUntilMs)
    if (dedupKey !== undefined) add(nameKeyOf('dedupKey', dedupKey), dedupUntilMs)
  }
  return names
}
