import type { Clock, Random } from '@conclave/core'
import type { ObservedRequest, RequestHooks } from '../request-hooks.ts'
import type { SimulatedProcess } from '../simulated-process.ts'

export interface MessageFaultsOptions {
  readonly random: Random
  readonly clock: Clock
  readonly sessionTimeoutMs: number
  readonly note: (line: string) => void
  readonly onMessage: () => void
}

/** Probabilities of a fault per message. The seed selects one probability for the whole run. */
const PROBABILITIES = [0.02, 0.1, 0.3]

/** Injects random faults into the messages of simulated processes. */
export class RandomMessageFaults {
  readonly processes = new Map<string, SimulatedProcess>()
  readonly #options: MessageFaultsOptions
  readonly #probability: number
  #isOn = false

  constructor(options: MessageFaultsOptions) {
    this.#options = options
    this.#probability = PROBABILITIES[Math.floor(options.random.float() * PROBABILITIES.length)]!
  }

  start(): void {
    this.#isOn = true
  }

  /** Stops injecting faults, and heals the faults that are still active. */
  end(): void {
    this.#isOn = false
    for (const process of this.processes.values()) heal(process)
  }

  hooks(name: string): RequestHooks {
    const { note, onMessage } = this.#options
    const pass = (arrow: string, { operation, path = '' }: ObservedRequest): 'pass' | 'cut' => {
      onMessage()
      const fault = this.#occurs() ? this.#harm(this.processes.get(name)!) : undefined
      if (operation !== 'ping' || fault !== undefined) {
        note(`${name}  ${arrow} ${operation} ${path}${fault === undefined ? '' : `   ${fault}`}`)
      }
      return fault === 'LOST' ? 'cut' : 'pass'
    }
    return {
      onRequest: request => pass('->', request),
      onReply: request => pass('<-', request),
      onEvent: path => {
        onMessage()
        const repeats = this.#occurs()
        note(`${name}  <- event ${path}${repeats ? '   REPEATED' : ''}`)
        return repeats ? 'repeat' : 'pass'
      },
      onResume: () => {
        if (!this.#occurs()) return 'pass'
        note(`${name}  EXPIRED, but its znodes stay until the session timeout`)
        return 'expire'
      },
    }
  }

  #occurs(): boolean {
    return this.#isOn && this.#options.random.float() < this.#probability
  }

  /** Most faults are short. Some last until the session has expired. */
  #harm(process: SimulatedProcess): string {
    const { random, clock, sessionTimeoutMs } = this.#options
    if (random.float() < 0.6) return 'LOST'
    const forMs = Math.round(random.float() ** 2 * 2 * sessionTimeoutMs)
    clock.setTimer(forMs, () => heal(process))
    const kinds = {
      FROZEN: () => process.freeze(),
      'CUT OFF': () => process.hold(),
      DEAF: () => process.hold('in'),
      SLOW: () => process.delay(forMs / 4),
    }
    const [name, begin] = Object.entries(kinds)[Math.floor(random.float() * 4)]!
    begin()
    return `${name} for ${forMs} ms`
  }
}

function heal(process: SimulatedProcess): void {
  process.thaw()
  process.heal()
}
