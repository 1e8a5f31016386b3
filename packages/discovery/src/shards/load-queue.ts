import { deferred, MachineRunner, Turns, type Clock } from '@conclave/core'
import { LoadQueueMachine, type LoadQueueEffect, type LoadQueueEvent } from './load-queue-machine.ts'

/** One load in a `LoadQueue`. */
export interface LoadTurn {
  /** Resolves when the load may start. */
  readonly started: Promise<void>
  /** Moves the load ahead of those that no request waits for. */
  want(): void
  /** Frees the load's room. A dropped load may still end as `loaded`. */
  end(outcome: 'loaded' | 'dropped'): void
}

type Start = () => void

/** Runs a `LoadQueueMachine`. */
export class LoadQueue {
  readonly #machine: LoadQueueMachine<Start>
  readonly #runner: MachineRunner<LoadQueueEvent<Start>, LoadQueueEffect<Start>>

  constructor(clock: Clock, limit: number | undefined) {
    this.#machine = new LoadQueueMachine(limit)
    // One load starts per turn, because loads that compute would otherwise block requests and timers until the last one ends.
    const turns = new Turns()
    this.#runner = new MachineRunner(this.#machine, clock, {
      run: ({ id: start }) => void turns.next().then(start),
      wakeEvent: () => ({ type: 'wake' }),
    })
  }

  get busyUntilMs(): number {
    return this.#machine.busyUntilMs
  }

  add(load: { readonly isRetry: boolean; readonly isWanted: boolean }): LoadTurn {
    const { promise: started, resolve: id } = deferred()
    this.#runner.step({ type: 'add', id, ...load })
    return {
      started,
      want: () => this.#runner.step({ type: 'want', id }),
      end: outcome => this.#runner.step({ type: 'end', id, outcome }),
    }
  }
}
