// When is a replica up? Health checks say it best. Without them, the agent learns from the program: a replacement must get as far as
// the replicas before it did. That tells a web server that hangs from a script that never listens.

import type { ReportsView } from './replica-reports.ts'

/** How far a replica has got. `announced`: it has joined the cluster, or has registered as a service. */
export const Stage = { runs: 0, connected: 1, listens: 2, announced: 3 } as const
export type Stage = (typeof Stage)[keyof typeof Stage]

export interface StartFacts {
  readonly stage: Stage
  readonly expected: Stage
  /** It has begun to join a cluster, and is no member yet. */
  readonly isJoining: boolean
  /** It has run for longer than most programs that fail at their start. */
  readonly hasSettled: boolean
  /** `undefined` without checks. */
  readonly health: { readonly isHealthy: boolean; readonly problem: string | undefined } | undefined
}

const MISSING = ['', 'opened a session', 'listened on its port', 'joined the cluster or registered'] as const

/** Returns why a new replica is not up yet, or `undefined` if it is up. */
export function whyNotUp({ stage, expected, isJoining, hasSettled, health }: StartFacts): string | undefined {
  if (isJoining) return 'it has not joined the cluster'
  if (health !== undefined)
    return health.isHealthy ? undefined : `a check fails: ${health.problem ?? 'no answer'}`
  if (stage < expected) return `it has not ${MISSING[expected]}, as other replicas did`
  return stage >= Stage.listens || hasSettled ? undefined : 'it has only just started'
}

export const NOT_CONNECTED = 'it has not connected to the cluster, although its agent has'

type SessionFacts = Pick<ReportsView, 'session' | 'isPatient'>

/**
 * Whether a new release still has to open a session. A server that listens first passes its check without one. Other programs
 * may connect only at their first request, so they owe a session only once they have asked for it.
 */
export function owesSession(next: SessionFacts, others: readonly SessionFacts[]): boolean {
  if (next.session === 'opened') return false
  const isAsking = next.session === 'connecting'
  return (
    next.isPatient || others.some(({ session, isPatient }) => session === 'opened' && (isPatient || isAsking))
  )
}

/** The stage that all replicas have reached. In some programs, only the leader listens. */
export function commonStage(stages: readonly Stage[]): Stage {
  return stages.length === 0 ? Stage.runs : (Math.min(...stages) as Stage)
}

/** The stage that two replicas have reached, which is therefore no privilege of a leader. */
export function sharedStage(stages: readonly Stage[]): Stage {
  return [...stages].sort((a, b) => b - a)[1] ?? Stage.runs
}

const DEFAULT_START_TIMEOUT_MS = 30_000
/** A start that hangs during a long outage must not delay the recovery for hours. */
const MAX_DOUBLINGS = 4

/** How long a start may take. Unless the user has set it, the limit grows, so that a slow program starts in the end. */
export class StartTimeout {
  fixedMs: number | undefined
  #slowestMs: number | undefined
  #grownMs = 0

  constructor(fixedMs: number | undefined) {
    this.fixedMs = fixedMs
  }

  get ms(): number {
    return this.fixedMs ?? Math.max(this.#usualMs, this.#grownMs)
  }

  get #usualMs(): number {
    return Math.max(DEFAULT_START_TIMEOUT_MS, 2 * (this.#slowestMs ?? 0))
  }

  onUp(afterMs: number): void {
    this.#slowestMs = Math.max(this.#slowestMs ?? 0, afterMs)
    this.#grownMs = 0
  }

  onExceeded(limitMs: number): void {
    const maxMs = this.#slowestMs === undefined ? Infinity : this.#usualMs * 2 ** MAX_DOUBLINGS
    this.#grownMs = Math.min(2 * limitMs, maxMs)
  }
}
