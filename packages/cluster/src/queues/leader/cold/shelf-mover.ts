import type { TermObjects } from '../../../store/term-objects.ts'
import type { Damage } from '../../../znodes/damage.ts'
import type { QueueEffect } from '../../state/effects.ts'
import type { Loan } from '../../ledger/loans.ts'
import type { Shelf } from '../../ledger/shelf.ts'
import type { Shelves } from '../../ledger/shelves.ts'
import type { TaskTable } from '../../ledger/task-table.ts'
import { LOST } from '../../model/lost.ts'
import type { Shelving } from '../../rules/cold/shelving.ts'
import { describeIds } from '../records/losses.ts'

export type ShelfEffect = Extract<
  QueueEffect,
  { type: 'writeObject' | 'readObject' | 'removeObjects' | 'shelfLost' | 'loanLost' }
>

export interface ShelfMoverOptions {
  readonly shelving: Shelving
  readonly shelves: Shelves
  readonly tasks: TaskTable
  readonly objects: TermObjects
  /** Performs the machine's further effects. */
  readonly flush: () => void
  readonly onDamage: ((damage: Damage) => void) | undefined
  /** Gets the `Damage.path` of each object that the ledger no longer names. */
  readonly onReleased?: ((path: string) => void) | undefined
  readonly onFailure: (error: unknown) => void
  readonly signal: AbortSignal
}

/** Performs the reads and writes of `Shelving`. */
export class ShelfMover {
  readonly #options: ShelfMoverOptions
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(options: ShelfMoverOptions) {
    this.#options = options
    const { shelving, objects, flush } = options
    const tell = (): void => {
      const { isOpen, isClosing, trouble, obstacle } = objects
      shelving.store = { isOpen, isClosing, isDown: trouble !== undefined, obstacle }
    }
    tell()
    objects.onChange(() => (tell(), flush()))
  }

  perform(effect: ShelfEffect): void {
    const { objects, onDamage } = this.#options
    switch (effect.type) {
      case 'writeObject':
        return this.#then(objects.write(effect.data), effect.done)
      case 'readObject':
        return this.#then(
          objects.read(effect.name, () => this.#then(Promise.resolve(), effect.onUnreadable)),
          effect.done,
        )
      case 'removeObjects':
        for (const name of effect.names) this.#options.onReleased?.(objects.describe(name))
        return objects.remove(effect.names)
      case 'shelfLost': {
        const { shelf, problem } = effect
        return onDamage?.({
          path: objects.describe(shelf.summary.object),
          problem,
          lost: describeShelf(shelf),
        })
      }
      case 'loanLost': {
        const { loan, problem } = effect
        const lost = describeLoan(this.#options.tasks, loan)
        return onDamage?.({ path: objects.describe(loan.object), problem, lost })
      }
    }
  }

  /** Drops the shelves whose paths are in `lost`, and tries the other damaged shelves again. */
  repair(lost: ReadonlySet<string>): void {
    const { shelving, shelves, objects } = this.#options
    shelving.loans.repair(object => lost.has(objects.describe(object)))
    for (const shelf of [...shelves.values()]) {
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
export function describeLoan(tasks: TaskTable, loan: Loan): string {
  const rows = tasks.loans.rowsOf(loan)
  if (rows.length === 0) return LOST.nothing
  return `${describeIds(rows.map(row => tasks.ids[row]!))} in ${tasks.kinds[rows[0]!]!.queue.name}`
}

/** Describes the tasks that are lost with the object of a shelf. */
export function describeShelf(shelf: Shelf): string {
  const { state } = shelf.summary
  const what = state === 'remembered' ? 'the own ids and dedup keys of ' : ''
  return `${what}${describeIds([...shelf.ids()])} in ${shelf.kind.queue.name}`
}
