import type { Clock, Connection } from '@conclave/core'
import { Link, type LinkHandler, type UnstartedLink } from './link.ts'

export interface LinkFilter {
  /** Returns the header that the handler gets. `undefined` drops the message, and a throw ends the link. */
  onIncoming(header: unknown, lines: readonly string[]): unknown
  onOutgoing?(header: object): void
  onClose?(error: Error | undefined): void
}

/** A link whose messages a third party sees, and may change or refuse. */
export class FilteredLink implements UnstartedLink {
  readonly #link: Link
  readonly #filter: LinkFilter
  #handler!: LinkHandler

  constructor(connection: Connection, clock: Clock, filter: LinkFilter) {
    this.#filter = filter
    this.#link = new Link(connection, clock, {
      onConnect: () => this.#handler.onConnect?.(),
      onMessage: (header, lines) => {
        const passed = filter.onIncoming(header, lines)
        if (passed !== undefined) this.#handler.onMessage(passed, lines)
      },
      onClose: error => {
        this.#handler.onClose(error)
        filter.onClose?.(error)
      },
    })
  }

  start(handler: LinkHandler): void {
    this.#handler = handler
    this.#link.start()
  }

  send(header: object, lines?: readonly string[]): void {
    this.#filter.onOutgoing?.(header)
    this.#link.send(header, lines)
  }

  sendSoon(header: object, lines: readonly string[]): void {
    this.#filter.onOutgoing?.(header)
    this.#link.sendSoon(header, lines)
  }

  sendLazily(header: object): void {
    this.#filter.onOutgoing?.(header)
    this.#link.sendLazily(header)
  }

  destroy(reason?: Error): void {
    this.#link.destroy(reason)
  }
}
