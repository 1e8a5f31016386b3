import { deferred, type Clock, type Deferred, type Network } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import { ServiceLink } from '../../base/link/service-link.ts'
import type { ValueReply, ValueRequest } from './value-messages.ts'
import type { ValueHolder } from './value-reference.ts'

interface Answer {
  readonly reply: ValueReply
  readonly lines: readonly string[]
}

/** A link on which each request waits for its reply. */
export class ValueLink implements AsyncDisposable {
  readonly opened: Promise<void>
  readonly #link: ServiceLink
  #waiting: Deferred<Answer> | undefined
  #failure: LinkError | undefined

  constructor(network: Network, clock: Clock, { nodeId, host, port }: ValueHolder) {
    const endpoint = { host, port }
    const opening = deferred()
    this.opened = opening.promise
    this.#link = new ServiceLink(
      { network, clock, endpoint, nodeId, service: 'values' },
      {
        onOpen: () => opening.resolve(),
        onMessage: (reply, lines) => this.#waiting?.resolve({ reply: reply as ValueReply, lines }),
        onClose: error => {
          this.#failure = new LinkError(`node ${nodeId} cannot be reached`, error)
          opening.reject(this.#failure)
          this.#waiting?.reject(this.#failure)
        },
      },
    )
  }

  request(request: ValueRequest, lines: readonly string[] = []): Promise<Answer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    this.#waiting = deferred<Answer>()
    this.#link.send(request, lines)
    return this.#waiting.promise
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#link.close()
    return Promise.resolve()
  }
}

/** Lists the values of a node. Resolves to `undefined` for a node up to release 0.3.0. */
export async function listValues(link: ValueLink): Promise<readonly string[] | undefined> {
  const names: string[] = []
  for (;;) {
    const { reply, lines } = await link.request({ type: 'list', after: names.at(-1) ?? '' })
    if (reply.type !== 'found') return undefined
    if (lines.length === 0) return names
    names.push(...lines)
  }
}
