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

interface Summary {
  readonly atMs: number
  readonly type: string
  readonly fields: [name: string, value: number | boolean][]
}

/** Steps a machine with one event at a time, executes its effects in order, and wakes it at `wakeAtMs`. @internal */
export class MachineRunner<Event extends { readonly type: string }, Effect> {
  readonly #machine: Machine<Event, Effect>
  readonly #clock: Clock
  readonly #shell: MachineShell<Event, Effect>
  /** Events that the machine has not handled yet. */
  readonly #events: Event[] = []
  #isStepping = false
  /** Summaries of the last events, for the message of a failed assertion. */
  readonly #history: Summary[] = []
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
    if (this.#history.push(summaryOf(event, nowMs)) > REPORTED_EVENTS) this.#history.shift()
    try {
      // A field behind a spread would give each event a hidden class of its own.
      return this.#machine.step({ nowMs, ...event })
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error
      throw new InvariantError(
        `${error.message}. Last events: ${this.#history.map(textOf).join(', ')}`,
        error,
      )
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
function summaryOf(event: { readonly type: string }, atMs: number): Summary {
  const fields: Summary['fields'] = []
  for (const name in event) {
    const value: unknown = event[name as 'type']
    if (typeof value === 'number' || typeof value === 'boolean') fields.push([name, value])
  }
  return { atMs, type: event.type, fields }
}

function textOf({ atMs, type, fields }: Summary): string {
  return [Math.round(atMs), type, ...fields.map(field => field.join('='))].join(' ')
}
