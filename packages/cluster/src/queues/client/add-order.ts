import { deferred } from '@conclave/core'
import { isLarge } from '../../storage/values/value-reference.ts'
import type { LargeInputs } from './large-inputs.ts'
import type { Entry } from './outbox.ts'

/** The place of one call among the calls of its destination. Later calls wait until `end`. */
export interface Turn {
  push(entry: Entry): void
  /** The call has pushed all its entries. Ending twice is a no-op. */
  end(): void
}

/** The queue of an add, or the task of an event. */
type Destination = string | number

/**
 * Keeps the adds to a queue, and the events of a task, in the order of their calls. A call may have to wait
 * for a schema, for the upload of a large value, or for the next part of an iterator.
 */
export class AddOrder {
  readonly #producer: Pick<Turn, 'push'>
  readonly #inputs: Pick<LargeInputs, 'forward'>
  readonly #signal: AbortSignal
  /** For each destination with a waiting call: resolves when the producer has the last call's entries. */
  readonly #tails = new Map<Destination, Promise<void>>()

  /** `signal` aborts when the connection closes. */
  constructor(producer: Pick<Turn, 'push'>, inputs: Pick<LargeInputs, 'forward'>, signal: AbortSignal) {
    this.#producer = producer
    this.#inputs = inputs
    this.#signal = signal
  }

  push(entry: Entry): void {
    const destination = this.#tails.size === 0 && !isLarge(entry.line) ? undefined : destinationOf(entry)
    if (destination === undefined) return this.#producer.push(entry)
    const turn = this.takeTurn(destination)
    turn.push(entry)
    turn.end()
  }

  takeTurn(destination: Destination): Turn {
    let before = this.#tails.get(destination)
    const { promise: tail, resolve } = deferred<void>()
    this.#tails.set(destination, tail)
    const finish = (): void => {
      if (this.#tails.get(destination) === tail) this.#tails.delete(destination)
      resolve()
    }
    return {
      push: entry => {
        if (before === undefined && !isLarge(entry.line) && !this.#signal.aborted) this.#producer.push(entry)
        else before = (before ?? Promise.resolve()).then(() => this.#inputs.forward(entry))
      },
      end: () => (before === undefined ? finish() : void before.then(finish)),
    }
  }

  /** Resolves when the producer has all entries. */
  async idle(): Promise<void> {
    await Promise.all(this.#tails.values())
  }
}

function destinationOf({ what }: Entry): Destination | undefined {
  if ('kind' in what) return what.kind.queue
  return what.type === 'send' ? what.id : undefined
}
