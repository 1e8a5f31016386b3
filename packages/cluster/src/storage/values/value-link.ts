import { deferred, type Clock, type Deferred, type Network } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import { ServiceLink } from '../../base/link/service-link.ts'
import type { ValueReply, ValueRequest } from './value-messages.ts'
import type { ValueHolder } from './value-reference.ts'

interface Answer {
  readonly reply: ValueReply
  readonly lines: readonly string[]
}

/** Tells the user of a link that a node is slow, for example because its disk hangs. */
export interface StallWatch {
  /** How long the opening of the link, or one request, may take. */
  readonly afterMs: number
  /** The link stays open, unless this calls `abandon`. */
  readonly onStall: (link: ValueLink) => void
  /** A further watch, with a longer limit. */
  readonly next?: StallWatch
}

/** Gives up on a node whose disk hangs, where no other node can answer instead. */
export const GIVE_UP: StallWatch = { afterMs: 30_000, onStall: link => link.abandon() }

/** A link on which each request waits for its reply. */
export class ValueLink implements AsyncDisposable {
  readonly opened: Promise<void>
  readonly #link: ServiceLink
  readonly #opening = deferred()
  readonly #clock: Clock
  readonly #stall: StallWatch | undefined
  #waiting: Deferred<Answer> | undefined
  #failure: LinkError | undefined

  constructor(network: Network, clock: Clock, { nodeId, host, port }: ValueHolder, stall?: StallWatch) {
    const endpoint = { host, port }
    this.#clock = clock
    this.#stall = stall
    this.opened = this.#watched(this.#opening.promise, stall)
    this.#link = new ServiceLink(
      { network, clock, endpoint, nodeId, service: 'values' },
      {
        onOpen: () => this.#opening.resolve(),
        onMessage: (reply, lines) => this.#waiting?.resolve({ reply: reply as ValueReply, lines }),
        onClose: error => this.#fail(new LinkError(`node ${nodeId} cannot be reached`, error)),
      },
    )
  }

  request(request: ValueRequest, lines: readonly string[] = [], stall = this.#stall): Promise<Answer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    this.#waiting = deferred<Answer>()
    this.#link.send(request, lines)
    return this.#watched(this.#waiting.promise, stall)
  }

  /** Closes the link, and fails the request in flight. */
  abandon(): void {
    this.#fail(new LinkError('it answers too slowly'))
    this.#link.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#link.close()
    return Promise.resolve()
  }

  #fail(failure: LinkError): void {
    this.#failure ??= failure
    this.#opening.reject(this.#failure)
    this.#waiting?.reject(this.#failure)
  }

  #watched<T>(answer: Promise<T>, stall: StallWatch | undefined): Promise<T> {
    if (stall === undefined) return answer
    const timer = this.#clock.setTimer(stall.afterMs, () => stall.onStall(this))
    return this.#watched(
      answer.finally(() => timer.cancel()),
      stall.next,
    )
  }
}

/** Lists the values of a node. Resolves to `undefined` if the request fails there. */
export async function listValues(link: ValueLink): Promise<readonly string[] | undefined> {
  const names: string[] = []
  for (;;) {
    const { reply, lines } = await link.request({ type: 'list', after: names.at(-1) ?? '' }, [], GIVE_UP)
    if (reply.type !== 'found') return undefined
    if (lines.length === 0) return names
    names.push(...lines)
  }
}
