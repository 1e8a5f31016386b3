import type { TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../structures/columns.ts'
import { keepLateResult } from './journal.ts'
import { isTask, type TaskTable } from './task-table.ts'

/**
 * Knows the descendants of each task. A journal names the children. When a task leaves the ledger before
 * them, its nearest remaining ancestor becomes their guardian.
 */
export class Family {
  readonly #tasks: TaskTable
  /** By the id of their guardian. */
  readonly #wards = new Map<TaskId, Set<TaskId>>()

  constructor(tasks: TaskTable) {
    this.#tasks = tasks
  }

  /** Returns the children and the wards of a task that are live or dead letters. */
  dependantsOf(row: Row): Row[] {
    const { ids, details } = this.#tasks
    const children = details[row]?.journal?.entries.flatMap(({ childId }) => childId ?? []) ?? []
    return [...children, ...(this.#wards.get(ids[row]!) ?? [])]
      .map(id => this.#find(id))
      .filter(each => each !== NONE)
  }

  /** Call this for a task that was loaded. */
  index(row: Row): void {
    const guardianId = this.#tasks.details[row]?.guardianId
    if (guardianId === undefined) return
    this.#wards.set(guardianId, (this.#wards.get(guardianId) ?? new Set<TaskId>()).add(this.#tasks.ids[row]!))
  }

  /** Makes a task the guardian of a child that its journal drops, so that a cancellation still reaches it. */
  adopt(row: Row, childId: TaskId): void {
    const child = this.#find(childId)
    if (child === NONE) return
    this.#tasks.change(child, details => (details.guardianId = this.#tasks.ids[row]))
    this.index(child)
  }

  /** If a failed child succeeds later, its parent keeps the result for the parent's own retry. */
  onSucceeded(row: Row, value: string): void {
    const tasks = this.#tasks
    const parent = this.#find(tasks.details[row]?.parentId)
    const journal = parent === NONE ? undefined : tasks.details[parent]?.journal
    const id = tasks.ids[row]
    const entry = journal?.entries.find(({ childId }) => childId === id)
    if (entry?.end?.status === 'failed') tasks.change(parent, () => keepLateResult(journal!, entry, value))
  }

  /** Call this before a task with details leaves the ledger. */
  onLeaving(row: Row): void {
    const tasks = this.#tasks
    const id = tasks.ids[row]!
    const { parentId, guardianId, journal } = tasks.details[row]!
    if (guardianId !== undefined) this.#release(guardianId, id)
    if (journal === undefined) return
    const heirId = guardianId ?? parentId
    for (const ward of this.#find(heirId) === NONE ? [] : this.dependantsOf(row)) {
      tasks.change(ward, details => (details.guardianId = heirId))
      this.index(ward)
    }
    this.#wards.delete(id)
  }

  #release(guardianId: TaskId, id: TaskId): void {
    const wards = this.#wards.get(guardianId)
    if (wards?.delete(id) === true && wards.size === 0) this.#wards.delete(guardianId)
  }

  #find(id: TaskId | undefined): Row {
    const row = id === undefined ? NONE : this.#tasks.rowOf(id)
    return row !== NONE && isTask(this.#tasks.details[row]) ? row : NONE
  }
}
