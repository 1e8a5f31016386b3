import { onNextTurn, type Clock, type Timer } from '@conclave/core'

/** The jobs in one turn of the event loop. Probes and lease renewals are answered between two turns. */
export const BATCH_SIZE = 16
/**
 * Node.js accepts one connection per turn, so a probe waits in the listen backlog for as many turns as there are
 * clients before it. Up to this many turns in a row therefore only accept.
 */
export const MAX_ACCEPTING_TURNS = 256
/** A rush is more than this many clients that are connecting, or have sent their first request within `RUSH_MS`. */
export const RUSH_CLIENTS = 48
export const RUSH_MS = 1_000
/** A rush throttles deferrable jobs only above this many per `RUSH_MS`, so a few workers never wait for a crowd of other clients. */
export const RUSH_JOBS = 16
export const MAX_DEFERRAL_MS = 10_000
/** A deferred job causes further round trips, which should finish before the next batch. */
export const DEFERRED_INTERVAL_MS = 50

type Job = () => void

interface DeferredJob {
  readonly job: Job
  readonly dueAtMs: number
}

/** Orders the work of connecting clients: first the listen backlog, then handshakes, and last whatever no lease needs. */
export class Intake {
  readonly #clock: Clock
  /** The oldest first. */
  readonly #handshakes = new Set<Job>()
  readonly #deferred: DeferredJob[] = []
  /** The clients that have sent no request yet. A busy client may need seconds for its side of the handshake. */
  readonly #connecting = new Set<Job>()
  readonly #connected: RecentEvents
  readonly #ranJobs: RecentEvents
  #isOpen = false
  #isPlanned = false
  #hasAccepted = false
  #acceptingTurns = 0
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#connected = new RecentEvents(clock, RUSH_CLIENTS + 1)
    this.#ranJobs = new RecentEvents(clock, RUSH_JOBS)
  }

  /** No job runs before this call. */
  open(): void {
    this.#isOpen = true
    this.#plan()
  }

  close(): void {
    this.#isOpen = false
    this.#timer?.cancel()
  }

  onAccepted(): void {
    this.#hasAccepted = true
  }

  /** Call the result when the client sends a request, or has gone. That also withdraws a waiting job. */
  addHandshake(job: Job): () => void {
    this.#handshakes.add(job)
    this.#connecting.add(job)
    this.#plan()
    return () => {
      if (!this.#connecting.delete(job)) return
      this.#handshakes.delete(job)
      this.#connected.add()
    }
  }

  /** Runs the job at once, unless a rush throttles it. */
  defer(job: Job): void {
    if (this.#deferred.length === 0 && !this.#isThrottled) return this.#run(job)
    const dueAtMs = this.#clock.nowMs() + MAX_DEFERRAL_MS
    if (this.#deferred.push({ job, dueAtMs }) === 1) this.#planDeferred()
  }

  get #isThrottled(): boolean {
    return this.#connecting.size + this.#connected.count > RUSH_CLIENTS && this.#ranJobs.count >= RUSH_JOBS
  }

  #run(job: Job): void {
    this.#ranJobs.add()
    job()
  }

  #plan(): void {
    if (!this.#isPlanned) onNextTurn(() => this.#turn())
    this.#isPlanned = true
  }

  #turn(): void {
    const onlyAccepts = this.#hasAccepted && this.#acceptingTurns++ < MAX_ACCEPTING_TURNS
    this.#isPlanned = this.#hasAccepted = false
    if (!this.#isOpen) return
    if (onlyAccepts) return this.#plan()
    this.#acceptingTurns = 0
    this.#startHandshakes()
  }

  /** Half of a batch is for the newest clients, so that an operator does not wait behind the whole crowd. */
  #startHandshakes(): void {
    const batch = [...this.#handshakes]
    batch.splice(BATCH_SIZE / 2, batch.length - BATCH_SIZE)
    for (const job of batch) {
      this.#handshakes.delete(job)
      job()
    }
    if (this.#handshakes.size > 0) this.#plan()
  }

  #planDeferred(): void {
    this.#timer = this.#clock.setTimer(DEFERRED_INTERVAL_MS, () => {
      const isDue = ({ dueAtMs }: DeferredJob): boolean =>
        !this.#isThrottled || this.#clock.nowMs() >= dueAtMs
      const batch = this.#deferred.splice(0, this.#deferred.slice(0, BATCH_SIZE).filter(isDue).length)
      if (this.#deferred.length > 0) this.#planDeferred()
      for (const { job } of batch) this.#run(job)
    })
  }
}

/** Counts the events of the last `RUSH_MS`, up to a maximum. */
class RecentEvents {
  readonly #clock: Clock
  readonly #maxCount: number
  readonly #timesMs: number[] = []

  constructor(clock: Clock, maxCount: number) {
    this.#clock = clock
    this.#maxCount = maxCount
  }

  get count(): number {
    const sinceMs = this.#clock.nowMs() - RUSH_MS
    return this.#timesMs.filter(atMs => atMs > sinceMs).length
  }

  add(): void {
    if (this.#timesMs.push(this.#clock.nowMs()) > this.#maxCount) this.#timesMs.shift()
  }
}
