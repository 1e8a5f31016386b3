import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { Worker } from 'node:worker_threads'
import type { OpenStablePort, StablePort, StablePortEvent, StablePortOptions } from '@conclave/cluster'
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
import type { FromProxy, ProxyData, ToProxy } from './messages.ts'

const RESPAWN_DELAY_MS = 1_000

/** Starts the proxy in a worker thread, so that traffic cannot delay healing or cost the agent its session. */
export const openStablePort: OpenStablePort = async (options, logger, onEvent) => {
  const { host = '127.0.0.1', port } = options
  const proxy = new ProxyThread({ ...options, host }, logger, onEvent)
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
  readonly #onEvent: (event: StablePortEvent) => void
  readonly #awaited = new Map<number, () => void>()
  readonly #crowdedPorts = new Set<number>()
  #nextId = 0
  #replicas: readonly Endpoint[] = []
  #thread: Worker | undefined
  #respawn: Timer | undefined
  #hasListened = false
  #shouldListen = true
  #isBindFailing = false
  #isClosed = false

  constructor(options: StablePortOptions, logger: Logger, onEvent: (event: StablePortEvent) => void) {
    this.#options = options
    this.#logger = logger
    this.#onEvent = onEvent
  }

  spawn(): Worker {
    const workerData: ProxyData = { options: this.#options, mustBind: !this.#hasListened }
    this.#thread = new Worker(this.#program, { workerData, execArgv: [] })
      .on('message', (message: FromProxy) => this.#onMessage(message))
      .on('error', error => {
        if (this.#hasListened)
          this.#logger.log('error', 'the port has failed, and opens again', { reason: messageOf(error) })
      })
      .on('exit', () => {
        this.#thread = undefined
        for (const id of this.#awaited.keys()) this.#onMessage({ type: 'done', id })
        for (const port of this.#crowdedPorts) this.#onMessage({ type: 'crowded', port, isCrowded: false })
        if (!this.#isClosed) this.#respawn = nodeClock.setTimer(RESPAWN_DELAY_MS, () => this.spawn())
      })
    this.#send({ type: 'route', replicas: this.#replicas })
    if (this.#shouldListen) this.#send({ type: 'listen' })
    return this.#thread
  }

  route(replicas: readonly Endpoint[]): void {
    if (!isDeepStrictEqual(replicas, this.#replicas)) this.#send({ type: 'route', replicas })
    this.#replicas = replicas
  }

  drain(port: number): Promise<void> {
    return this.#ask({ type: 'drain', id: this.#nextId++, port })
  }

  stopListening(): Promise<void> {
    this.#shouldListen = false
    return this.#ask({ type: 'stopListening', id: this.#nextId++ })
  }

  resumeListening(): void {
    if (!this.#shouldListen) this.#send({ type: 'listen' })
    this.#shouldListen = true
  }

  async close(): Promise<void> {
    const thread = this.#thread
    this.#isClosed = true
    this.#respawn?.cancel()
    this.#send({ type: 'close' })
    if (thread !== undefined) await new Promise(resolve => thread.once('exit', resolve))
  }

  #send(message: ToProxy): void {
    this.#thread?.postMessage(message)
  }

  /** Resolves when the thread has answered or exited. */
  async #ask(message: ToProxy & { readonly id: number }): Promise<void> {
    if (this.#thread === undefined) return
    this.#send(message)
    await new Promise<void>(resolve => this.#awaited.set(message.id, resolve))
  }

  #onMessage(message: FromProxy): void {
    switch (message.type) {
      case 'listening':
        if (this.#isBindFailing) this.#logger.log('info', 'the port is open again')
        this.#hasListened = true
        this.#isBindFailing = false
        return
      case 'bindFailed':
        if (!this.#isBindFailing)
          this.#logger.log('error', 'cannot open the port; retrying', { reason: message.reason })
        this.#isBindFailing = true
        return
      case 'done':
        this.#awaited.get(message.id)?.()
        this.#awaited.delete(message.id)
        return
      case 'crowded':
        if (message.isCrowded) this.#crowdedPorts.add(message.port)
        else this.#crowdedPorts.delete(message.port)
        return this.#onEvent(message)
      case 'refused':
        return this.#onEvent(message)
      case 'failed':
        this.#logger.log('warn', 'requests to the port fail', {
          reason: message.reason,
          count: message.count,
        })
    }
  }
}
