import { HostChannel } from './host-channel.ts'
import type { Attempt, ThreadOutcome } from './run-events.ts'
import type { RunningThread, ThreadHandler, ThreadReport } from './thread-handle.ts'
import { ThreadMemory } from './thread-memory.ts'
import type { ThreadCommand, ThreadMessage } from './thread-messages.ts'

/** A `MessagePort`, or its like within one thread. */
export interface Port {
  on<Message>(name: 'message', listener: (message: Message) => void): unknown
  postMessage(message: unknown, transfer?: readonly object[]): void
  close(): void
}

/** Leads to an `AttemptHost` in the thread of an application. */
export interface HostPort {
  readonly port: Port
  /** The memory of a `ThreadMemory`. */
  readonly memory: SharedArrayBuffer
}

/** The node's side of the application's thread, where handlers run. The node can neither start nor end that thread. */
export class BorrowedThread implements RunningThread {
  readonly memory: ThreadMemory
  readonly #port: Port
  readonly #handler: ThreadHandler
  readonly #channel: HostChannel
  #hasEnded = false

  constructor({ port, memory }: HostPort, handler: ThreadHandler) {
    this.#port = port
    this.#handler = handler
    this.memory = new ThreadMemory(memory)
    this.#channel = new HostChannel(this.memory, command => this.send(command))
    port.on('message', (message: ThreadMessage) => this.#onMessage(message))
  }

  send(command: ThreadCommand): void {
    this.#port.postMessage(command)
  }

  give(attempts: readonly Attempt[]): void {
    this.#channel.give(attempts)
  }

  look(withdraw: boolean, extra?: ThreadOutcome): void {
    if (!this.#hasEnded) this.#handler.onNews(this.#channel.news(withdraw, extra))
  }

  end(): Promise<boolean> {
    this.look(true)
    this.#hasEnded = true
    this.#port.close()
    this.#handler.onEnded(undefined)
    return Promise.resolve(true)
  }

  #onMessage(message: ThreadMessage): void {
    if (this.#hasEnded) return
    if (message.type === 'outcomes') return this.look(false, message.outcome)
    this.#handler.onReport(message as ThreadReport)
    if (message.type === 'steps') this.look(false)
  }
}
