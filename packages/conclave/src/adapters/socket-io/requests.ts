import { deferred, TimeoutError, type Clock } from '@conclave/core'

/** One of a server's answers to a request. */
export interface Answer {
  /** Each answer adds these values to the result. */
  readonly values?: readonly unknown[]
  /** The number of clients that will acknowledge a broadcast. */
  readonly clientCount?: number
  readonly error?: string
  /** Further answers will follow. */
  readonly hasMore?: boolean
}

export interface RequestOptions {
  /** Names the request in its errors. */
  readonly what: string
  readonly timeoutMs: number
  /** A server that leaves gives an empty last answer. */
  readonly onAnswer: (answer: Answer, from: string) => void
}

interface Pending {
  /** The servers whose last answer is missing. */
  readonly missing: Set<string>
  readonly receive: (answer: Answer, from: string) => void
  readonly done: Promise<void>
}

/** Collects the other servers' answers to the requests of one server. */
export class Requests {
  readonly #clock: Clock
  readonly #pending = new Map<number, Pending>()
  #lastId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#pending.size
  }

  /** Resolves when the pending requests have ended. */
  get ended(): Promise<unknown> {
    return Promise.allSettled([...this.#pending.values()].map(({ done }) => done))
  }

  /** `send` gets the request's ID, and resolves with the servers that must answer. Throws `TimeoutError`. */
  async run(
    send: (id: number) => Promise<readonly string[]>,
    { what, timeoutMs, onAnswer }: RequestOptions,
  ): Promise<void> {
    const [id, missing, { promise: done, resolve, reject }] = [++this.#lastId, new Set<string>(), deferred()]
    const receive = (answer: Answer, from: string): void => {
      if (answer.error !== undefined)
        return reject(new TypeError(`another replica cannot answer ${what}: ${answer.error}`))
      if (answer.hasMore !== true) missing.delete(from)
      if (missing.size === 0) resolve()
      onAnswer(answer, from)
    }
    let asked = 0
    const onTimeout = (): void => {
      const error = new TimeoutError(`${what}, which waits for a hub,`, timeoutMs, 'unknown')
      // Socket.IO's own adapters have this message, and no code that programs could test instead.
      if (asked > 0)
        error.message = `timeout reached: only ${asked - missing.size} responses received out of ${asked}`
      reject(error)
    }
    const timer = this.#clock.setTimer(timeoutMs, onTimeout, { unref: true })
    this.#pending.set(id, { missing, receive, done })
    try {
      send(id).then(servers => {
        asked = servers.length
        for (const server of servers) missing.add(server)
        if (asked === 0) resolve()
      }, reject)
      await done
    } finally {
      timer.cancel()
      this.#pending.delete(id)
    }
  }

  onAnswer(from: string, id: number, answer: Answer): void {
    const request = this.#pending.get(id)
    if (request?.missing.has(from) === true) request.receive(answer, from)
  }

  onLeft(server: string): void {
    for (const id of this.#pending.keys()) this.onAnswer(server, id, {})
  }
}
