import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { Server as TcpServer, type Socket } from 'node:net'
import { hasBody } from './headers.ts'

/** Returns a function that stops listening, and closes each connection after its last response. */
export function prepareGracefulStop(server: Server): () => void {
  const lastResponses = new Map<Socket, ServerResponse | undefined>()
  let isStopping = false
  server.on('connection', (socket: Socket) => {
    lastResponses.set(socket, undefined)
    socket.on('close', () => lastResponses.delete(socket))
  })
  // A WebSocket closes when its copy drains.
  server.prependListener('upgrade', ({ socket }: IncomingMessage) => lastResponses.delete(socket))
  server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
    if (isStopping) response.shouldKeepAlive = false
    else lastResponses.set(socket, response)
  })
  return () => {
    isStopping = true
    // The HTTP server's own `close` would destroy a connection whose response has ended but is not flushed.
    TcpServer.prototype.close.call(server)
    for (const [socket, response] of lastResponses) {
      if (response === undefined) socket.destroy()
      else closeAfter(response, socket)
    }
  }
}

function closeAfter(response: ServerResponse, socket: Socket): void {
  // A copy may accept an upload before it has read all of it.
  const isUploading = (): boolean => hasBody(response.req) && !response.req.readableEnded
  const close = (): void => {
    if (!isUploading()) socket.destroySoon()
  }
  if (!isUploading()) response.shouldKeepAlive = false
  if (response.writableFinished) close()
  else response.on('finish', close)
}
