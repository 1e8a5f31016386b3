import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'

const REQUEST_CHANNEL = 'http.server.request.start'

/** An HTTP/1 response, or an HTTP/2 stream. */
interface Reply extends EventEmitter {
  readonly headersSent: boolean
}

/** The HTTP requests that a shutdown waits for. They are numbered from 1, in the order of their arrival. */
export class OpenRequests {
  /** The number of the latest request. */
  latest: number = 0
  readonly #numbers = new Map<Reply, number>()
  readonly #servers = new WeakSet<object>()

  /** The number of the oldest request whose response has not begun. */
  get oldestUnanswered(): number | undefined {
    for (const [reply, number] of this.#numbers) if (!reply.headersSent) return number
    return undefined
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
    if (!isReply(reply) || this.#numbers.has(reply)) return
    this.#numbers.set(reply, ++this.latest)
    reply.on('close', () => this.#numbers.delete(reply))
  }
}

function isReply(value: unknown): value is Reply {
  return value instanceof EventEmitter && 'headersSent' in value
}
