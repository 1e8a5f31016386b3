import { YoungMap } from '@conclave/core'

const NOBODY: readonly never[] = []

/** Finds the workers that have a task, without asking each worker. Nearly always there is at most one. */
export class TaskHolders<Worker extends object> {
  /** By backlog and index. */
  readonly #holders = new Map<string, YoungMap<number, Worker | Worker[]>>()

  of(backlogId: string, index: number): readonly Worker[] {
    const holders = this.#holders.get(backlogId)?.get(index) ?? NOBODY
    return Array.isArray(holders) ? holders : [holders as Worker]
  }

  /** The worker must not have the task yet. */
  add(backlogId: string, index: number, worker: Worker): void {
    let tasks = this.#holders.get(backlogId)
    if (tasks === undefined) this.#holders.set(backlogId, (tasks = new YoungMap()))
    tasks.set(index, tasks.has(index) ? [...this.of(backlogId, index), worker] : worker)
  }

  /** The worker must have the task. */
  delete(backlogId: string, index: number, worker: Worker): void {
    const tasks = this.#holders.get(backlogId)!
    const holders = tasks.get(index)
    const others = Array.isArray(holders) ? holders.filter(each => each !== worker) : NOBODY
    if (others.length > 0) return tasks.set(index, [...others])
    tasks.delete(index)
    if (tasks.size === 0) this.#holders.delete(backlogId)
  }

  get size(): number {
    let size = 0
    for (const tasks of this.#holders.values())
      for (const holders of tasks.values()) size += Array.isArray(holders) ? holders.length : 1
    return size
  }
}
