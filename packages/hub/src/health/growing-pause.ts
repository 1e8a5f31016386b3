const FIRST_MS = 30_000
const MAX_MS = 600_000
/** The pause starts again at its minimum after this time without a move. */
const FORGET_MS = 3_600_000

/** The pause between two moves of a role. It doubles with each move, so that a fault that returns moves nothing in circles. */
export class GrowingPause {
  #sinceMs = -Infinity
  #forMs = 0

  /** Starts the next pause and returns `true`, unless the last pause still lasts. */
  tryMove(nowMs: number): boolean {
    if (nowMs < this.#sinceMs + this.#forMs) return false
    this.#forMs = nowMs - this.#sinceMs < FORGET_MS ? Math.min(2 * this.#forMs, MAX_MS) : FIRST_MS
    this.#sinceMs = nowMs
    return true
  }
}
