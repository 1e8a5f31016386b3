import type { Interleaving } from '../base/link/messages.ts'
import { areAlike, type Attempt } from './run-events.ts'

/** Puts the attempts of several assignments into the order in which the leader has chosen them. */
export class Interleaver {
  #attempts: Attempt[] = []
  #count = 0

  /** Takes the attempts of one message. Returns the attempts that may begin now, in lists of attempts that are alike. */
  add(attempts: Attempt[], interleaving: Interleaving | undefined): Attempt[][] {
    if (interleaving === undefined) return [attempts]
    const { sequence, total } = interleaving
    if (this.#count === 0) this.#attempts = new Array<Attempt>(total)
    for (let at = 0; at < attempts.length; at++) this.#attempts[sequence[at]!] = attempts[at]!
    if ((this.#count += attempts.length) < total) return []
    const lists: Attempt[][] = []
    for (const attempt of this.#attempts) {
      const last = lists.at(-1)
      if (last !== undefined && areAlike(last[0]!.spec, attempt.spec)) last.push(attempt)
      else lists.push([attempt])
    }
    ;[this.#attempts, this.#count] = [[], 0]
    return lists
  }
}
