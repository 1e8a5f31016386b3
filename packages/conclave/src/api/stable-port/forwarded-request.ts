import {
  request as sendRequest,
  STATUS_CODES,
  type ClientRequest,
  type IncomingMessage,
  type ServerResponse,
} from 'node:http'
import type { Socket } from 'node:net'
import type { Backend, Backends, OpenRequest } from './backends.ts'
import { encodeHead, endToEndHeaders, hasBody, headersForReplica, WEBSOCKET_UPGRADE } from './headers.ts'

const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])
const EVENT_STREAM = /^text\/event-stream\s*(?:;|$)/i

export interface ProxyContext {
  readonly backends: Backends
  readonly trustProxy: boolean
  readonly onFailure: (reason: string) => void
}

/** One request on its way through the proxy. Bodies stream in both directions, with back-pressure. */
export class ForwardedRequest implements OpenRequest {
  readonly #context: ProxyContext
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #isWebSocket: boolean
  readonly #tried: Backend[] = []
  #upstream: ClientRequest | undefined
  /** A request may be what crashes a replica, so it reaches at most two. */
  #mayRepeat: boolean
  /** Set for a WebSocket or an event stream, whose client is expected to reconnect. */
  #endStream: (() => void) | undefined

  constructor(
    context: ProxyContext,
    request: IncomingMessage,
    response: ServerResponse,
    isWebSocket = false,
  ) {
    this.#context = context
    this.#request = request
    this.#response = response
    this.#isWebSocket = isWebSocket
    this.#mayRepeat = SAFE_METHODS.has(request.method!) && !hasBody(request)
  }

  start(): void {
    if (this.#request.socket.destroyed) return
    const { backends } = this.#context
    const backend = backends.pick(this.#tried)
    if (backend === undefined)
      return this.#fail(503, backends.hasHealthy ? 'all copies are busy' : 'no copy is healthy')
    this.#response.on('close', () => this.#onResponseClosed())
    this.#response.on('timeout', () => this.#fail(504, 'the request was idle for too long'))
    this.#send(backend)
  }

  onDrain(): void {
    this.#endStream?.()
  }

  #send(backend: Backend): void {
    const request = this.#request
    const {
      agent,
      endpoint: { host, port },
    } = backend
    const headers = headersForReplica(request, this.#context.trustProxy)
    if (this.#isWebSocket) headers.push(...WEBSOCKET_UPGRADE)
    let upstream: ClientRequest
    try {
      upstream = sendRequest({ agent, host, port, method: request.method, path: request.url, headers })
    } catch {
      return this.#fail(400, 'the request is malformed')
    }
    this.#upstream = upstream
    this.#tried.push(backend)
    backend.add(this)
    upstream.on('error', error => this.#onError(backend, upstream, error))
    upstream.on('response', answer => this.#onResponse(backend, answer))
    upstream.on('upgrade', (answer, socket, head) => this.#onUpgrade(backend, answer, socket, head))
    if (!hasBody(request)) upstream.end()
    else
      upstream.on('socket', socket => {
        // The body stays unread until the replica accepts the connection, so that another replica can still get it.
        if (socket.connecting) socket.once('connect', () => request.pipe(upstream))
        else request.pipe(upstream)
      })
  }

  #onError(backend: Backend, upstream: ClientRequest, { syscall, code }: NodeJS.ErrnoException): void {
    // A response that has begun reports its own failure.
    if (upstream !== this.#upstream || this.#response.headersSent) return
    this.#release()
    const { backends } = this.#context
    const wasSent = syscall !== 'connect'
    if (code === 'ECONNREFUSED') backend.onRefused()
    else if (!upstream.reusedSocket) backend.onFailure()
    let next: Backend | undefined
    // A healthy replica may just have closed an idle connection.
    if (!wasSent || this.#mayRepeat)
      next = backends.pick(this.#tried) ?? (upstream.reusedSocket ? backends.pick([]) : undefined)
    if (wasSent) this.#mayRepeat = false
    if (next !== undefined) this.#send(next)
    else if (wasSent) this.#fail(502, 'the copy did not answer')
    else this.#fail(503, 'no copy accepts a connection')
  }

  #onResponse(backend: Backend, answer: IncomingMessage): void {
    const response = this.#response
    backend.onResponse(this, answer.statusCode!)
    try {
      response.writeHead(answer.statusCode!, answer.statusMessage, endToEndHeaders(answer))
    } catch {
      return this.#fail(502, 'the response of the copy is malformed')
    }
    answer.on('error', () => {
      if (this.#upstream !== undefined) this.#fail(502, 'the copy did not finish its response')
    })
    answer.pipe(response)
    if (answer.headers['content-length'] !== undefined) return
    // The first chunk of a stream may come much later.
    process.nextTick(() => answer.complete || response.flushHeaders())
    // Events in answer to a POST are a finite result, which must complete.
    if (this.#request.method === 'GET' && EVENT_STREAM.test(answer.headers['content-type'] ?? ''))
      this.#endAtDrain(backend, () => {
        answer.unpipe(response)
        response.end()
        this.#release()
      })
  }

  #onUpgrade(backend: Backend, answer: IncomingMessage, replica: Socket, head: Buffer): void {
    const client = this.#request.socket
    replica.setTimeout(0).on('error', () => client.destroy())
    if (!this.#isWebSocket) {
      replica.destroy()
      return this.#fail(502, 'the response of the copy is malformed')
    }
    backend.onResponse(this, answer.statusCode!)
    this.#response.removeAllListeners('timeout').on('timeout', () => client.destroy())
    client.write(encodeHead('HTTP/1.1 101 Switching Protocols', answer.rawHeaders))
    client.write(head)
    client.on('close', () => replica.destroy())
    replica.on('close', () => client.destroySoon())
    client.pipe(replica).pipe(client)
    this.#endAtDrain(backend, () => client.destroy())
  }

  #endAtDrain(backend: Backend, end: () => void): void {
    this.#endStream = end
    if (backend.isDraining) end()
  }

  /** A replica may accept an upload before it has read all of it. The request then stays open until its body has arrived. */
  #onResponseClosed(): void {
    const upstream = this.#upstream
    const client = this.#request.socket
    const isAccepted = this.#response.writableEnded && this.#response.statusCode < 300 && !client.destroyed
    if (!isAccepted || upstream === undefined || upstream.destroyed || !hasBody(this.#request))
      return this.#release()
    // Node.js stops forwarding this event at the end of the response.
    const resume = (): boolean => upstream.emit('drain')
    const replica = upstream.socket!.on('drain', resume)
    const release = (): void => {
      replica.off('drain', resume)
      client.off('close', release)
      this.#release()
    }
    client.on('close', release)
    upstream.on('close', release)
    resume()
  }

  /** Aborts an unfinished request to the replica. The connection of a finished request is back in the pool. */
  #release(): void {
    const upstream = this.#upstream
    if (upstream === undefined) return
    this.#upstream = undefined
    // After an early response, the rest of the body would block the client's connection.
    if (this.#request.readableFlowing !== null && !this.#request.readableEnded)
      this.#request.unpipe(upstream).resume()
    upstream.destroy()
    this.#tried.at(-1)!.remove(this)
  }

  #fail(status: number, reason: string): void {
    const response = this.#response
    this.#release()
    this.#context.onFailure(reason)
    if (response.headersSent) {
      // Only a broken connection tells the client that the body is incomplete.
      response.destroy()
      return
    }
    response.writeHead(status, STATUS_CODES[status], {
      'Content-Type': 'text/plain',
      ...(status === 503 ? { 'Retry-After': '1' } : { Connection: 'close' }),
    })
    response.end(`${reason}\n`)
  }
}
