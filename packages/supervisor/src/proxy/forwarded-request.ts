import { STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Backend, Backends, OpenRequest, RequestEntry } from './backends.ts'
import { allowsReuse } from './connection-pool.ts'
import { encodeHead, findHeader, hasBody, headersForClient, headForReplica, sortHeaders } from './headers.ts'
import type { ConnectionUser, ReplicaConnection } from './replica-connection.ts'
import type { ResponseHead } from './response-parser.ts'
import type { CountingRules } from './stable-port.ts'
import { lingerDuringUpload, Upload } from './upload.ts'
import { WebSocketTunnel } from './websocket-tunnel.ts'

const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])
const EVENT_STREAM = /^text\/event-stream\s*(?:;|$)/i
/** A replica sets this header on a 503 after the lead or a shard has moved. The caller then tries the new owner. */
const NOT_LEADER_HEADER = 'conclave-not-leader'
export const NO_HEALTHY_REPLICA = 'no replica is healthy'

export interface ProxyContext {
  readonly backends: Backends
  readonly trustProxy: boolean
  readonly idleTimeoutMs: number
  readonly rules: CountingRules
  readonly onFailure: (reason: string) => void
}

/**
 * One request on its way through the proxy. Bodies stream in both directions, with back-pressure. The request gives up its
 * connection when the replica is done, but stays open for a drain until the client has its response.
 */
export class ForwardedRequest implements OpenRequest, ConnectionUser {
  readonly #context: ProxyContext
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #isWebSocket: boolean
  readonly #hasBody: boolean
  readonly #tried: Backend[] = []
  #entry: RequestEntry | undefined
  #connection: ReplicaConnection | undefined
  /** Set while the replica lacks a part of the body. */
  #upload: Upload | undefined
  /** Retry at most once, because this request may be what crashes replicas. */
  #mayRepeat: boolean
  /** Set until the request's outcome is known. A response may still break off after a good status. */
  #awaitsCount: boolean
  /** When the upload has ended. */
  #waitingSince: number | undefined
  #isUnanswered = false
  #isReusable = false
  /** Whether only the end of the client's connection marks the end of the body. */
  #isCloseDelimited = false
  #isResponseClosed = false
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
    this.#hasBody = hasBody(request)
    this.#awaitsCount = !context.rules.uncountedPaths.some(path => hasPath(request.url!, path))
    this.#mayRepeat = SAFE_METHODS.has(request.method!) && !this.#hasBody
  }

  start(): void {
    if (!this.#request.socket.writable) return
    const { backends } = this.#context
    const backend = backends.pick(this.#tried, this.#awaitsCount)
    if (backend === undefined) {
      if (this.#awaitsCount) backends.countShed()
      return this.#fail(503, backends.hasHealthy ? 'all replicas are busy' : NO_HEALTHY_REPLICA)
    }
    this.#response.on('close', () => this.#onResponseClosed()).on('timeout', () => this.#onTimeout())
    this.#send(backend)
  }

  get isEndless(): boolean {
    return this.#endStream !== undefined
  }

  onDrain(): void {
    this.#endStream?.()
  }

  onPending(): void {
    this.#checkWait(this.#context.rules.waitLimits.overdueMs)
  }

  onData(bytes: Buffer): void {
    const response = this.#response
    // These bytes follow a complete response, during the rest of an accepted upload.
    if (response.writableEnded) return
    const { head, body, isComplete, surplusBytes, failure } = this.#connection!.parser.parse(bytes)
    if (head?.status === 101) return this.#onUpgrade(head, bytes.subarray(bytes.length - surplusBytes))
    if (head !== undefined && !this.#writeHead(head)) return
    if (isComplete) return this.#complete(body, surplusBytes === 0)
    // An empty write flushes the head, because the body may come much later.
    if (head !== undefined || body !== '') this.#writeBody(body)
    if (failure !== undefined) this.#onBroken(failure)
    else if (head !== undefined && this.#isEventStream(head))
      this.#endAtDrain(() => this.#complete('', false))
  }

  onClose(error: NodeJS.ErrnoException | undefined): void {
    const { headersSent, statusCode, writableEnded } = this.#response
    if (writableEnded) return this.#endUpload()
    // A reset may have cut the body short, but it is the normal end of a refused upload.
    const isOrderly = error === undefined || (this.#hasBody && statusCode >= 300)
    if (isOrderly && this.#connection!.parser.endsAtClose) {
      this.#disconnect()
      return this.#complete('', false)
    }
    this.#onBroken(
      headersSent ? 'the replica did not finish its response' : 'the replica did not answer',
      error,
    )
  }

  #send(backend: Backend): void {
    const request = this.#request
    const head = headForReplica(request, this.#context.trustProxy, this.#isWebSocket)
    const connection = backend.pool.acquire(this)
    const { socket } = connection
    this.#connection = connection
    this.#tried.push(backend)
    this.#entry = backend.add(this)
    connection.parser.expectResponseTo(request.method!)
    if (!this.#hasBody) {
      this.#waitingSince ??= this.#entry.pendingSince
      socket.write(head, 'latin1')
      return
    }
    const startUpload = (): void => {
      this.#upload = new Upload(request, socket, () => this.#onUploaded())
      this.#upload.start(head)
    }
    // The body stays unread until the replica accepts the connection, so that another replica can still get it.
    if (connection.hasConnected) startUpload()
    else socket.once('connect', startUpload)
  }

  /** Retries the request if that is safe, and fails it otherwise. */
  #onBroken(reason: string, error?: NodeJS.ErrnoException): void {
    if (this.#response.headersSent) {
      this.#count(true)
      return this.#fail(502, reason)
    }
    const { backends } = this.#context
    const entry = { ...this.#entry! }
    const { backend } = entry
    const { hasConnected: wasSent, idleSinceMs } = this.#connection!
    // A healthy replica may just have closed an idle connection.
    const wasReused = idleSinceMs !== undefined
    this.#release()
    if (error?.code === 'ECONNREFUSED') backend.onRefused()
    else if (!wasReused) backend.onFailure()
    let next: Backend | undefined
    if (!wasSent || this.#mayRepeat)
      next = backends.pick(this.#tried) ?? (wasReused ? backends.pick([]) : undefined)
    if (wasSent) this.#mayRepeat = false
    if (next !== undefined) return this.#send(next)
    if (!wasSent) return this.#fail(503, 'no replica accepts a connection')
    this.#count(true, entry)
    this.#fail(502, reason)
  }

  /** Returns false if the request has failed instead. */
  #writeHead({ status, reason, headers, isKeepAlive }: ResponseHead): boolean {
    const response = this.#response
    const sorted = sortHeaders(headers)
    this.#entry!.backend.onResponse(this.#entry!, status)
    if (status >= 500 && findHeader(headers, NOT_LEADER_HEADER) !== undefined) this.#awaitsCount = false
    if (status >= 500) this.#count(true)
    if (sorted.codings.length > 0 && !response.useChunkedEncodingByDefault) {
      this.#fail(502, "the replica's transfer coding needs a client with HTTP/1.1")
      return false
    }
    try {
      response.writeHead(status, reason, headersForClient(sorted))
    } catch {
      this.#count(true)
      this.#fail(502, "the replica's response is malformed: Invalid status line")
      return false
    }
    // A server may no longer read HTTP from a connection whose upgrade it has refused.
    this.#isReusable = isKeepAlive && !this.#isWebSocket && allowsReuse(sorted.keepAlive)
    this.#isCloseDelimited = !sorted.hasLength && !response.chunkedEncoding
    return true
  }

  #writeBody(body: string): void {
    const { socket } = this.#connection!
    if (this.#response.write(body, 'latin1') || socket.isPaused()) return
    socket.pause()
    this.#response.once('drain', () => this.#connection?.socket.resume())
  }

  /** Events in answer to a POST are a finite result, which must complete. */
  #isEventStream({ headers }: ResponseHead): boolean {
    return (
      this.#request.method === 'GET' &&
      findHeader(headers, 'content-length') === undefined &&
      EVENT_STREAM.test(findHeader(headers, 'content-type') ?? '')
    )
  }

  /** `isClean` says that the connection is exactly at the end of the replica's response. */
  #complete(body: string, isClean: boolean): void {
    const connection = this.#connection
    this.#count(false)
    this.#endStream = undefined
    if (this.#upload === undefined && isClean && this.#isReusable) {
      this.#connection = undefined
      this.#entry!.backend.pool.release(connection!)
    } else if (this.#upload !== undefined && this.#response.statusCode < 300)
      // A replica may accept an upload before it has read all of it. The request then stays open until it is sent.
      connection!.socket.resume().setTimeout(this.#context.idleTimeoutMs, () => this.#endUpload())
    else this.#disconnect()
    lingerDuringUpload(this.#request)
    this.#response.end(body, 'latin1')
  }

  #onUpgrade({ status, reason, headers }: ResponseHead, firstBytes: Buffer): void {
    if (!this.#isWebSocket) return this.#fail(502, "the replica's response is malformed: Unrequested upgrade")
    const client = this.#request.socket
    const tunnel = new WebSocketTunnel(client, this.#connection!)
    this.#entry!.backend.onResponse(this.#entry!, status)
    this.#response.removeAllListeners('timeout').on('timeout', () => client.destroy())
    client.write(encodeHead(`HTTP/1.1 101 ${reason}`, headers), 'latin1')
    tunnel.start(firstBytes)
    this.#endAtDrain(() => tunnel.close())
  }

  #endAtDrain(end: () => void): void {
    this.#count(false)
    this.#endStream = end
    this.#entry!.backend.checkSettled()
    if (this.#entry!.backend.isDraining) end()
  }

  #onUploaded(): void {
    this.#waitingSince = performance.now()
    this.#stopUpload()
    if (this.#response.writableEnded) this.#endUpload()
  }

  /** Ends an upload that has outlasted its response. */
  #endUpload(): void {
    this.#disconnect()
    if (this.#isResponseClosed) this.#release()
  }

  #onResponseClosed(): void {
    const client = this.#request.socket
    this.#isResponseClosed = true
    this.#checkWait(this.#context.rules.waitLimits.abandonedMs)
    if (this.#upload === undefined || !this.#response.writableEnded || client.destroyed)
      return this.#release()
    if (this.#request.complete) return
    // Node.js no longer tells the request when its client leaves.
    const releaseIfCut = (): void => {
      if (!this.#request.complete) this.#release()
    }
    client.once('close', releaseIfCut)
    this.#request.once('end', () => client.off('close', releaseIfCut))
  }

  #onTimeout(): void {
    const hasBegun = this.#response.headersSent
    // An unfinished upload, or a stalled download, may be the client's fault.
    if (!hasBegun && this.#request.complete) this.#count(true)
    if (this.#entry !== undefined) this.#fail(504, 'the request was idle for too long')
    if (hasBegun) this.#destroyClient()
  }

  /** Counts the request as unanswered, at most once, if it has waited longer than this for the start of its response. */
  #checkWait(limitMs: number): void {
    if (!this.#awaitsCount || this.#isUnanswered || this.#entry?.pendingSince === undefined) return
    this.#isUnanswered = performance.now() - (this.#waitingSince ?? Infinity) > limitMs
    if (this.#isUnanswered) this.#entry.backend.counter.addUnanswered()
  }

  #count(hasFailed: boolean, entry: RequestEntry | undefined = this.#entry): void {
    if (this.#awaitsCount) entry?.backend.count(entry, hasFailed, this.#isUnanswered)
    this.#awaitsCount = false
  }

  #stopUpload(): void {
    this.#upload?.stop()
    this.#upload = undefined
  }

  /** Aborts whatever the replica has not finished. */
  #disconnect(): void {
    this.#stopUpload()
    this.#connection?.destroy()
    this.#connection = undefined
  }

  #release(): void {
    this.#disconnect()
    this.#entry?.backend.remove(this.#entry)
    this.#entry = undefined
  }

  #fail(status: number, reason: string): void {
    const response = this.#response
    this.#release()
    this.#context.onFailure(reason)
    lingerDuringUpload(this.#request)
    if (response.headersSent) return this.#cutResponse()
    const body = `${reason}\n`
    response.writeHead(status, STATUS_CODES[status], {
      'Content-Type': 'text/plain',
      'Content-Length': body.length,
      ...(status === 503 ? { 'Retry-After': '1' } : { Connection: 'close' }),
    })
    response.end(body)
  }

  /** Only a broken connection tells the client that the body is incomplete. The client first gets what has arrived. */
  #cutResponse(): void {
    const client = this.#request.socket
    if (this.#isCloseDelimited) client.write('', () => this.#destroyClient())
    else client.destroySoon()
  }

  #destroyClient(): void {
    const client = this.#request.socket
    if (this.#isCloseDelimited && !client.destroyed) client.resetAndDestroy()
    else client.destroy()
  }
}

function hasPath(url: string, path: string): boolean {
  return url.startsWith(path) && (url.length === path.length || url[path.length] === '?')
}
