// The rules of `preferReady` for one leadership. A winner that is not ready passes the lead on before its work runs. A
// leader hands over once it has been unready for a whole check interval, while one candidate has been ready all that
// time. In a shared outage, every candidate fails a check within that interval, so the lead stays where it is.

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
}

/** @internal */
export type HandoverEffect =
  /** Starts the term: the work runs, and requests are admitted. */
  | { readonly type: 'serve' }
  | { readonly type: 'drain' }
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
    this.#phase = 'serving'
    return [{ type: 'serve' }]
  }

  #whileServing({ nowMs, readiness, readyCandidates = [] }: HandoverEvent): HandoverEffect[] {
    const better = readiness.state === 'ready' || readiness.state === 'trial' ? [] : readyCandidates
    this.#betterSinceMs = new Map(better.map(each => [each, this.#betterSinceMs.get(each) ?? nowMs]))
    if (readiness.state !== 'unready' || better.length === 0) return []
    const dueAtMs = Math.min(...this.#betterSinceMs.values()) + readiness.intervalMs
    if (nowMs < dueAtMs) return [{ type: 'wakeAt', atMs: dueAtMs }]
    this.#phase = 'draining'
    return [{ type: 'drain' }]
  }

  /** Chooses the successor only after the drain, which may take long. The candidate that has been ready longest is the safest. */
  #end({ nowMs, readyCandidates = [] }: HandoverEvent): HandoverEffect[] {
    this.#phase = 'ended'
    const sinceMs = (candidate: string): number => this.#betterSinceMs.get(candidate) ?? nowMs
    const [to] = readyCandidates.toSorted((a, b) => sinceMs(a) - sinceMs(b))
    return [to === undefined ? { type: 'resign' } : { type: 'handOver', to }]
  }
}
