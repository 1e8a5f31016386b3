// The worker of a hub holds its exclusive tasks under a lease. It renews the lease on a link of its own, where no large input or
// result can delay a renewal. That link ends with the worker's main link. docs/state-machines/lease.md has the rules.

import type { Moment } from './moment.ts'

/** The length of a lease, unless the hub has a `--worker-timeout`. */
export const DEFAULT_LEASE_MS = 15_000

/** A leader offers a lease in its `hello`. The worker opens the link for the renewals with `dialed` and this ticket. */
export interface LeaseOffer {
  readonly ticket: number
  /** Names the leader's term. A hub may pass the link to the next leader, for which the ticket means something else. */
  readonly term: string
  readonly leaseMs: number
  /** The renewal interval. */
  readonly intervalMs?: number | undefined
}

export interface LeaseTerms {
  readonly leaseMs: number
  /** The queues with a lease of their own, which is at least `leaseMs`. */
  readonly queues: readonly (readonly [queue: string, leaseMs: number])[]
}

export interface LeaseRequest {
  readonly type: 'renew'
  /** Repeats `LeaseOffer.term`. */
  readonly term: string
  readonly sentAt: Moment
  /** The worker still relies on the grace of a hub that has stopped. */
  readonly hasGrace: boolean
  /** No answer has arrived since the previous request. */
  readonly isUnanswered?: true | undefined
}

/** Renews the running lease of a worker that has no link. */
export interface ExtensionRequest {
  readonly type: 'extend'
  readonly workerId: string
  readonly incarnation: string
  readonly sentAt: Moment
}

export type LeaseAnswer =
  /** The lease counts from `sentAt`. A leader answers only the latest of several requests. */
  | ({ readonly type: 'renewed'; readonly sentAt: Moment } & LeaseTerms)
  /** The hub stops, and has recorded the worker's tasks. The worker may keep them for as long as its seat lasts. */
  | { readonly type: 'grace' }

export function leaseMsOf({ leaseMs, queues }: LeaseTerms, queue: string | undefined): number {
  return queues.find(([name]) => name === queue)?.[1] ?? leaseMs
}

/** The pause after an answered extension. It is long, because the hub is still busy with the other workers. */
export const EXTENSION_INTERVAL_MS = 4_000
