// The last part of a successor's trial, if the old replica leads. The old replica queues again with a priority, and hands its
// elections over to the successor. If the successor fails as leader, the old replica therefore leads again.
// Before the handover, the stable port drains the old replica, because some programs exit when their term ends.

import type { ReplicaView } from './replica-machine.ts'

/** How long after its first trial a successor may take to become a candidate. */
export const CANDIDACY_TIMEOUT_MS = 5_000

/** Even without a trial period, a lead function that fails at once must find the old leader still there. */
const MIN_LEADER_TRIAL_MS = 500

export interface HandOverEffect {
  readonly type: 'handOver'
  readonly replica: ReplicaView
  readonly election: string
  /** The successor's `CandidateReport.address`. */
  readonly to: string
}

/** See `ReplicaTable.relieve`. */
export interface RelieveEffect {
  readonly type: 'relieve'
  readonly replica: ReplicaView
  readonly successor: ReplicaView
}

type TrialEffect = HandOverEffect | RelieveEffect

interface TrialSettings {
  readonly trialMs: number
  /** Limits the old leader's drain and handover. */
  readonly timeoutMs: number
  readonly drains: boolean
}

export class LeaderTrial {
  /** Set if an election was not tried. */
  warning: string | undefined
  /** `undefined` once the trial is over. */
  wakeAtMs: number | undefined
  readonly #old: ReplicaView
  readonly #next: ReplicaView
  readonly #settings: TrialSettings
  #phase: 'queueing' | 'draining' | 'handingOver' | 'leading' = 'queueing'
  /** The elections that the successor has yet to win. */
  #awaited: readonly string[] = []

  constructor(old: ReplicaView, next: ReplicaView, settings: TrialSettings, nowMs: number) {
    this.#old = old
    this.#next = next
    this.#settings = settings
    this.wakeAtMs = nowMs + CANDIDACY_TIMEOUT_MS
  }

  /** `isFit`: the successor could take over now. Otherwise the old replica keeps its requests, and drains again later. */
  advance(nowMs: number, isFit: boolean): readonly TrialEffect[] {
    if (!isFit && this.#phase === 'draining') {
      this.#phase = 'queueing'
      this.wakeAtMs = nowMs + CANDIDACY_TIMEOUT_MS
    }
    const isLate = nowMs >= (this.wakeAtMs ?? -Infinity)
    if (this.#phase === 'queueing') return isFit ? this.#handOver(isLate, nowMs) : []
    if (this.#phase === 'draining') return this.#old.isBeingRelieved ? [] : this.#handOver(true, nowMs)
    if (this.#phase === 'handingOver') this.#awaitLead(isLate, nowMs)
    if (this.#phase === 'leading' && nowMs >= (this.wakeAtMs ?? -Infinity)) this.wakeAtMs = undefined
    return []
  }

  #handOver(isLate: boolean, nowMs: number): readonly TrialEffect[] {
    const [old, next] = [this.#old.reports, this.#next.reports]
    const elections = this.#old.isUp ? old.leads : []
    const isMissing = (election: string): boolean =>
      old.candidacy(election) !== undefined && next.candidacy(election) === undefined
    if (!isLate && elections.some(isMissing)) return []
    const effects = elections.flatMap((election): HandOverEffect[] => {
      const to = next.candidacy(election)?.address
      if (old.candidacy(election) === undefined)
        this.#skip(election, 'the old leader does not use the lead method of a service')
      else if (to === undefined) this.#skip(election, 'its replacement is no candidate')
      else return [{ type: 'handOver', replica: this.#old, election, to }]
      return []
    })
    if (effects.length > 0 && this.#phase === 'queueing' && this.#settings.drains) {
      this.#phase = 'draining'
      // The old replica's machine limits the drain.
      this.wakeAtMs = Infinity
      return [{ type: 'relieve', replica: this.#old, successor: this.#next }]
    }
    this.#awaited = effects.map(({ election }) => election)
    this.#phase = effects.length === 0 ? 'leading' : 'handingOver'
    this.wakeAtMs = effects.length === 0 ? undefined : nowMs + this.#settings.timeoutMs
    return effects
  }

  #awaitLead(isLate: boolean, nowMs: number): void {
    // An old leader that has exited names no successor, so another candidate may win.
    if (!this.#old.isUp) this.wakeAtMs = Math.min(this.wakeAtMs!, nowMs + CANDIDACY_TIMEOUT_MS)
    this.#awaited = this.#awaited.filter(election => {
      if (this.#next.reports.leads.includes(election)) return false
      const hasFailed = isLate || this.#old.reports.failedHandOvers.has(election)
      if (hasFailed) this.#skip(election, 'the old leader could not hand over to its replacement')
      return !hasFailed
    })
    if (this.#awaited.length > 0) return
    this.#phase = 'leading'
    this.wakeAtMs = nowMs + Math.max(this.#settings.trialMs, MIN_LEADER_TRIAL_MS)
  }

  #skip(election: string, reason: string): void {
    this.warning ??= `the new version had no trial as leader of ${election}, because ${reason}`
  }
}
