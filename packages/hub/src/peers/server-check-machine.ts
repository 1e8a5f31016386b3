import type { ServerFacts } from '../health/facts.ts'

/** A silent server is a problem after `reportMs`, and frozen after `frozenMs`. */
export const SILENCE = { reportMs: 10_000, frozenMs: 30_000 }
/** The intervals between two handshakes. The server logs a line for each. */
export const HANDSHAKE_INTERVAL_MS = { passed: 15_000, failed: 2_000 }
/** Reloads have not helped after this many failed handshakes in a row. */
export const MAX_FAILED_HANDSHAKES = 10
/** A silent server that uses this much CPU time is at work. An idle Java uses less in `SILENCE.frozenMs`. */
export const BUSY_CPU_MS = 100

/** `looking`: the server neither leads nor follows. It may be catching up. */
export type ServerMode = 'leader' | 'follower' | 'looking'

/** Judges one run of a hub's server by its answers. All times are sums of ticks, so a stall of the hub itself does not count. */
export class ServerCheckMachine {
  /** As of the last answer. Absent while the server loads its data. */
  mode: ServerMode | undefined
  #silence: { readonly cpuMs: number | undefined; forMs: number } | undefined
  #handshakeInMs = 0
  #handshake: { readonly failure: string | undefined; readonly failures: number } | undefined
  #hasPassed = false

  get facts(): ServerFacts {
    // One failure may be a handshake that a busy machine has cut short.
    const { failure, failures = 0 } = this.#handshake ?? {}
    return {
      isSilent: this.#silentMs >= SILENCE.reportMs,
      handshakeFailure: failures > 1 ? failure : undefined,
      isTested: this.#hasPassed,
    }
  }

  get isFrozen(): boolean {
    return this.#silentMs >= SILENCE.frozenMs
  }

  get needsRestart(): boolean {
    return (this.#handshake?.failures ?? 0) >= MAX_FAILED_HANDSHAKES
  }

  get isHandshakeDue(): boolean {
    return this.mode !== undefined && this.#silence === undefined && this.#handshakeInMs <= 0
  }

  get #silentMs(): number {
    return this.#silence?.forMs ?? 0
  }

  /** `cpuMs` is the server's CPU time, or absent if it cannot show whether the server is at work. */
  onTick(ms: number, cpuMs: number | undefined): void {
    this.#handshakeInMs -= ms
    if (this.#silence === undefined) return
    const mayLoad = this.mode === undefined || this.mode === 'looking'
    const isBusy = cpuMs === undefined || cpuMs - (this.#silence.cpuMs ?? -Infinity) >= BUSY_CPU_MS
    if (mayLoad && isBusy) this.#silence = { cpuMs, forMs: 0 }
    else this.#silence.forMs += ms
  }

  onAnswer(mode: ServerMode): void {
    this.mode = mode
    this.#silence = undefined
  }

  /** A server that takes writes is not frozen, even if it accepts no new connection. */
  onWrite(): void {
    this.#silence = undefined
  }

  onSilence(): void {
    this.#silence ??= { cpuMs: undefined, forMs: 0 }
  }

  /** Returns whether the server must reload its certificate. */
  onHandshake(failure: string | undefined): boolean {
    const failures = failure === undefined ? 0 : (this.#handshake?.failures ?? 0) + 1
    this.#handshake = { failure, failures }
    this.#hasPassed ||= failure === undefined
    this.#handshakeInMs = HANDSHAKE_INTERVAL_MS[failure === undefined ? 'passed' : 'failed']
    return failures > 1
  }
}
