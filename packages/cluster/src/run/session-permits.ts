import type { Clock, Timer } from '@conclave/core'
import type { RunEvent } from './run-events.ts'
import { processMs } from './thread/permit.ts'
import type { ThreadCommand } from './thread-messages.ts'

/** How often the node looks at a session that it cannot vouch for. */
const LOOK_MS = 50

/** The session of a node. When it has expired, the leader gives the node's tasks to others. */
export interface NodeSession {
  timeoutMs(): number
  /** For how long the node may rely on the session. Not positive if it may have expired, or soon may. */
  leftMs(): number
  /** Returns a function that removes the listener. */
  onExpired(listener: () => void): () => void
}

interface PermitPorts {
  readonly clock: Clock
  /** Absent if nothing can expire. */
  readonly session: NodeSession | undefined
  step(event: RunEvent): void
  sendToAll(command: ThreadCommand): void
  /** The id of the newest attempt. */
  lastId(): number
}

/**
 * Tells the threads until when they may begin tasks and steps. A process that was frozen learns of its expiry much later than
 * its threads go on, so each thread watches the time itself, and asks when it is over.
 */
export class SessionPermits {
  readonly #ports: PermitPorts
  readonly #unsubscribe: (() => void) | undefined
  #staleId = 0
  /** Runs while the session may have expired. */
  #timer: Timer | undefined

  constructor(ports: PermitPorts) {
    this.#ports = ports
    this.#unsubscribe = ports.session?.onExpired(() => this.#onExpired())
  }

  /** Answers a thread. A refusal is followed by a permit as soon as the session is valid. */
  grant(): void {
    const { clock, session, step, sendToAll } = this.#ports
    // Read the time first, so that a freeze in between shortens the permit.
    const nowMs = processMs()
    const leftMs = session?.leftMs() ?? Infinity
    const wasValid = this.#timer === undefined
    this.#timer?.cancel()
    this.#timer = leftMs > 0 ? undefined : clock.setTimer(LOOK_MS, () => this.#look(), { unref: true })
    if (leftMs <= 0) step({ type: 'session', isValid: false })
    sendToAll({ type: 'permit', untilMs: leftMs > 0 ? nowMs + leftMs : undefined, staleId: this.#staleId })
    if (leftMs > 0 && !wasValid) step({ type: 'session', isValid: true })
  }

  close(): void {
    this.#timer?.cancel()
    this.#unsubscribe?.()
  }

  #look(): void {
    if (this.#ports.session!.leftMs() > 0) return this.grant()
    this.#timer = this.#ports.clock.setTimer(LOOK_MS, () => this.#look(), { unref: true })
  }

  /** Running code goes on, and a leader may still want its result. But nothing further begins for these attempts. */
  #onExpired(): void {
    this.#staleId = this.#ports.lastId()
    this.grant()
    this.#ports.step({ type: 'sessionExpired' })
  }
}
