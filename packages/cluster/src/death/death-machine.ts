import { assert, type Machine } from '@conclave/core'
import type { ProbeAnswer } from '../link/probe.ts'

export type DeathEvent =
  /** The link to the process has ended. */
  | { readonly type: 'unlinked' }
  /** The answer to `probe`. */
  | { readonly type: 'answered'; readonly answer: ProbeAnswer }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

/** `unknown`: the servers decide, with the session timeout. */
export type Verdict = 'dead' | 'alive' | 'unknown'

export type DeathEffect =
  /** Probe the address of the process. */
  | { readonly type: 'probe' }
  /** The verdict is final. */
  | { readonly type: 'concluded'; readonly verdict: Verdict; readonly reason: string }

/**
 * A dying process can close its link before its listener. The delay doubles each time, so the delays add up to 635 ms.
 */
const MAX_PROBES = 8
const FIRST_DELAY_MS = 5

/**
 * Decides whether a process is dead, after the link to it has ended. The kernel closes the connections of a dead process, and
 * refuses new ones. If both happen, the process is gone, and its host is alive.
 */
export class DeathMachine implements Machine<DeathEvent, DeathEffect> {
  wakeAtMs: number | undefined
  readonly #process: { readonly nodeId: string; readonly incarnation: string }
  #state: 'linked' | 'probing' | 'waiting' | 'concluded' = 'linked'
  #probes = 0

  constructor(process: { readonly nodeId: string; readonly incarnation: string }) {
    this.#process = process
  }

  step(event: DeathEvent & { readonly nowMs: number }): readonly DeathEffect[] {
    this.wakeAtMs = undefined
    switch (event.type) {
      case 'unlinked':
      case 'woke':
        return this.#probe()
      case 'answered':
        assert(this.#state === 'probing', 'an answer follows a probe')
        return this.#onAnswer(event.answer, event.nowMs)
    }
  }

  #probe(): readonly DeathEffect[] {
    if (this.#state === 'probing' || this.#state === 'concluded') return []
    this.#state = 'probing'
    this.#probes++
    return [{ type: 'probe' }]
  }

  #onAnswer(answer: ProbeAnswer, nowMs: number): readonly DeathEffect[] {
    switch (answer.type) {
      case 'refused':
        return this.#conclude('dead', 'its port refuses connections')
      case 'node': {
        const { nodeId, incarnation } = this.#process
        if (answer.nodeId === nodeId && answer.incarnation === incarnation)
          return this.#conclude('alive', 'it answers')
        return this.#conclude('dead', 'another process has its port')
      }
      case 'cut':
        if (this.#probes === MAX_PROBES) return this.#conclude('unknown', 'it ends every connection')
        this.#state = 'waiting'
        this.wakeAtMs = nowMs + FIRST_DELAY_MS * 2 ** (this.#probes - 1)
        return []
      case 'unknown':
        return this.#conclude('unknown', answer.reason)
    }
  }

  #conclude(verdict: Verdict, reason: string): readonly DeathEffect[] {
    this.#state = 'concluded'
    return [{ type: 'concluded', verdict, reason }]
  }

  validate(): void {
    assert(this.#probes <= MAX_PROBES, 'the number of probes is bounded')
    assert((this.wakeAtMs !== undefined) === (this.#state === 'waiting'), 'only a waiting case has a timer')
  }

  inspect(): { readonly state: string; readonly probes: number } {
    return { state: this.#state, probes: this.#probes }
  }
}
