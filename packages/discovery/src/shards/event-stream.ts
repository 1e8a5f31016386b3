import type { Clock, Timer } from '@conclave/core'

/** A stream must be silent for this long before it ends, so a slow reader still gets all that has arrived. */
export const SILENCE_MS = 1_000

/**
 * Lets an event stream end once `isLost` holds, because a frozen or unreachable owner cannot end it. Returns any other
 * response unchanged.
 */
export function endWithOwner(response: Response, clock: Clock, isLost: () => boolean): Response {
  const isEventStream = /^text\/event-stream\s*(?:;|$)/i.test(response.headers.get('content-type') ?? '')
  if (!isEventStream || !(response.body instanceof ReadableStream)) return response
  const reader = (response.body as ReadableStream<Uint8Array>).getReader()
  let timer: Timer | undefined
  const checkLater = (): void => {
    // The cancellation finishes the pending read.
    const check = (): void => (isLost() ? void reader.cancel().catch(() => {}) : checkLater())
    timer = clock.setTimer(SILENCE_MS, check, { unref: true })
  }
  const body = new ReadableStream({
    type: 'bytes',
    async pull(controller) {
      for (;;) {
        checkLater()
        const { done, value } = await reader.read().finally(() => timer?.cancel())
        if (done) break
        // A byte stream takes over the chunk's buffer, which may be shared.
        if (value.length > 0) return controller.enqueue(new Uint8Array(value))
      }
      controller.close()
      controller.byobRequest?.respond(0)
    },
    cancel: reason => reader.cancel(reason),
  })
  const { url, redirected, type } = response
  return Object.defineProperties(new Response(body, response), {
    url: { value: url },
    redirected: { value: redirected },
    type: { value: type },
  })
}
