import type { Clock, Timer } from '@conclave/core'
import type { TermObjects } from '../../../store/term-objects.ts'
import { READS_IN_FLIGHT } from '../../model/in-parallel.ts'
import { shelvedViewsOf, type ShelvedView } from '../../admin/search/task-views.ts'
import type { Shelf } from '../../ledger/shelf.ts'
import type { Shelves } from '../../ledger/shelves.ts'
import { contentOf } from '../../rules/cold/shelving.ts'

/** Enough for an exact aggregate, and for a page whose tasks all lie on different shelves. */
const MAX_BYTES = 64 * 1024 * 1024
/** The cache is emptied when nobody has used it for this long. */
const IDLE_MS = 120_000

export interface ShelfCacheOptions {
  readonly shelves: Shelves
  readonly objects: TermObjects
  readonly clock: Clock
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
}

/** Reads shelves, and leaves them in the store. */
export class ShelfCache {
  readonly #options: ShelfCacheOptions
  /** The least recently used is first. */
  readonly #cached = new Map<Shelf, readonly ShelvedView[]>()
  readonly #reading = new Map<Shelf, Promise<readonly ShelvedView[] | undefined>>()
  readonly #waiting: (() => void)[] = []
  #reads = 0
  #wasUsed = false
  #idleTimer: Timer | undefined

  constructor(options: ShelfCacheOptions) {
    this.#options = options
    options.signal.addEventListener('abort', () => this.#idleTimer?.cancel())
  }

  get(shelf: Shelf): readonly ShelvedView[] | undefined {
    const tasks = this.#cached.get(shelf)
    if (tasks !== undefined && this.#cached.delete(shelf)) this.#cached.set(shelf, tasks)
    this.#wasUsed = true
    return tasks
  }

  /** Resolves to `undefined` if the object is missing or damaged. The shelf may have returned meanwhile. */
  read(shelf: Shelf, { isKept = true } = {}): Promise<readonly ShelvedView[] | undefined> {
    const tasks = this.get(shelf)
    if (tasks !== undefined) return Promise.resolve(tasks)
    if (!this.#reading.has(shelf)) this.#reading.set(shelf, this.#read(shelf, isKept))
    return this.#reading.get(shelf)!
  }

  async #read(shelf: Shelf, isKept: boolean): Promise<readonly ShelvedView[] | undefined> {
    if (this.#reads < READS_IN_FLIGHT) this.#reads++
    else await new Promise<void>(resolve => this.#waiting.push(resolve))
    let hasTurn = true
    const passTurn = (): void => {
      if (!hasTurn) return
      hasTurn = false
      const next = this.#waiting.shift()
      if (next === undefined) this.#reads--
      else next()
    }
    try {
      const content = contentOf(shelf, await this.#options.objects.read(shelf.summary.object, passTurn))
      if (typeof content === 'string') return undefined
      const views = shelvedViewsOf(shelf, content)
      if (isKept) this.#cached.set(shelf, views)
      this.#evict()
      return views
    } finally {
      this.#reading.delete(shelf)
      passTurn()
    }
  }

  #evict(): void {
    const { shelves, clock, signal } = this.#options
    let bytes = 0
    for (const shelf of [...this.#cached.keys()].reverse())
      if (!shelves.has(shelf) || (bytes += shelf.summary.bytes) > MAX_BYTES) this.#cached.delete(shelf)
    if (this.#idleTimer !== undefined || this.#cached.size === 0 || signal.aborted) return
    const check = (): void => {
      if (!this.#wasUsed) this.#cached.clear()
      this.#idleTimer = undefined
      this.#evict()
    }
    this.#wasUsed = false
    this.#idleTimer = clock.setTimer(IDLE_MS, check, { unref: true })
  }
}
