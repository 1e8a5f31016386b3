import { MIN_READ_BYTES } from './topic-rules.ts'

/** Runs requests one at a time, in the order of the calls. */
class Lane {
  #last: Promise<unknown> = Promise.resolve()

  run<Result>(request: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(request)
    this.#last = result.then(ignore, ignore)
    return result
  }
}

/** All topics of a client share one read and one write in flight, because the heartbeats of locks wait behind them. */
export class Lanes {
  readonly reads: Lane = new Lane()
  readonly writes: Lane = new Lane()
  /** Follows the bandwidth of the link. */
  maxReadBytes: number = MIN_READ_BYTES
}

function ignore(): void {}
