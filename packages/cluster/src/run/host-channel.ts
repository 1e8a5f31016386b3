import type { Attempt, ThreadNews, ThreadOutcome } from './run-events.ts'
import type { ThreadMemory } from './thread-memory.ts'
import type { ThreadCommand } from './thread-messages.ts'

/** The node's channel to an `AttemptHost`. It gives attempts to the host, and finds out what has become of them. */
export class HostChannel {
  readonly #memory: ThreadMemory
  readonly #send: (command: ThreadCommand) => void
  /** The attempts that were not seen to begin, in order. The first has the ticket `#firstTicket`. */
  readonly #unbegun: number[] = []
  #firstTicket = 0

  constructor(memory: ThreadMemory, send: (command: ThreadCommand) => void) {
    this.#memory = memory
    this.#send = send
  }

  give(attempts: readonly Attempt[]): void {
    const firstTicket = (this.#firstTicket + this.#unbegun.length) | 0
    // `map` returns arrays that may have holes, and Node.js copies those to a thread at less than half the speed.
    const [ids, indexes, numbers, inputs]: [number[], number[], number[], string[]] = [[], [], [], []]
    for (const { id, index, number, input } of attempts) {
      ids.push(id)
      indexes.push(index)
      numbers.push(number)
      inputs.push(input)
      this.#unbegun.push(id)
    }
    const news = attempts.some(each => each.news !== undefined) ? attempts.map(each => each.news) : undefined
    const { spec } = attempts[0]!
    const specs = attempts.some(each => each.spec !== spec)
      ? Array.from(attempts, each => each.spec)
      : undefined
    this.#send({
      type: 'run',
      chunk: { spec, specs, firstTicket, ids, indexes, numbers, inputs, news },
    })
  }

  /** With `withdraw`, the host begins none of the attempts that it has got so far. `extra` came as a message. */
  news(withdraw: boolean, extra?: ThreadOutcome): ThreadNews {
    // Read the outcomes first, so that each of them belongs to an attempt that counts as begun.
    const outcomes = this.#memory.read()
    if (extra !== undefined) outcomes.push(extra)
    const end = (this.#firstTicket + this.#unbegun.length) | 0
    const next = withdraw ? this.#memory.skipTo(end) : this.#memory.nextTicket
    const begun = this.#unbegun.splice(0, (next - this.#firstTicket) | 0)
    const withdrawn = withdraw ? this.#unbegun.splice(0) : []
    this.#firstTicket = withdraw ? end : next
    return { begun, outcomes, withdrawn, pulse: this.#memory.pulse }
  }
}
