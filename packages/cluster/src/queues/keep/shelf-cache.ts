import type { TermObjects } from '../../objects/term-objects.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { ShelvedTask } from '../ledger/shelved-tasks.ts'
import { tasksOf } from '../shelf/shelving.ts'

const MAX_READS = 4
const MAX_CACHED = 6

/** Reads shelves, and leaves them in the store. */
export class ShelfCache {
  readonly #objects: TermObjects
  /** The least recently used is first. */
  readonly #cached = new Map<Shelf, readonly ShelvedTask[]>()
  readonly #reading = new Map<Shelf, Promise<readonly ShelvedTask[] | undefined>>()
  readonly #waiting: (() => void)[] = []
  #reads = 0

  constructor(objects: TermObjects) {
    this.#objects = objects
  }

  get(shelf: Shelf): readonly ShelvedTask[] | undefined {
    const tasks = this.#cached.get(shelf)
    if (tasks !== undefined && this.#cached.delete(shelf)) this.#cached.set(shelf, tasks)
    return tasks
  }

  /** Resolves to `undefined` if the object is missing or damaged. The shelf may have returned meanwhile. */
  read(shelf: Shelf): Promise<readonly ShelvedTask[] | undefined> {
    const tasks = this.get(shelf)
    if (tasks !== undefined) return Promise.resolve(tasks)
    if (!this.#reading.has(shelf)) this.#reading.set(shelf, this.#read(shelf))
    return this.#reading.get(shelf)!
  }

  async #read(shelf: Shelf): Promise<readonly ShelvedTask[] | undefined> {
    if (this.#reads < MAX_READS) this.#reads++
    else await new Promise<void>(resolve => this.#waiting.push(resolve))
    try {
      const found = await this.#objects.read(shelf.summary.object)
      const tasks = 'data' in found ? tasksOf(shelf, found.data) : found.problem
      if (typeof tasks === 'string') return undefined
      if (this.#cached.set(shelf, tasks).size > MAX_CACHED)
        this.#cached.delete(this.#cached.keys().next().value!)
      return tasks
    } finally {
      this.#reading.delete(shelf)
      const next = this.#waiting.shift()
      if (next === undefined) this.#reads--
      else next()
    }
  }
}
