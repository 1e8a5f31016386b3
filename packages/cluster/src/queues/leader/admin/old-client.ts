import type { QueueMachine } from '../../machine/queue-machine.ts'
import { bulkSteps, type Ask, type Steps } from '../../model/bulk-steps.ts'
import type { SweepRequest, Swept } from '../../model/messages.ts'
import type { Changes, FeedPosition } from '../../model/questions.ts'

/** Serves `retryDead`, `discardDead` and `failures` of a client before 0.5.0, with a new client's requests. */
export class OldClient {
  readonly #machine: QueueMachine
  readonly #link: number
  readonly #ask: Ask
  readonly #sweeps = new Map<string, Steps>()
  /** The queues whose failures the client wants. `null`: all. */
  followed: readonly string[] | null = []
  #isPushing = false

  constructor(machine: QueueMachine, link: number, ask: Ask) {
    this.#machine = machine
    this.#link = link
    this.#ask = ask
  }

  /** Takes one step of the action. The next leader starts again, and `before` spares what has died since. */
  async sweep(request: SweepRequest): Promise<Swept> {
    const { type, queue, before = this.#machine.searchState.ledger.nextTicket, by } = request
    const key = `${type} ${before} ${queue}`
    const plan = { action: type, queue, filter: {}, before, by, auditAs: `dead-letters.${type}` }
    const steps = this.#sweeps.get(key) ?? bulkSteps(this.#ask, plan)
    this.#sweeps.delete(key)
    const { done, value } = await steps.next()
    if (done === true) return { count: 0 }
    this.#sweeps.set(key, steps)
    return { count: value === 'busy' ? 0 : value, before }
  }

  /** Sends the failures while the client follows any queue. */
  async pushFailures(onTold: () => void): Promise<void> {
    if (this.#isPushing) return
    this.#isPushing = true
    for (let from: FeedPosition | undefined; this.followed?.length !== 0; onTold()) {
      const answer = await this.#ask<Changes>({ type: 'changes', queue: undefined, onlyFailures: true, from })
      for (const [, id, task, atMs, details] of answer.changes) {
        const { error, ...failure } = { id, task, atMs, ...details!.failure! }
        if (this.followed?.includes(failure.queue) !== false)
          this.#machine.tell(this.#link, { type: 'failure', failure }, [error])
      }
      from = answer
    }
    this.#isPushing = false
  }
}
