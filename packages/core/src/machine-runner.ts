import { InvariantError } from './assert.ts'
import { MAX_TIMER_MS, type Clock, type Timer } from './clock.ts'
import type { Machine } from './machine.ts'

/** What the runner does for a machine. @internal */
export interface MachineShell<Event, Effect> {
  run(effect: Effect): void
  /** Returns the event for `wakeAtMs`. */
  wakeEvent(): Event
}

/** How many events a failed assertion of a machine reports. */
const REPORTED_EVENTS = 20

/** Steps a machine with one event at a time, executes its effects in order, and wakes it at `wakeAtMs`. @internal */
export class MachineRunner<Event extends { readonly type: string }, Effect> {
  readonly #machine: Machine<Event, Effect>
  readonly #clock: Clock
  readonly #shell: MachineShell<Event, Effect>
  /** Events that the machine has not handled yet. */
  readonly #events: Event[] = []
  #isStepping = false
  /** A ring with the times and types of the last events, for the message of a failed assertion. */
  readonly #times = new Float64Array(REPORTED_EVENTS)
  readonly #types: string[] = []
  #next = 0
  #timer: Timer | undefined
  #timerAtMs: number | undefined
  #isClosed = false

  constructor(machine: Machine<Event, Effect>, clock: Clock, shell: MachineShell<Event, Effect>) {
    this.#machine = machine
    this.#clock = clock
    this.#shell = shell
  }

  /** Ignores all later events, and stops waking the machine. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** Steps the machine. If effects are being executed, the event waits until they are done. */
  step(event: Event): void {
    if (this.#isClosed) return
    this.#events.push(event)
    if (this.#isStepping) return
    this.#isStepping = true
    try {
      while (!this.#isClosed && this.#events.length > 0) {
        for (const effect of this.#effectsOf(this.#events.shift()!)) this.#shell.run(effect)
      }
    } finally {
      this.#isStepping = false
    }
    this.#armTimer()
  }

  #effectsOf(event: Event): readonly Effect[] {
    const nowMs = this.#clock.nowMs()
    this.#times[this.#next] = nowMs
    this.#types[this.#next] = event.type
    this.#next = (this.#next + 1) % REPORTED_EVENTS
    try {
      // A field behind a spread would give each event a hidden class of its own.
      return this.#machine.step({ nowMs, ...event })
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error
      const ring = this.#types.map((type, at) => `${Math.round(this.#times[at]!)} ${type}`)
      const history = [...ring.slice(this.#next), ...ring.slice(0, this.#next)].join(', ')
      throw new InvariantError(`${error.message}. Last events: ${history}${fieldsOf(event)}`, error)
    }
  }

  #armTimer(): void {
    const { wakeAtMs } = this.#machine
    if (this.#isClosed || wakeAtMs === this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = wakeAtMs
    if (wakeAtMs === undefined) return
    const delayMs = Math.min(Math.max(0, wakeAtMs - this.#clock.nowMs()), MAX_TIMER_MS)
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timerAtMs = undefined
      this.step(this.#shell.wakeEvent())
    })
  }
}

/** Omits strings and objects, because they can be secret or large. */
function fieldsOf(event: object): string {
  return Object.entries(event)
    .filter(([, value]) => typeof value === 'number' || typeof value === 'boolean')
    .map(field => ` ${field.join('=')}`)
    .join('')
}
