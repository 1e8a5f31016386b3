import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Fingerprint } from '../ledger/catalogue/fingerprints.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'

/** An add or a command that waits for a shelf. The ledger stores its content in `Details.errand`. */
export interface DeferredCommand {
  readonly id: TaskId
  /** Deferred commands run in this order. */
  readonly serial: number
  /** The own id and the dedup key that it names. */
  readonly fingerprints: readonly Fingerprint[]
  /** For each of these names, the deferred command before this one. */
  earlier: readonly DeferredCommand[]
  /** What it waits for. Absent when it is done. */
  shelf: Shelf | undefined
}

/** Knows which deferred commands wait for which shelf. A new leader derives that from the ledger. */
export class DeferredCommands {
  readonly #byId = new Map<TaskId, DeferredCommand>()
  readonly #byShelf = new Map<Shelf, DeferredCommand[]>()
  readonly #lastByFingerprint = new Map<Fingerprint, DeferredCommand>()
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

  /** Returns the shelf that the deferred command with this id waits for. */
  shelfOfId(id: TaskId): Shelf | undefined {
    return this.#byId.get(id)?.shelf
  }

  /** Returns the shelf that the last deferred command with this name waits for. */
  shelfOfName(fingerprint: Fingerprint): Shelf | undefined {
    return this.#lastByFingerprint.get(fingerprint)?.shelf
  }

  /** `wait` or `finish` must follow. */
  add(id: TaskId, fingerprints: readonly Fingerprint[]): DeferredCommand {
    const earlier = fingerprints.flatMap(fingerprint => this.#lastByFingerprint.get(fingerprint) ?? [])
    const command = { id, serial: this.#serial++, fingerprints, earlier, shelf: undefined }
    this.#byId.set(id, command)
    for (const fingerprint of fingerprints) this.#lastByFingerprint.set(fingerprint, command)
    return command
  }

  wait(command: DeferredCommand, shelf: Shelf): void {
    command.shelf = shelf
    if (!this.#byShelf.has(shelf)) this.#byShelf.set(shelf, [])
    this.#byShelf.get(shelf)!.push(command)
  }

  finish(command: DeferredCommand): void {
    command.shelf = undefined
    command.earlier = []
    this.#byId.delete(command.id)
    for (const fingerprint of command.fingerprints)
      if (this.#lastByFingerprint.get(fingerprint) === command) this.#lastByFingerprint.delete(fingerprint)
  }

  /** Returns the deferred commands of a shelf that is gone, in order. `wait` or `finish` must follow for each. */
  release(shelf: Shelf): DeferredCommand[] {
    const deferred = this.#byShelf.get(shelf) ?? []
    this.#byShelf.delete(shelf)
    return deferred.sort((a, b) => a.serial - b.serial)
  }
}
