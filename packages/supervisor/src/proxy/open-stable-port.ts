import { isDeepStrictEqual } from 'node:util'
import { codeOf, formatEndpoint, ListenError, messageOf, type Endpoint, type Logger } from '@conclave/core'
import type { Restriction } from '../machines/restriction.ts'
import type { CountingRules, StablePort, StablePortEvent, StablePortOptions } from './stable-port.ts'
import type { FromProxy, ToProxy } from './messages.ts'
import { SharedThread, type ThreadUser } from './shared-thread.ts'

const thread = new SharedThread()

/** Opens a port in the process's proxy thread, where traffic cannot delay healing or cost the agent its session. */
export async function openStablePort(
  options: StablePortOptions,
  logger: Logger,
  onEvent: (event: StablePortEvent) => void,
  onBlocked?: (problem: string) => void,
): Promise<StablePort> {
  const proxy = new PortHandle({ ...options, host: options.host ?? '127.0.0.1' }, logger, onEvent)
  try {
    await proxy.open(onBlocked)
  } catch (error) {
    await proxy.close()
    throw listenError(options, error)
  }
  return proxy
}

function listenError({ host = '127.0.0.1', port }: StablePortOptions, cause: unknown): ListenError {
  const failure = new ListenError({ host, port }, cause)
  // The usual advice, port 0, would give no stable port.
  if (codeOf(cause) === 'EADDRINUSE')
    failure.message = `cannot listen on ${formatEndpoint({ host, port })}: the port is in use; choose another`
  return failure
}

/** The agent's side of a port. It keeps the port's state, so that a new thread can take over. */
class PortHandle implements StablePort, ThreadUser {
  readonly #portId = thread.add(this)
  readonly #options: StablePortOptions
  readonly #logger: Logger
  readonly #onEvent: (event: StablePortEvent) => void
  readonly #awaited = new Map<number, () => void>()
  readonly #crowdedPorts = new Set<number>()
  #nextId = 0
  #routes: ToProxy = { type: 'route', replicas: [] }
  #connection: ToProxy = { type: 'connection', isConnected: false, isCutOff: false }
  #rules: Partial<CountingRules> = {}
  /** Set until the first bind succeeds. */
  #opening:
    | { resolve(): void; reject(error: unknown): void; onBlocked: ((problem: string) => void) | undefined }
    | undefined
  #shouldListen = true
  #isBindFailing = false
  #closed: Promise<void> | undefined

  constructor(options: StablePortOptions, logger: Logger, onEvent: (event: StablePortEvent) => void) {
    this.#options = options
    this.#logger = logger
    this.#onEvent = onEvent
  }

  open(onBlocked: ((problem: string) => void) | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#opening = { resolve, reject, onBlocked }
      thread.start(this.#portId)
    })
  }

  route(replicas: readonly Endpoint[], standby?: Endpoint, restriction?: Restriction): void {
    const routes: ToProxy = { type: 'route', replicas, standby, restriction }
    if (!isDeepStrictEqual(routes, this.#routes)) this.#send(routes)
    this.#routes = routes
  }

  count(rules: Partial<CountingRules>): void {
    this.#rules = { ...this.#rules, ...rules }
    this.#send({ type: 'count', rules })
  }

  setConnected(isConnected: boolean, isCutOff: boolean = false): void {
    const connection: ToProxy = { type: 'connection', isConnected, isCutOff }
    if (!isDeepStrictEqual(connection, this.#connection)) this.#send(connection)
    this.#connection = connection
  }

  drain(port: number, keepsStreams = false): Promise<void> {
    return this.#ask({ type: 'drain', id: this.#nextId++, port, keepsStreams })
  }

  stopListening(): Promise<void> {
    this.#shouldListen = false
    return this.#ask({ type: 'stopListening', id: this.#nextId++ })
  }

  resumeListening(): void {
    if (!this.#shouldListen) this.#send({ type: 'listen' })
    this.#shouldListen = true
  }

  close(): Promise<void> {
    this.#closed ??= this.#ask({ type: 'close', id: this.#nextId++ }).then(() => {
      this.#resolveAwaited()
      return thread.remove(this.#portId)
    })
    return this.#closed
  }

  onThreadStart(): void {
    this.#send({ type: 'create', options: this.#options })
    this.#send({ type: 'count', rules: this.#rules })
    this.#send(this.#routes)
    this.#send(this.#connection)
    if (this.#shouldListen) this.#send({ type: 'listen' })
  }

  onThreadExit(error: unknown): void {
    if (this.#opening !== undefined) this.#opening.reject(error)
    else if (this.#closed === undefined)
      this.#logger.log('error', 'the port has failed, and opens again', { reason: messageOf(error) })
    this.#resolveAwaited()
    for (const port of this.#crowdedPorts) this.onMessage({ type: 'crowded', port, isCrowded: false })
  }

  onMessage(message: FromProxy): void {
    switch (message.type) {
      case 'listening':
        if (this.#isBindFailing) {
          this.#logger.log('info', 'the port is open again')
          this.#onEvent({ type: 'bound', problem: undefined })
        }
        this.#opening?.resolve()
        this.#opening = undefined
        this.#isBindFailing = false
        return
      case 'bindFailed':
        return this.#onBindFailure(Object.assign(new Error(message.reason), { code: message.code }))
      case 'done':
        this.#awaited.get(message.id)?.()
        this.#awaited.delete(message.id)
        return
      case 'crowded':
        if (message.isCrowded) this.#crowdedPorts.add(message.port)
        else this.#crowdedPorts.delete(message.port)
        return this.#onEvent(message)
      case 'refused':
      case 'answered':
        return this.#onEvent(message)
      case 'slowScanner':
        return this.#logger.log(
          'warn',
          'the port uses a slower HTTP parser, because WebAssembly is unavailable',
          { reason: message.reason },
        )
      case 'tooEarly':
        return this.#logger.log('info', 'requests got a 503 before the first replica was ready', {
          count: message.count,
        })
      case 'failed':
        this.#logger.log('warn', 'requests to the port fail', {
          reason: message.reason,
          count: message.count,
        })
    }
  }

  #onBindFailure(cause: Error): void {
    const opening = this.#opening
    if (opening !== undefined && opening.onBlocked === undefined) return opening.reject(cause)
    const problem = listenError(this.#options, cause).message
    this.#opening = undefined
    opening?.onBlocked?.(problem)
    opening?.resolve()
    if (this.#isBindFailing) return
    this.#isBindFailing = true
    if (opening === undefined)
      this.#logger.log('error', 'cannot open the port; retrying', { reason: cause.message })
    this.#onEvent({ type: 'bound', problem })
  }

  #send(message: ToProxy): void {
    if (this.#closed === undefined) thread.send(this.#portId, message)
  }

  /** Resolves when the thread has answered or exited, or the port has closed. */
  async #ask(message: ToProxy & { readonly id: number }): Promise<void> {
    if (!thread.isRunning || this.#closed !== undefined) return
    this.#send(message)
    await new Promise<void>(resolve => this.#awaited.set(message.id, resolve))
  }

  #resolveAwaited(): void {
    for (const id of this.#awaited.keys()) this.onMessage({ type: 'done', id })
  }
}
