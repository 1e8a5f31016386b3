import { AsyncResource } from 'node:async_hooks'
import { MessageChannel } from 'node:worker_threads'
import { isHubUrl } from '@conclave/client'
import { onNextTurn } from '@conclave/core'
import type { ResolvedConnection } from '../../connect/options.ts'
import type { Port } from '../../run/borrowed-thread.ts'

/** Like a `MessagePort`, within one thread. Messages pass as they are, after the present callback. */
export class LocalPort implements Port {
  readonly other: LocalPort
  /** Otherwise the async context of one attempt would reach the next one through the node. */
  readonly #deliver = AsyncResource.bind(() => {
    const messages = this.#inbox
    this.#inbox = []
    for (const message of messages) this.#listener?.(message as never)
  })
  #listener: ((message: never) => void) | undefined
  #inbox: unknown[] = []
  #isClosed = false

  constructor(other?: LocalPort) {
    this.other = other ?? new LocalPort(this)
  }

  /** The first message comes in a later turn. */
  on<Message>(_name: 'message', listener: (message: Message) => void): void {
    onNextTurn(() => {
      this.#listener = listener
      this.#deliver()
    })
  }

  postMessage(message: unknown): void {
    const { other } = this
    if (!this.#isClosed && other.#inbox.push(message) === 1 && other.#listener !== undefined)
      queueMicrotask(other.#deliver)
  }

  close(): void {
    this.#isClosed = this.other.#isClosed = true
  }
}

/** The workers of a hub share the thread of their node. */
export function channelFor({ connect }: ResolvedConnection): { readonly port1: Port; readonly port2: Port } {
  if (!isHubUrl(connect)) return new MessageChannel()
  const port1 = new LocalPort()
  return { port1, port2: port1.other }
}
