import type { TaskId, Ticket } from '../../../base/tasks/task-id.ts'
import type { KindEntry } from '../catalogue/catalogue.ts'
import type { Row } from '../structures/columns.ts'
import type { Details, TaskFields, TaskTable } from './task-table.ts'

/**
 * The tasks of a page or of a shelf, without their inputs. One list for each column parses several times
 * faster than rows. Ids, tickets and times of adds are differences to the row before, which keeps them short.
 */
export interface TaskColumns {
  readonly ids: readonly number[]
  readonly tickets: readonly number[]
  readonly addedAtMs: readonly number[]
  readonly kinds: readonly number[]
  readonly inputBytes: readonly number[]
  /** These three are absent if no row has a value. */
  readonly dueAtMs?: readonly number[] | undefined
  readonly orderKeys?: readonly (string | null)[] | undefined
  readonly details?: readonly (Details | null)[] | undefined
}

export function columnsOf(
  tasks: TaskTable,
  rows: readonly Row[],
  inputBytes: readonly number[],
): TaskColumns {
  const steps = (column: Float64Array): number[] =>
    rows.map((row, at) => column[row]! - (at === 0 ? 0 : column[rows[at - 1]!]!))
  const ifAny = <T>(column: T[]): T[] | undefined => (column.some(Boolean) ? column : undefined)
  return {
    ids: steps(tasks.ids),
    tickets: steps(tasks.tickets),
    addedAtMs: steps(tasks.addedAtMs),
    kinds: rows.map(row => tasks.kinds[row]!.number),
    inputBytes,
    dueAtMs: ifAny(rows.map(row => tasks.dueAtMs[row]!)),
    orderKeys: ifAny(rows.map(row => tasks.storedOrderKeyOf(row) ?? null)),
    details: ifAny(rows.map(row => tasks.details[row] ?? null)),
  }
}

export function idsOf({ ids }: TaskColumns): TaskId[] {
  let id = 0
  return ids.map(step => (id += step) as TaskId)
}

/**
 * Returns the order key that a task was added with. A debounced task without an order key stores its debounce
 * key there. In data before 0.5.0, a retry has dropped the debounce key, and the copy then counts as an order key.
 */
export function decodeOrderKey(
  stored: string | null | undefined,
  details: Details | undefined,
): string | undefined {
  const isCopy = details?.isUnordered === true && details.debounceKey !== undefined
  return isCopy ? undefined : (stored ?? undefined)
}

/** Visits the tasks that are not gone, each with its position. */
export function visitTasks(
  columns: TaskColumns,
  { kindOf, isGone }: { kindOf: (number: number) => KindEntry; isGone: (at: number) => boolean },
  visit: (task: TaskFields, at: number) => void,
): void {
  const { ids, tickets, kinds, dueAtMs, orderKeys, details } = columns
  let [id, ticket, addedAtMs] = [0, 0, 0]
  for (let at = 0; at < ids.length; at++) {
    id += ids[at]!
    ticket += tickets[at]!
    addedAtMs += columns.addedAtMs[at]!
    if (isGone(at)) continue
    const own = details?.[at] ?? undefined
    const task = {
      id: id as TaskId,
      ticket: ticket as Ticket,
      kind: kindOf(kinds[at]!),
      addedAtMs,
      dueAtMs: dueAtMs?.[at] ?? 0,
      orderKey: decodeOrderKey(orderKeys?.[at], own),
      details: own,
    }
    visit(task, at)
  }
}
