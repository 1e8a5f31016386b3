import type { Clock, Connection } from '@conclave/core'
import { Link, type LinkEnd, type LinkHandler, type UnstartedLink } from './link.ts'

const NO_LINES: readonly string[] = []

/** A node in this thread. A link to it needs no socket. */
export interface LocalNode {
  readonly id: string
  accept(link: UnstartedLink): void
}

/** One end of a link within a thread, such as between a leader and the worker of its own node. Messages pass as they are, after the present callback. */
export class OwnLink implements UnstartedLink {
  readonly other: OwnLink
  #handler: LinkHandler | undefined
  #inbox: [header: object, lines: readonly string[]][] = []
  #isClosed = false

  constructor(other?: OwnLink) {
    this.other = other ?? new OwnLink(this)
  }

  /** Both ends must start in the same callback. */
  start(handler: LinkHandler): void {
    this.#handler = handler
    queueMicrotask(() => this.#isClosed || handler.onConnect?.())
  }

  send(header: object, lines: readonly string[] = NO_LINES): void {
    const { other } = this
    if (this.#isClosed) return
    if (other.#inbox.push([header, lines]) === 1) void Promise.resolve(other).then(OwnLink.#deliver)
  }

  sendSoon(header: object, lines: readonly string[]): void {
    this.send(header, lines)
  }

  sendLazily(header: object): void {
    this.send(header)
  }

  destroy(reason?: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    // As on a socket, the other end still gets what this end has sent.
    queueMicrotask(() => {
      this.#handler?.onClose(reason)
      this.other.destroy()
    })
  }

  static #deliver(this: void, end: OwnLink): void {
    const messages = end.#inbox
    end.#inbox = []
    try {
      for (const [header, lines] of messages) if (!end.#isClosed) end.#handler!.onMessage(header, lines)
    } catch (error) {
      end.destroy(error as Error)
    }
  }
}

/** No event comes before this function has returned. */
export function startLink(over: Connection | UnstartedLink, clock: Clock, handler: LinkHandler): LinkEnd {
  const link = 'send' in over ? over : new Link(over, clock, handler)
  link.start(handler)
  return link
}
