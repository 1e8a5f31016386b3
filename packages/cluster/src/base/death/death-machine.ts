import { assert, type Machine } from '@conclave/core'
import type { ProbeAnswer } from '../link/probe.ts'
import type { Testimony } from '../members/member-process.ts'

export type DeathEvent =
  /** The link to the process has ended. */
  | { readonly type: 'unlinked' }
  /** The answer to `probe`. */
  | { readonly type: 'answered'; readonly answer: ProbeAnswer }
  /** The answer to `ask`. */
  | { readonly type: 'testified'; readonly testimony: Testimony }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

/**
 * - `dead`: a witness has proven it, so the session and the leases of the process may end.
 * - `suspected`: the process is probably dead, but a firewall looks the same. Only fenced work may move.
 * - `unknown`: the servers decide, with the session timeout.
 */
export type Verdict = 'dead' | 'suspected' | 'alive' | 'unknown'

export type DeathEffect =
  /** Probe the address of the process. */
  | { readonly type: 'probe' }
  /** Ask a witness on the host of the process. */
  | { readonly type: 'ask' }
  /** The verdict is final. */
  | { readonly type: 'concluded'; readonly verdict: Verdict; readonly reason: string }

/**
 * A dying process closes its link, then its listener, and then it ends. The delay doubles each time, so the delays add up to
 * 635 ms.
 */
const MAX_PROBES = 8
const FIRST_DELAY_MS = 5

/** The verdict for the case that no witness answers. */
interface Guess {
  readonly verdict: 'suspected' | 'unknown'
  readonly reason: string
}

type State =
  | { readonly name: 'linked' | 'probing' | 'waiting' | 'concluded' }
  | { readonly name: 'asking'; readonly guess: Guess }

/**
 * Decides whether a process is dead, after the link to it has ended. The network can only raise a suspicion. The proof comes
 * from a witness on the host of the process.
 */
export class DeathMachine implements Machine<DeathEvent, DeathEffect> {
  wakeAtMs: number | undefined
  readonly #process: { readonly nodeId: string; readonly incarnation: string }
  #state: State = { name: 'linked' }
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
        assert(this.#state.name === 'probing', 'an answer follows a probe')
        return this.#onAnswer(event.answer, event.nowMs)
      case 'testified':
        assert(this.#state.name === 'asking', 'a testimony follows a question')
        return this.#onTestimony(event.testimony, this.#state.guess, event.nowMs)
    }
  }

  #probe(): readonly DeathEffect[] {
    if (this.#state.name !== 'linked' && this.#state.name !== 'waiting') return []
    this.#state = { name: 'probing' }
    this.#probes++
    return [{ type: 'probe' }]
  }

  #onAnswer(answer: ProbeAnswer, nowMs: number): readonly DeathEffect[] {
    switch (answer.type) {
      case 'refused':
        return this.#ask({ verdict: 'suspected', reason: 'its port refuses connections' })
      case 'node': {
        const { nodeId, incarnation } = this.#process
        if (answer.nodeId === nodeId && answer.incarnation === incarnation)
          return this.#conclude('alive', 'it answers')
        return this.#ask({ verdict: 'suspected', reason: 'another process answers at its address' })
      }
      case 'cut':
        if (this.#probes < MAX_PROBES) return this.#wait(nowMs)
        return this.#ask({ verdict: 'unknown', reason: 'it ends every connection' })
      case 'unknown':
        return this.#ask({ verdict: 'unknown', reason: answer.reason })
    }
  }

  #onTestimony(testimony: Testimony, guess: Guess, nowMs: number): readonly DeathEffect[] {
    switch (testimony) {
      case 'gone':
        return this.#conclude('dead', 'its host no longer has the process')
      case 'running':
        if (guess.verdict === 'suspected' && this.#probes < MAX_PROBES) return this.#wait(nowMs)
        return this.#conclude('alive', 'its host still has the process')
      case 'none':
        return this.#conclude(guess.verdict, guess.reason)
    }
  }

  #ask(guess: Guess): readonly DeathEffect[] {
    this.#state = { name: 'asking', guess }
    return [{ type: 'ask' }]
  }

  #wait(nowMs: number): readonly DeathEffect[] {
    this.#state = { name: 'waiting' }
    this.wakeAtMs = nowMs + FIRST_DELAY_MS * 2 ** (this.#probes - 1)
    return []
  }

  #conclude(verdict: Verdict, reason: string): readonly DeathEffect[] {
    this.#state = { name: 'concluded' }
    return [{ type: 'concluded', verdict, reason }]
  }

  validate(): void {
    assert(this.#probes <= MAX_PROBES, 'the number of probes is bounded')
    assert(
      (this.wakeAtMs !== undefined) === (this.#state.name === 'waiting'),
      'only a waiting case has a timer',
    )
  }

  inspect(): { readonly state: string; readonly probes: number } {
    return { state: this.#state.name, probes: this.#probes }
  }
}
