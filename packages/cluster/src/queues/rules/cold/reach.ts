import type { TaskAddress } from '../../../base/tasks/own-id.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { Shelf } from '../../ledger/tasks/shelf.ts'
import { isCommand, type Frame } from '../../model/messages.ts'
import type { KnownNames } from '../../shelf/shelved-names.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { shelfOfTask, targetOf } from './deferring.ts'
import { firstWithNames, resolveAddress } from './name-lookup.ts'

/** Tells which shelves a frame or a request needs. It changes no task. */
export class Reach {
  readonly #state: ColdState

  constructor(state: ColdState) {
    this.#state = state
  }

  get hasShelves(): boolean {
    return this.#state.ledger.shelves.size > 0
  }

  /** Returns the shelf that has this task, or that decides whether its add is a duplicate. */
  shelfOf(id: TaskId, only?: 'live'): Shelf | undefined {
    return shelfOfTask(this.#state, id, only)
  }

  /** Whether deferred commands wait for the shelf. Its object then lacks changes that were acknowledged. */
  hasDeferred(shelf: Shelf): boolean {
    return this.#state.deferred.waitFor(shelf)
  }

  /** Keeps the task off shelves for some seconds. */
  pin(id: TaskId): void {
    this.#state.pins.add(id)
  }

  resolve(address: TaskAddress, known: KnownNames): TaskId | Shelf | undefined {
    return resolveAddress(this.#state, address, { atMs: this.#state.ports.now(), known })
  }

  /** Returns the shelves that the leader must read, so that it need not defer any item of the frame. */
  shelvesOf({ kinds, items }: Frame, known: KnownNames): Set<Shelf> {
    const state = this.#state
    const lookup = { atMs: state.ports.now(), known }
    const shelves = new Set<Shelf>()
    for (const item of items) {
      if (typeof item === 'number') continue
      let found: unknown
      if (!isCommand(item)) {
        const queue = state.ledger.catalogue.queues.get(kinds[item[0]]!.queue)
        found = queue && firstWithNames(state, queue, item[1], lookup)
      } else if (item.type !== 'configure') found = targetOf(state, item, lookup)
      if (found instanceof Shelf) shelves.add(found)
    }
    return shelves
  }
}
