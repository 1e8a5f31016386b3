import type { Cost } from '../../../base/znodes/damage.ts'
import type { QueueEffect } from '../../state/effects.ts'
import type { Loan } from '../../ledger/tasks/loans.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import type { TaskTable } from '../../ledger/tasks/task-table.ts'
import { LOST } from '../../model/lost.ts'
import { describeIds } from '../records/losses.ts'
import type { ServiceContext } from '../records/service-context.ts'
import type { ShelfCache } from './shelf-cache.ts'

export type ShelfEffect = Extract<
  QueueEffect,
  { type: 'writeObject' | 'readObject' | 'removeObjects' | 'shelfLost' | 'loanLost' }
>

export interface ShelfMoverOptions extends ServiceContext {
  readonly cache: ShelfCache
  /** Gets the `Damage.path` of each object that the ledger no longer names. */
  readonly onReleased?: ((path: string) => void) | undefined
}

/** Performs the reads and writes of `Shelving`. */
export class ShelfMover {
  readonly #options: ShelfMoverOptions
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(options: ShelfMoverOptions) {
    this.#options = options
    const { machine, objects, flush } = options
    const tell = (): void => {
      const { isOpen, isClosing, trouble, obstacle } = objects
      machine.shelving.store = { isOpen, isClosing, isDown: trouble !== undefined, obstacle }
    }
    tell()
    objects.onChange(() => (tell(), flush()))
  }

  perform(effect: ShelfEffect): void {
    const { objects, cache, onDamage } = this.#options
    switch (effect.type) {
      case 'writeObject':
        return this.#then(objects.write(effect.data), name => {
          cache.outlines.add(name, effect.data.toString('utf8', 0, effect.data.indexOf('\n')))
          effect.done(name)
        })
      case 'readObject':
        return this.#then(
          cache.readObject(effect.name, () => this.#then(Promise.resolve(), effect.onUnreadable)),
          effect.done,
        )
      case 'removeObjects':
        for (const name of effect.names) {
          cache.outlines.delete(name)
          this.#options.onReleased?.(objects.describe(name))
        }
        return objects.remove(effect.names)
      case 'shelfLost': {
        const { shelf, problem } = effect
        return onDamage?.({
          path: objects.describe(shelf.summary.object),
          problem,
          ...describeShelf(shelf),
        })
      }
      case 'loanLost': {
        const { loan, problem } = effect
        const cost = describeLoan(this.#options.ledger.tasks, loan)
        return onDamage?.({ path: objects.describe(loan.object), problem, ...cost })
      }
    }
  }

  /** Drops the shelves whose paths are in `lost`, and tries the other damaged shelves again. */
  repair(lost: ReadonlySet<string>): void {
    const { machine, ledger, objects } = this.#options
    const { shelving } = machine
    shelving.loans.repair(object => lost.has(objects.describe(object)))
    for (const shelf of [...ledger.shelves.values()]) {
      if (lost.has(objects.describe(shelf.summary.object))) shelving.drop(shelf)
      else if (shelving.problemOf(shelf) !== undefined) shelving.onDue(shelf.row)
    }
  }

  /** Serializes the work with the ends of all reads and writes, so no shelf comes or goes meanwhile. */
  inTurn<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    const turn = this.#lastTurn.then(work)
    this.#lastTurn = turn.catch(() => {})
    return turn
  }

  #then<T>(request: Promise<T>, done: (answer: T) => void): void {
    const { flush, onFailure, signal } = this.#options
    const finish = (answer: T): void => void (signal.aborted || (done(answer), flush()))
    request
      .then(answer => this.inTurn(() => finish(answer)))
      .catch((error: unknown) => void (signal.aborted || onFailure(error)))
  }
}

/** Describes the tasks that are lost with the object of a loan. */
export function describeLoan(tasks: TaskTable, loan: Loan): Cost {
  const rows = tasks.loans.rowsOf(loan)
  if (rows.length === 0) return LOST.nothing
  const lost = `${describeIds(rows.map(row => tasks.ids[row]!))} in ${tasks.kinds[rows[0]!]!.queue.name}`
  return { lost, tasks: rows.length }
}

/** Describes the tasks that are lost with the object of a shelf. */
export function describeShelf(shelf: Shelf): Cost {
  const ids = [...shelf.ids()]
  const lost = `${describeIds(ids)} in ${shelf.kind.queue.name}`
  if (shelf.summary.state === 'remembered') return { lost: `the own ids and dedup keys of ${lost}` }
  return { lost, tasks: ids.length }
}
