import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { Server } from 'node:net'

const REQUEST_CHANNEL = 'http.server.request.start'

/** An HTTP/1 response, or an HTTP/2 stream. */
interface Reply extends EventEmitter {
  readonly headersSent: boolean
  readonly req?: IncomingMessage
}

/** The HTTP requests that a shutdown waits for. They are numbered from 1, in the order of their arrival. */
export class OpenRequests {
  /** The number of the latest request. */
  latest: number = 0
  readonly #open = new Map<Reply, { readonly number: number; readonly bytesBefore: number | undefined }>()
  readonly #servers = new WeakSet<object>()

  /** The number of the oldest request whose response has not begun. */
  get oldestUnanswered(): number | undefined {
    for (const [reply, { number, bytesBefore }] of this.#open)
      if (!hasBegun(reply, bytesBefore)) return number
    return undefined
  }

  /** The servers that have open HTTP/1 requests. */
  get busyServers(): Server[] {
    return [...this.#open.keys()].flatMap(({ req }) => (req?.socket as { server?: Server })?.server ?? [])
  }

  followServer(server: object): void {
    if (!(server instanceof EventEmitter) || this.#servers.has(server)) return
    this.#servers.add(server)
    // On an HTTP/2 server that only handles streams, a listener for requests would switch the compatibility API on.
    if ('updateSettings' in server && server.listenerCount('request') === 0)
      server.prependListener('stream', (stream: unknown) => this.#add(stream))
    else server.prependListener('request', (_request: unknown, response: unknown) => this.#add(response))
  }

  /** Follows all HTTP/1 servers of this thread. The returned function ends that. */
  followAllServers(): () => void {
    const onRequest = (message: unknown): void => this.#add((message as { response: unknown }).response)
    subscribe(REQUEST_CHANNEL, onRequest)
    return () => void unsubscribe(REQUEST_CHANNEL, onRequest)
  }

  #add(reply: unknown): void {
    if (!isReply(reply) || this.#open.has(reply)) return
    this.#open.set(reply, { number: ++this.latest, bytesBefore: reply.req?.socket?.bytesWritten })
    reply.on('close', () => this.#open.delete(reply))
  }
}

/** In HTTP/1, `writeHead` sets `headersSent` before any byte is sent. That counts only for server-sent events, which never finish. */
function hasBegun({ headersSent, req }: Reply, bytesBefore: number | undefined): boolean {
  if (!headersSent || req?.httpVersionMajor !== 1) return headersSent
  return req.socket?.bytesWritten !== bytesBefore || req.headers.accept === 'text/event-stream'
}

function isReply(value: unknown): value is Reply {
  return value instanceof EventEmitter && 'headersSent' in value
}
