import type { Clock } from '../clock.ts'
import { codeOf } from '../errors.ts'

/** How long a name with known addresses waits for the resolver. */
const PATIENCE_MS = 500
const MAX_NAMES = 1_000

type Addresses = readonly string[]

/**
 * Asks the resolver each time, but falls back on a name's last addresses while the resolver is silent or failing (RFC 8767).
 * Each name has one lookup in flight, because a silent lookup holds one of libuv's few threads for many seconds.
 *
 * @internal
 */
export class NameCache {
  readonly #resolve: (host: string) => Promise<Addresses>
  readonly #clock: Clock
  /** The oldest answer is first. */
  readonly #known = new Map<string, Addresses>()
  readonly #inFlight = new Map<string, Promise<Addresses>>()
  readonly #pins = new Map<string, { readonly address: string; readonly untilMs: number }>()

  constructor(resolve: (host: string) => Promise<Addresses>, clock: Clock) {
    this.#resolve = resolve
    this.#clock = clock
  }

  peek(host: string): Addresses | undefined {
    return this.#known.get(host)
  }

  remember(host: string, addresses: Addresses): void {
    this.#known.delete(host)
    this.#known.set(host, addresses)
    if (this.#known.size > MAX_NAMES) this.#known.delete(this.#known.keys().next().value!)
  }

  /** For this time, ignores each answer that lacks the address. Use it for a few names, whose hosts have just answered there. */
  pin(host: string, address: string, forMs: number): void {
    this.#pins.set(host, { address, untilMs: this.#clock.nowMs() + forMs })
    if (this.peek(host)?.includes(address) !== true) this.remember(host, [address])
  }

  lookup(host: string): Promise<Addresses> {
    const answer =
      this.#inFlight.get(host) ?? new Promise<Addresses>((...ends) => void this.#ask(host, ...ends))
    this.#inFlight.set(host, answer)
    return answer
  }

  async #ask(
    host: string,
    resolve: (found: Addresses) => void,
    reject: (error: unknown) => void,
  ): Promise<void> {
    const known = this.#known.get(host)
    let isLate = false
    const fallBack = (): void => {
      isLate = true
      resolve(known!)
    }
    const timer = known && this.#clock.setTimer(PATIENCE_MS, fallBack)
    try {
      const answer = await this.#resolve(host)
      const found = this.#overrule(host, answer) ?? answer
      this.remember(host, found)
      resolve(found)
    } catch (error) {
      const pinned = this.#overrule(host, [])
      if (pinned !== undefined) return resolve(pinned)
      // Some resolvers report their timeout as an unknown name.
      if (known !== undefined && (isLate || codeOf(error) !== 'ENOTFOUND')) return fallBack()
      this.#known.delete(host)
      reject(error)
    } finally {
      timer?.cancel()
      this.#inFlight.delete(host)
    }
  }

  /** Returns the addresses that replace an answer which contradicts a pin. */
  #overrule(host: string, answer: Addresses): Addresses | undefined {
    const pin = this.#pins.get(host)
    if (pin === undefined || this.#clock.nowMs() >= pin.untilMs || answer.includes(pin.address))
      return undefined
    return this.peek(host) ?? [pin.address]
  }
}
