import type { TaskId } from '../../tasks/task-id.ts'
import type { Fingerprint } from '../ledger/fingerprints.ts'
import type { Shelf } from '../ledger/shelf.ts'

/** An add or a command that waits for a shelf. Its row has the rest: see `Details.errand`. */
export interface Errand {
  readonly id: TaskId
  /** Errands run in this order. */
  readonly serial: number
  /** The own id and the dedup key that it names. */
  readonly prints: readonly Fingerprint[]
  /** For each of these names, the errand before this one. */
  earlier: readonly Errand[]
  /** What it waits for. Absent when it is done. */
  shelf: Shelf | undefined
}

/** Knows which errands wait for which shelf. A new leader derives that from the ledger. */
export class Errands {
  readonly #byId = new Map<TaskId, Errand>()
  readonly #byShelf = new Map<Shelf, Errand[]>()
  readonly #lastByPrint = new Map<Fingerprint, Errand>()
  #serial = 0

  get size(): number {
    return this.#byId.size
  }

  /** The shelves that must return. */
  get shelves(): Iterable<Shelf> {
    return this.#byShelf.keys()
  }

  waitFor(shelf: Shelf): boolean {
    return this.#byShelf.has(shelf)
  }

  /** Returns the shelf that the errand with this id waits for. */
  shelfOfId(id: TaskId): Shelf | undefined {
    return this.#byId.get(id)?.shelf
  }

  /** Returns the shelf that the last errand with this name waits for. */
  shelfOfName(print: Fingerprint): Shelf | undefined {
    return this.#lastByPrint.get(print)?.shelf
  }

  /** `wait` or `finish` must follow. */
  add(id: TaskId, prints: readonly Fingerprint[]): Errand {
    const earlier = prints.flatMap(print => this.#lastByPrint.get(print) ?? [])
    const errand = { id, serial: this.#serial++, prints, earlier, shelf: undefined }
    this.#byId.set(id, errand)
    for (const print of prints) this.#lastByPrint.set(print, errand)
    return errand
  }

  wait(errand: Errand, shelf: Shelf): void {
    errand.shelf = shelf
    if (!this.#byShelf.has(shelf)) this.#byShelf.set(shelf, [])
    this.#byShelf.get(shelf)!.push(errand)
  }

  finish(errand: Errand): void {
    errand.shelf = undefined
    errand.earlier = []
    this.#byId.delete(errand.id)
    for (const print of errand.prints)
      if (this.#lastByPrint.get(print) === errand) this.#lastByPrint.delete(print)
  }

  /** Returns the errands of a shelf that is gone, in order. `wait` or `finish` must follow for each. */
  release(shelf: Shelf): Errand[] {
    const errands = this.#byShelf.get(shelf) ?? []
    this.#byShelf.delete(shelf)
    return errands.sort((a, b) => a.serial - b.serial)
  }
}
