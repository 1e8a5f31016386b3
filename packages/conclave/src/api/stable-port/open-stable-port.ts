import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { Worker } from 'node:worker_threads'
import type { OpenStablePort, StablePort, StablePortOptions } from '@conclave/cluster'
import {
  codeOf,
  formatEndpoint,
  ListenError,
  messageOf,
  nodeClock,
  type Endpoint,
  type Logger,
  type Timer,
} from '@conclave/core'
import { builtModule } from '../../built-module.ts'
import type { FromProxy, ToProxy } from './messages.ts'

const RESPAWN_DELAY_MS = 1_000

/** Starts the proxy in a worker thread, so that traffic cannot delay healing or cost the agent its session. */
export const openStablePort: OpenStablePort = async (options, logger) => {
  const { host = '127.0.0.1', port } = options
  const proxy = new ProxyThread({ ...options, host }, logger)
  try {
    await once(proxy.spawn(), 'message')
  } catch (error) {
    await proxy.close()
    const failure = new ListenError({ host, port }, error)
    // The usual advice, port 0, would give no stable port.
    if (codeOf(error) === 'EADDRINUSE')
      failure.message = `cannot listen on ${formatEndpoint({ host, port })}: the port is in use; choose another`
    throw failure
  }
  return proxy
}

class ProxyThread implements StablePort {
  readonly #program = builtModule('program/proxy-thread')
  readonly #options: StablePortOptions
  readonly #logger: Logger
  readonly #drains = new Map<number, () => void>()
  #nextId = 0
  #copies: readonly Endpoint[] = []
  #thread: Worker | undefined
  #respawn: Timer | undefined
  #hasListened = false
  #isStopping = false

  constructor(options: StablePortOptions, logger: Logger) {
    this.#options = options
    this.#logger = logger
  }

  spawn(): Worker {
    this.#thread = new Worker(this.#program, { workerData: this.#options, execArgv: [] })
      .on('message', (message: FromProxy) => this.#onMessage(message))
      .on('error', error => {
        if (this.#hasListened)
          this.#logger.log('error', 'the port has failed, and opens again', { reason: messageOf(error) })
      })
      .on('exit', () => {
        this.#thread = undefined
        for (const id of this.#drains.keys()) this.#onMessage({ type: 'drained', id })
        if (!this.#isStopping) this.#respawn = nodeClock.setTimer(RESPAWN_DELAY_MS, () => this.spawn())
      })
    this.#send({ type: 'route', copies: this.#copies })
    return this.#thread
  }

  route(copies: readonly Endpoint[]): void {
    if (!isDeepStrictEqual(copies, this.#copies)) this.#send({ type: 'route', copies })
    this.#copies = copies
  }

  async drain(port: number): Promise<void> {
    if (this.#thread === undefined) return
    const id = this.#nextId++
    this.#send({ type: 'drain', id, port })
    await new Promise<void>(resolve => this.#drains.set(id, resolve))
  }

  stopListening(): void {
    this.#isStopping = true
    this.#respawn?.cancel()
    this.#send({ type: 'stopListening' })
  }

  async close(): Promise<void> {
    const thread = this.#thread
    this.#send({ type: 'close' })
    if (thread !== undefined) await new Promise(resolve => thread.once('exit', resolve))
    this.#respawn?.cancel()
  }

  #send(message: ToProxy): void {
    this.#thread?.postMessage(message)
  }

  #onMessage(message: FromProxy): void {
    switch (message.type) {
      case 'listening':
        this.#hasListened = true
        return
      case 'drained':
        this.#drains.get(message.id)?.()
        this.#drains.delete(message.id)
        return
      case 'failed':
        this.#logger.log('warn', 'requests to the port fail', {
          reason: message.reason,
          count: message.count,
        })
    }
  }
}
