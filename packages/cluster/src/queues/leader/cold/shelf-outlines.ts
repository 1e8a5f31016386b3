import type { ShelvedView } from '../../admin/search/task-views.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { visitTasks, type TaskColumns } from '../../ledger/tasks/task-columns.ts'

/**
 * Caches the first line of the shelves' objects, which has everything about their tasks except the inputs. With
 * large inputs, that is a hundredth of an object, and it is all that a look-up or a cancellation needs.
 */
export class ShelfOutlines {
  /** By the name of the object. The least recently added is first. */
  readonly #lines = new Map<string, string>()
  readonly #maxChars: number
  #chars = 0

  constructor(maxChars: number) {
    this.#maxChars = maxChars
  }

  has({ summary }: Shelf): boolean {
    return this.#lines.has(summary.object)
  }

  /** Returns the tasks of the shelf with empty inputs. */
  get(shelf: Shelf): ShelvedView[] | undefined {
    const line = this.#lines.get(shelf.summary.object)
    if (line === undefined) return undefined
    const columns = JSON.parse(line) as TaskColumns
    const own = new Set(shelf.ids())
    const views: ShelvedView[] = []
    visitTasks(columns, { kindOf: () => shelf.kind, isGone: () => false }, (task, at) => {
      if (own.has(task.id))
        views.push(Object.assign(task, { shelf, input: '', inputBytes: columns.inputBytes[at]! }))
    })
    return views
  }

  add(object: string, line: string): void {
    this.delete(object)
    this.#lines.set(object, line)
    this.#chars += line.length
    for (const oldest of this.#lines.keys()) {
      if (this.#chars <= this.#maxChars) break
      this.delete(oldest)
    }
  }

  delete(object: string): void {
    this.#chars -= this.#lines.get(object)?.length ?? 0
    this.#lines.delete(object)
  }
}
