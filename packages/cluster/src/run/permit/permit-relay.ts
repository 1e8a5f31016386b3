import type { Clock, Timer } from '@conclave/core'
import type { RunEvent } from '../run-events.ts'
import { nextEndOf } from './stop-terms.ts'
import { processMs } from './thread-permit.ts'
import type { ThreadCommand } from '../thread-messages.ts'
import type { WorkerPermit } from './worker-permit.ts'

/** How often the node checks a permit that has run out. */
const LOOK_MS = 50
/** A thread misses a renewal only if that comes within the shorter time before the end. */
const [MIN_NOTICE_MS, MAX_NOTICE_MS] = [25, 1_000]

interface RelayPorts {
  readonly clock: Clock
  /** Absent if nothing can expire. */
  readonly permit: Pick<WorkerPermit, 'leftMs' | 'terms' | 'onExpired'> | undefined
  /** Whether the threads can run while the node's thread is blocked. They must then abort in its place. */
  readonly hasOwnThreads: boolean
  isBusy(): boolean
  step(event: RunEvent): void
  sendToAll(command: ThreadCommand): void
  /** The id of the newest attempt. */
  lastId(): number
}

/** Copies the `WorkerPermit` to the `ThreadPermit` of each thread of one runner. */
export class PermitRelay {
  readonly #ports: RelayPorts
  readonly #unsubscribe: (() => void) | undefined
  #staleId = 0
  #lapsedId = 0
  #limited: readonly string[] = []
  /** Runs while the node has no permit. */
  #timer: Timer | undefined
  /** Runs while the threads have attempts. */
  #noticeTimer: Timer | undefined

  constructor(ports: RelayPorts) {
    this.#ports = ports
    this.#unsubscribe = ports.permit?.onExpired(() => this.#onExpired())
  }

  /** Answers a thread. A refusal is followed by a permit as soon as the node has one. */
  grant(): void {
    const { clock, permit, step, sendToAll } = this.#ports
    // Read the time first, so that a freeze in between shortens the permit.
    const nowMs = processMs()
    const leftMs = permit?.leftMs ?? Infinity
    const wasValid = this.#timer === undefined
    this.#timer?.cancel()
    this.#timer = leftMs > 0 ? undefined : clock.setTimer(LOOK_MS, () => this.#look(), { unref: true })
    if (leftMs <= 0) step({ type: 'session', isValid: false })
    // The terms go first, so that no attempt starts under older terms.
    this.#sendTerms()
    const untilMs = leftMs > 0 ? nowMs + leftMs : undefined
    sendToAll({ type: 'permit', untilMs, staleId: this.#staleId, lapsedId: this.#lapsedId })
    if (leftMs > 0 && !wasValid) step({ type: 'session', isValid: true })
  }

  /** The worker is cut off. The threads learn that with their next permit, which they need before any start. */
  onLapse(): void {
    this.#lapsedId = this.#ports.lastId()
  }

  /** Call this before a thread gets attempts. */
  resume(): void {
    if (this.#noticeTimer === undefined) this.#sendTerms()
  }

  /** Takes the ids of the backlogs with a concurrency limit. */
  setLimited(backlogIds: readonly string[]): void {
    this.#limited = backlogIds
    if (this.#noticeTimer !== undefined) this.#sendTerms()
  }

  close(): void {
    this.#timer?.cancel()
    this.#noticeTimer?.cancel()
    this.#unsubscribe?.()
  }

  #sendTerms(): void {
    const { clock, permit, hasOwnThreads, isBusy, sendToAll } = this.#ports
    if (permit === undefined || !hasOwnThreads) return
    const atMs = processMs()
    const { terms } = permit
    sendToAll({ type: 'terms', notice: { terms, atMs, limited: this.#limited } })
    const delayMs = Math.min(Math.max(nextEndOf(terms, 0) / 2, MIN_NOTICE_MS), MAX_NOTICE_MS)
    const repeat = (): void => {
      this.#noticeTimer = undefined
      if (isBusy()) this.#sendTerms()
    }
    this.#noticeTimer?.cancel()
    this.#noticeTimer = clock.setTimer(Math.ceil(delayMs), repeat, { unref: true })
  }

  #look(): void {
    if (this.#ports.permit!.leftMs > 0) return this.grant()
    this.#timer = this.#ports.clock.setTimer(LOOK_MS, () => this.#look(), { unref: true })
  }

  /** Running code goes on, and a leader may still want its result. But nothing further begins for these attempts. */
  #onExpired(): void {
    this.#staleId = this.#ports.lastId()
    this.grant()
    this.#ports.step({ type: 'sessionExpired' })
  }
}
