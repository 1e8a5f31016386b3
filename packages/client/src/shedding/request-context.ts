import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'

const REQUEST_CHANNEL = 'http.server.request.start'

/** `response` is cleared when it closes, because timers and sockets can keep a context alive for long. */
export interface RequestContext {
  response: ServerResponse | undefined
}

const contexts = new AsyncLocalStorage<RequestContext | undefined>()
let followers = 0

/** Gives each HTTP/1 request of this thread an async context. The returned function ends that. */
export function followRequests(): () => void {
  if (followers++ === 0) subscribe(REQUEST_CHANNEL, onRequest)
  return () => {
    if (--followers > 0) return
    unsubscribe(REQUEST_CHANNEL, onRequest)
    contexts.disable()
  }
}

/** The request whose handler has started the running code. */
export function currentRequest(): RequestContext | undefined {
  return contexts.getStore()
}

/** Whether a client still waits for the end of the response. */
export function isOpen(context: RequestContext | undefined): context is RequestContext {
  return context?.response?.writableEnded === false
}

/** Runs work whose calls must never be shed, even if a request has started it. @internal */
export function outsideRequests<Result>(work: () => Result): Result {
  return contexts.getStore() === undefined ? work() : contexts.run(undefined, work)
}

function onRequest(message: unknown): void {
  const { request, response } = message as { request: IncomingMessage; response: ServerResponse }
  const context: RequestContext = { response }
  response.once('close', () => (context.response = undefined))
  contexts.enterWith(context)
  // Bind the events of the body too, because Node.js emits them in the context of the connection.
  const emit = request.emit.bind(request) as (...event: unknown[]) => boolean
  request.emit = (...event: unknown[]): boolean => contexts.run(context, emit, ...event)
}
