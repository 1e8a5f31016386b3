import { setTimeout as sleep } from 'node:timers/promises'

export interface Call {
  /** By `performance.now`. */
  readonly sentAtMs: number
  readonly tookMs: number
  readonly isOk: boolean
  /** The body, or the error. */
  readonly text: string
}

/** Callers that each send one request after the other. */
export class SteadyLoad implements AsyncDisposable {
  /** In the order of their ends. */
  readonly calls: Call[] = []
  readonly #callers: Promise<void>[]
  #isStopped = false

  constructor(send: () => Promise<Response>, { callers, pauseMs }: { callers: number; pauseMs: number }) {
    this.#callers = Array.from({ length: callers }, async () => {
      while (!this.#isStopped) {
        const sentAtMs = performance.now()
        const result = await send()
          .then(async response => ({ isOk: response.ok, text: await response.text() }))
          .catch((error: unknown) => ({ isOk: false, text: String(error) }))
        this.calls.push({ ...result, sentAtMs, tookMs: performance.now() - sentAtMs })
        await sleep(pauseMs)
      }
    })
  }

  /** Waits for the requests in flight, and returns the failed calls. */
  async stop(): Promise<Call[]> {
    this.#isStopped = true
    await Promise.all(this.#callers)
    return this.calls.filter(({ isOk }) => !isOk)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}
