import type { Clock, Timer } from '@conclave/core'
import type { StepLine } from './thread-messages.ts'

/** The leader gets at most one value of each attempt in this time, and then the last value. */
export const PROGRESS_MS = 100

interface Ports {
  readonly clock: Clock
  readonly send: (reports: readonly StepLine[]) => void
  /** Whether the worker still has the task or its result. */
  readonly isHeld: (report: StepLine) => boolean
}

/** Tells the leader the latest progress of each attempt at a queued task. */
export class ProgressReports {
  readonly #ports: Ports
  /** By the id of the attempt. Each new leader must learn them. */
  readonly #latest = new Map<number, StepLine>()
  readonly #unsent = new Map<number, StepLine>()
  /** The attempts that have had their turn in the present period. */
  readonly #throttled = new Set<number>()
  #period: Timer | undefined

  constructor(ports: Ports) {
    this.#ports = ports
  }

  add(report: StepLine): void {
    this.#latest.set(report.id, report)
    if (this.#throttled.has(report.id)) this.#unsent.set(report.id, report)
    else this.#send([report])
  }

  /** The next `flush` repeats all values. */
  forgetLeader(): void {
    for (const [id, report] of this.#latest) this.#unsent.set(id, report)
  }

  /** Sends the values that wait, or only those that must precede these results. */
  flush(results?: readonly { readonly index: number }[]): void {
    if (this.#unsent.size === 0) return
    const indexes = results && new Set(results.map(({ index }) => index))
    this.#send([...this.#unsent.values()].filter(({ index }) => indexes?.has(index) !== false))
  }

  close(): void {
    this.#period?.cancel()
  }

  #send(reports: readonly StepLine[]): void {
    for (const { id } of reports) {
      this.#unsent.delete(id)
      this.#throttled.add(id)
    }
    this.#ports.send(reports.filter(this.#ports.isHeld))
    this.#period ??= this.#ports.clock.setTimer(PROGRESS_MS, () => this.#endPeriod(), { unref: true })
  }

  #endPeriod(): void {
    this.#period = undefined
    this.#throttled.clear()
    for (const [id, report] of this.#latest) if (!this.#ports.isHeld(report)) this.#latest.delete(id)
    this.flush()
  }
}
