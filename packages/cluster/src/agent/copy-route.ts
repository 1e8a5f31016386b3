import type { Clock, Endpoint, Timer } from '@conclave/core'
import type { StablePort } from './stable-port.ts'

/** A copy without a heartbeat for this long gets no new requests. */
const SILENCE_TIMEOUT_MS = 5_000

type Doubt = 'silent' | 'stopped' | 'failedCheck'

/** Connects one copy to the stable port. The first doubt takes the copy out of the rotation, long before the agent replaces it. */
export class CopyRoute {
  /** Set once the copy listens. */
  endpoint: Endpoint | undefined
  readonly #port: StablePort
  readonly #clock: Clock
  readonly #onChange: () => void
  readonly #doubts = new Set<Doubt>()
  #silence: Timer | undefined

  constructor(port: StablePort, clock: Clock, onChange: () => void) {
    this.#port = port
    this.#clock = clock
    this.#onChange = onChange
  }

  get isOpen(): boolean {
    return this.endpoint !== undefined && this.#doubts.size === 0
  }

  setDoubt(doubt: Doubt, applies: boolean): void {
    if (applies === this.#doubts.has(doubt)) return
    if (applies) this.#doubts.add(doubt)
    else this.#doubts.delete(doubt)
    this.#onChange()
  }

  onHeartbeat(): void {
    this.endHeartbeats()
    this.#silence = this.#clock.setTimer(SILENCE_TIMEOUT_MS, () => this.setDoubt('silent', true), {
      unref: true,
    })
  }

  endHeartbeats(): void {
    this.#silence?.cancel()
    this.setDoubt('silent', false)
  }

  /** Resolves when the copy has answered its open requests, or after `timeoutMs`. A doubtful copy may never answer, so it gets less time. */
  async drain(timeoutMs: number): Promise<void> {
    const { endpoint } = this
    if (endpoint === undefined) return
    let deadline: Timer | undefined
    await new Promise<void>(resolve => {
      deadline = this.#clock.setTimer(
        this.isOpen ? timeoutMs : Math.min(timeoutMs, SILENCE_TIMEOUT_MS),
        resolve,
      )
      void this.#port.drain(endpoint.port).then(resolve)
    })
    deadline?.cancel()
  }
}
