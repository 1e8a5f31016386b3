// Decides when a replica is the witness of its machine, and what it reports. A survey begins when a caller's probe fails in the
// `ReachabilityMachine`. Other machines join once a record names an unreached replica. The survey needs no further calls, and it
// ends when no witness has a failure left. Each machine has at most one witness, so the cost does not grow with its replicas.

import { MIN_FAILED_PROBES, PROBE_INTERVAL_MS } from '../problems/reachability-machine.ts'
import { MAX_TARGETS, type ReachRecord } from './reach-record.ts'

/**
 * A verdict ends with the first probe that contradicts it, but the opposite verdict needs this time. So when a shared fault begins
 * or ends, all witnesses withdraw their old verdicts before any gives a new one.
 */
const SETTLE_MS = 5_000
/** Limits the probes of reached replicas to ten per second. */
const PROBE_SPACING_MS = 100
export const MAX_WITNESSES = 20
/** How many machines take part although they reach every replica. */
export const MAX_VOLUNTEERS = 5

export type WitnessEvent =
  | WitnessTick
  | { readonly type: 'probed'; readonly target: string; readonly isReached: boolean; readonly nowMs: number }

export interface WitnessTick {
  readonly type: 'ticked'
  readonly nowMs: number
  /** Whether a callee of this process fails its probes. */
  readonly hasDoubt: boolean
  /** The records of all machines. */
  readonly records: readonly ReachRecord[]
  /** Whether this process has created its machine's record. */
  readonly isWitness: boolean
  /** The `host:port` of the leader, and of the registered instances. */
  readonly leader: string | undefined
  readonly instances: readonly string[]
}

export type WitnessEffect = { readonly type: 'probe'; readonly target: string }

interface Target {
  probedAtMs: number
  isInFlight: boolean
  failing?: { readonly sinceMs: number; readonly probes: number } | undefined
  recoveredAtMs?: number | undefined
  verdict?: 'reached' | 'unreached' | undefined
}

export class WitnessMachine {
  readonly #machine: string
  #targets = new Map<string, Target>()
  #isWanted = false
  /** A new failure casts doubt on each earlier success. */
  #newFailureAtMs = -Infinity

  constructor(machine: string) {
    this.#machine = machine
  }

  /** The record that this process should keep, if any. */
  get record(): ReachRecord | undefined {
    if (!this.#isWanted) return undefined
    const having = (wanted: Target['verdict']): string[] =>
      [...this.#targets].flatMap(([name, { verdict }]) => (verdict === wanted ? name : [])).sort()
    return { machine: this.#machine, reached: having('reached'), unreached: having('unreached') }
  }

  step(event: WitnessEvent): WitnessEffect[] {
    if (event.type === 'ticked') return this.#onTicked(event)
    const target = this.#targets.get(event.target)
    if (target?.isInFlight !== true) return []
    target.isInFlight = false
    if (event.isReached) {
      if (target.failing !== undefined) target.recoveredAtMs = event.nowMs
      target.failing = undefined
      target.verdict = event.nowMs - (target.recoveredAtMs ?? -Infinity) >= SETTLE_MS ? 'reached' : undefined
      return []
    }
    if (target.failing === undefined) this.#newFailureAtMs = event.nowMs
    const { sinceMs = target.probedAtMs, probes = 0 } = target.failing ?? {}
    target.failing = { sinceMs, probes: probes + 1 }
    const isSure = event.nowMs - sinceMs >= SETTLE_MS && probes + 1 >= MIN_FAILED_PROBES
    target.verdict = isSure ? 'unreached' : undefined
    return []
  }

  #onTicked(tick: WitnessTick): WitnessEffect[] {
    const { nowMs, isWitness, leader, instances } = tick
    const names = isWitness ? [...new Set([leader ?? [], instances].flat())].slice(0, MAX_TARGETS) : []
    const fresh = (): Target => ({ probedAtMs: -Infinity, isInFlight: false })
    this.#targets = new Map(names.map(name => [name, this.#targets.get(name) ?? fresh()]))
    this.#isWanted = this.#wants(tick)
    if (!this.#isWanted) return []
    const relaxedMs = Math.max(PROBE_INTERVAL_MS, names.length * PROBE_SPACING_MS)
    const probes: WitnessEffect[] = []
    for (const [name, target] of this.#targets) {
      const isTrusted = target.verdict === 'reached' && target.probedAtMs >= this.#newFailureAtMs
      const intervalMs = isTrusted && name !== leader ? relaxedMs : PROBE_INTERVAL_MS
      if (target.isInFlight || nowMs < target.probedAtMs + intervalMs) continue
      target.isInFlight = true
      target.probedAtMs = nowMs
      probes.push({ type: 'probe', target: name })
    }
    return probes
  }

  /** Machines that join together may exceed a limit. Those with the last names then leave. */
  #wants({ hasDoubt, records, isWitness }: WitnessTick): boolean {
    const others = records.filter(({ machine }) => machine !== this.#machine)
    if (!isWitness && others.length < records.length) return false
    const ahead = isWitness ? others.filter(({ machine }) => machine < this.#machine) : others
    if (ahead.length >= MAX_WITNESSES) return false
    if (hasDoubt || [...this.#targets.values()].some(({ failing }) => failing !== undefined)) return true
    const isClean = ({ unreached }: ReachRecord): boolean => unreached.length === 0
    return !others.every(isClean) && ahead.filter(isClean).length < MAX_VOLUNTEERS
  }
}
