import type { Timer } from '@conclave/core'
import type { Found } from '../../../storage/store/term-objects.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { READS_IN_FLIGHT } from '../../../base/znodes/in-parallel.ts'
import { shelvedViewsOf, type ShelvedView } from '../../admin/search/task-views.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { contentOf } from '../../rules/cold/shelving.ts'
import { SHELF_LIMITS, type ShelfLimits } from '../../shelf/shelf-limits.ts'
import type { ServiceContext } from '../records/service-context.ts'
import { ShelfOutlines } from './shelf-outlines.ts'

/** Enough for an exact aggregate, and for a page whose tasks all lie on different shelves. */
const MAX_BYTES = 64 * 1024 * 1024
/** The cache is emptied when nobody has used it for this long. */
const IDLE_MS = 120_000

/** Reads shelves, and leaves them in the store. */
export class ShelfCache {
  readonly outlines: ShelfOutlines
  readonly #options: ServiceContext
  /** The least recently used is first. */
  readonly #cached = new Map<Shelf, readonly ShelvedView[]>()
  /** The objects of the cached dead letters. A retry selects from a shelf, and then brings it back. */
  readonly #objects = new WeakMap<readonly ShelvedView[], Found>()
  readonly #reading = new Map<Shelf, Promise<readonly ShelvedView[] | undefined>>()
  readonly #waiting: (() => void)[] = []
  #reads = 0
  #wasUsed = false
  #idleTimer: Timer | undefined

  constructor(options: ServiceContext, limits: ShelfLimits = SHELF_LIMITS) {
    this.outlines = new ShelfOutlines(limits.ledgerBytes / 4)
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

  /** Some tasks have left the shelf, and `rest` has the others. */
  onPicked(shelf: Shelf, rest: Shelf | undefined, ids: ReadonlySet<TaskId>): void {
    const others = this.#cached.get(shelf)?.filter(({ id }) => !ids.has(id))
    this.#cached.delete(shelf)
    if (others !== undefined && rest !== undefined)
      this.#cached.set(
        rest,
        others.map(task => ({ ...task, shelf: rest })),
      )
  }

  /** Like `TermObjects.read`, but it spares the store a second read. */
  readObject(name: string, onUnreadable: () => void): Promise<Found> {
    const [, views] = [...this.#cached].find(([shelf]) => shelf.summary.object === name) ?? []
    const found = views && this.#objects.get(views)
    return found === undefined ? this.#options.objects.read(name, onUnreadable) : Promise.resolve(found)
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
      const found = await this.#options.objects.read(shelf.summary.object, passTurn)
      const content = contentOf(shelf, found)
      if (typeof content === 'string') return undefined
      const views = shelvedViewsOf(shelf, content)
      this.outlines.add(shelf.summary.object, content.object.header)
      if (shelf.summary.state === 'dead') this.#objects.set(views, found)
      if (isKept) this.#cached.set(shelf, views)
      this.#evict()
      return views
    } finally {
      this.#reading.delete(shelf)
      passTurn()
    }
  }

  #evict(): void {
    const { ledger, clock, signal } = this.#options
    let bytes = 0
    for (const shelf of [...this.#cached.keys()].reverse())
      if (!ledger.shelves.has(shelf) || (bytes += shelf.summary.bytes) > MAX_BYTES) this.#cached.delete(shelf)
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
