// The rules of `preferReady` for one leadership. A winner that is not ready passes the lead on before its work runs. A
// leader hands over once it has been unready for a whole check interval, while one candidate has been ready all that
// time. In a shared outage, every candidate fails a check within that interval, so the lead stays where it is.
// A winner or leader whose port is blocked also passes the lead on, but only to a candidate that its callers reach.

import { pauseAfter } from '../reach/reach-map.ts'

/** What the checks of a replica say. @internal */
export type Readiness =
  | { readonly state: 'ready' }
  /** Its checks pass, but it is on trial. It keeps a lead that it has, and takes one from a ready candidate only in a leader trial. */
  | { readonly state: 'trial' }
  /** Its last check has passed, but it needs more successes. It counts as unready, but does not hand over before another failure. */
  | { readonly state: 'recovering' }
  /** `intervalMs` is the interval of the check that fails. */
  | { readonly state: 'unready'; readonly intervalMs: number }

/** @internal */
export interface HandoverEvent {
  /** `changed`: the replica has won, one of the other fields has changed, or a timer has fired. `drained` answers `drain`. */
  readonly type: 'changed' | 'drained'
  readonly nowMs: number
  readonly readiness: Readiness
  /** The other candidates that are ready, in their order. `undefined` until they have been read. */
  readonly readyCandidates: readonly string[] | undefined
  /** Set while two other machines cannot reach this replica. `successors` are the ready candidates that they do reach. */
  readonly blocked?: { readonly successors: readonly string[]; readonly recentMoves: number } | undefined
}

/** @internal */
export type HandoverEffect =
  /** Starts the term: the work runs, and requests are admitted. */
  | { readonly type: 'serve' }
  | { readonly type: 'drain' }
  /** Lengthens the pause before the next blocked leader hands over. */
  | { readonly type: 'countMove' }
  /** Both end the leadership. The replica then queues again. */
  | { readonly type: 'handOver'; readonly to: string }
  | { readonly type: 'resign' }
  /** The next step cancels this timer. */
  | { readonly type: 'wakeAt'; readonly atMs: number }

/** Decides whether a winner serves, and when a leader hands over. @internal */
export class HandoverMachine {
  #phase: 'elected' | 'serving' | 'draining' | 'ended' = 'elected'
  /** For each candidate, since when it has been ready while this replica has not. */
  #betterSinceMs = new Map<string, number>()
  /** Since when this replica has been blocked, and has had a successor. */
  #blockedSinceMs: number | undefined

  readonly #wasNamed: boolean

  /** `wasNamed`: the last leader has handed over to this replica. */
  constructor(wasNamed = false) {
    this.#wasNamed = wasNamed
  }

  step(event: HandoverEvent): HandoverEffect[] {
    switch (this.#phase) {
      case 'elected':
        return this.#onElected(event)
      case 'serving':
        return this.#whileServing(event)
      case 'draining':
        return event.type === 'drained' ? this.#end(event) : []
      case 'ended':
        return []
    }
  }

  #onElected(event: HandoverEvent): HandoverEffect[] {
    const { state } = event.readiness
    if (state !== 'ready' && !(state === 'trial' && this.#wasNamed)) {
      if (event.readyCandidates === undefined) return []
      if (event.readyCandidates.length > 0) return this.#end(event)
    }
    if (event.blocked !== undefined) {
      if (event.readyCandidates === undefined) return []
      if (event.blocked.successors.length > 0) return this.#end(event)
    }
    this.#phase = 'serving'
    return [{ type: 'serve' }]
  }

  #whileServing(event: HandoverEvent): HandoverEffect[] {
    const [unreadyAtMs, blockedAtMs] = [this.#dueIfUnready(event), this.#dueIfBlocked(event)]
    const dueAtMs = Math.min(unreadyAtMs, blockedAtMs)
    if (dueAtMs === Infinity) return []
    if (event.nowMs < dueAtMs) return [{ type: 'wakeAt', atMs: dueAtMs }]
    this.#phase = 'draining'
    return event.nowMs < blockedAtMs ? [{ type: 'drain' }] : [{ type: 'countMove' }, { type: 'drain' }]
  }

  #dueIfUnready({ nowMs, readiness, readyCandidates = [] }: HandoverEvent): number {
    const better = readiness.state === 'ready' || readiness.state === 'trial' ? [] : readyCandidates
    this.#betterSinceMs = new Map(better.map(each => [each, this.#betterSinceMs.get(each) ?? nowMs]))
    if (readiness.state !== 'unready' || better.length === 0) return Infinity
    return Math.min(...this.#betterSinceMs.values()) + readiness.intervalMs
  }

  #dueIfBlocked({ nowMs, blocked }: HandoverEvent): number {
    if (blocked === undefined || blocked.successors.length === 0) {
      this.#blockedSinceMs = undefined
      return Infinity
    }
    this.#blockedSinceMs ??= nowMs
    return this.#blockedSinceMs + pauseAfter(blocked.recentMoves)
  }

  /** Chooses the successor only after the drain, which may take long. The candidate that has been ready longest is the safest. */
  #end({ nowMs, readyCandidates = [], blocked }: HandoverEvent): HandoverEffect[] {
    this.#phase = 'ended'
    const sinceMs = (candidate: string): number => this.#betterSinceMs.get(candidate) ?? nowMs
    const choices = blocked?.successors.length ? blocked.successors : readyCandidates
    const [to] = choices.toSorted((a, b) => sinceMs(a) - sinceMs(b))
    return [to === undefined ? { type: 'resign' } : { type: 'handOver', to }]
  }
}
