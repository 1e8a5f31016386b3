import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { hasBody } from './headers.ts'

/**
 * How long an idle connection stays open after a stop. A request may already be on its way, and would fail if it crossed
 * the close. A load balancer under traffic uses the connection within this time, and gets `Connection: close`.
 */
const IDLE_GRACE_MS = 1_500

/** Closes each connection of a server after its last response. */
export class GracefulStop {
  readonly #idleGraceMs: number
  readonly #lastResponses = new Map<Socket, ServerResponse | undefined>()
  /** During a stop, the connections whose clients may still send a request. */
  readonly #reusable = new Set<Socket>()
  #isStopping = false
  #grace: NodeJS.Timeout | undefined
  #onQuiet: (() => void) | undefined

  constructor(server: Server, idleGraceMs = IDLE_GRACE_MS) {
    this.#idleGraceMs = idleGraceMs
    server.on('connection', (socket: Socket) => {
      this.#lastResponses.set(socket, undefined)
      socket.on('close', () => this.#forget(socket))
    })
    // A WebSocket closes when its replica drains.
    server.prependListener('upgrade', ({ socket }: IncomingMessage) => this.#forget(socket))
    server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
      this.#lastResponses.set(socket, response)
      if (this.#isStopping) this.#endKeepAlive(socket, response)
    })
  }

  /** Call it once the listener has closed. `onQuiet` runs when no connection can bring another request. */
  begin(onQuiet: () => void): void {
    this.#isStopping = true
    for (const [socket, response] of this.#lastResponses) {
      this.#reusable.add(socket)
      if (response !== undefined) this.#endKeepAlive(socket, response)
    }
    this.#onQuiet = onQuiet
    this.#grace = setTimeout(() => this.#closeReusable(), this.#idleGraceMs).unref()
    this.#reportIfQuiet()
  }

  cancel(): void {
    this.#isStopping = false
    this.#onQuiet = undefined
    this.#reusable.clear()
    clearTimeout(this.#grace)
  }

  #endKeepAlive(socket: Socket, response: ServerResponse): void {
    if (response.headersSent || isUploading(response)) {
      // Node.js would close the connection after an early response, and cut the upload off.
      response.req.once('end', () => {
        if (this.#isStopping && !response.headersSent) this.#endKeepAlive(socket, response)
      })
      return
    }
    response.shouldKeepAlive = false
    this.#reusable.delete(socket)
    this.#reportIfQuiet()
  }

  #forget(socket: Socket): void {
    this.#lastResponses.delete(socket)
    this.#reusable.delete(socket)
    this.#reportIfQuiet()
  }

  #closeReusable(): void {
    for (const socket of this.#reusable) {
      const response = this.#lastResponses.get(socket)
      if (response === undefined) socket.destroy()
      else closeAfter(response, socket)
    }
    this.#reusable.clear()
    this.#reportIfQuiet()
  }

  #reportIfQuiet(): void {
    const onQuiet = this.#onQuiet
    if (onQuiet === undefined || this.#reusable.size > 0) return
    this.#onQuiet = undefined
    clearTimeout(this.#grace)
    onQuiet()
  }
}

/** A replica may accept an upload before it has read all of it. */
function isUploading({ req }: ServerResponse): boolean {
  return hasBody(req) && !req.readableEnded
}

function closeAfter(response: ServerResponse, socket: Socket): void {
  const closeIfDone = (): void => {
    if (response.writableFinished && !isUploading(response)) socket.destroySoon()
  }
  response.on('finish', closeIfDone)
  response.req.on('end', closeIfDone)
  closeIfDone()
}
