import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

/** The interval between two requests to each route of `replica.ts`. */
const INTERVALS_MS = { leader: 250, note: 250, add: 2_000 }
/** A call counts as served if it succeeds within this time. */
const SERVED_MS = 5_000

export interface Call {
  readonly route: string
  readonly sentAtMs: number
  endedAtMs?: number
  isOk?: boolean
  text?: string
}

/** Sends searches, small adds and large adds at a fixed rate, so a call that hangs delays no later call. */
export class Traffic {
  readonly calls: Call[] = []
  readonly #loops: Promise<void>[]
  #isStopped = false

  constructor(post: (path: string) => Promise<Response>) {
    const send = async (call: Call): Promise<void> => {
      const result = await post(`/${call.route}/id-${randomUUID()}`)
        .then(async response => ({ isOk: response.ok, text: await response.text() }))
        .catch((error: unknown) => ({ isOk: false, text: String(error) }))
      Object.assign(call, result, { endedAtMs: performance.now() })
    }
    this.#loops = Object.entries(INTERVALS_MS).map(async ([route, intervalMs]) => {
      for (; !this.#isStopped; await sleep(intervalMs)) {
        this.calls.push({ route, sentAtMs: performance.now() })
        void send(this.calls.at(-1)!)
      }
    })
  }

  /** The calls since this time that failed or were slow. A call in flight counts once it is slow. */
  unserved(sinceMs: number): Call[] {
    return this.calls.filter(
      ({ sentAtMs, endedAtMs = performance.now(), isOk }) =>
        sentAtMs >= sinceMs && (isOk === false || endedAtMs - sentAtMs > SERVED_MS),
    )
  }

  /** Whether each call of a long enough stretch after `sinceMs` was served, up to the latest verdict. Throws the last failure. */
  isServing(sinceMs: number): boolean {
    const fromMs = performance.now() - 2 * SERVED_MS
    const last = this.unserved(fromMs).at(-1)
    if (last !== undefined) throw new Error(`/${last.route}: ${last.isOk === false ? last.text : 'slow'}`)
    return fromMs >= sinceMs
  }

  acknowledged(route: string): string[] {
    return this.calls.flatMap(call => (call.route === route && call.isOk ? call.text! : []))
  }

  /** The answers of a leader to searches that were sent after a later leader had answered. */
  get staleAnswers(): string[] {
    const searches = this.calls.filter(({ route, isOk }) => route === 'leader' && isOk)
    const tokenOf = ({ text }: Call): bigint => BigInt(text!.split(' ')[1]!)
    return searches
      .filter(call => searches.some(each => each.endedAtMs! < call.sentAtMs && tokenOf(each) > tokenOf(call)))
      .map(({ text }) => text!)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }
}
