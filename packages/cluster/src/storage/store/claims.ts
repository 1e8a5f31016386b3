// A copy of the servers' data has the same setting as its original. Each of the two is a "history", and claims tell
// them apart. A claim is an empty object with a unique name. The servers record the name first, and the store gets the
// object afterwards. So a claim that the servers do not know comes from another history, a "rival". Each writer lists
// the claims after its own write, so at least one of two rivals sees the other.

import { isCount, isRecord } from '@conclave/core'
import { HISTORY } from './object-names.ts'

/** Older pending claims are forgotten, and then look like a rival's. That costs a copy of the store, but loses nothing. */
const MAX_PENDING = 256

export interface StoreClaim {
  readonly number: number
  /** Random for each process. */
  readonly writer: string
}

/** What the servers know of their history's claims. */
export interface StoreClaims {
  /** The number of the last claim whose writer saw no rival. Any rival with a claim up to this number has lost. */
  readonly confirmed: number
  /** Each writer's newest claim above `confirmed`. The store may have these claims, or get them at any time. */
  readonly pending: readonly StoreClaim[]
}

export const NO_CLAIMS: StoreClaims = { confirmed: 0, pending: [] }

export function objectOfClaim({ number, writer }: StoreClaim): string {
  return `${HISTORY}/claim-${number}-${writer}`
}

export function claimsAmong(names: readonly string[]): StoreClaim[] {
  return names.flatMap(name => {
    const [, digits, writer] = /\/claim-(\d+)-(\w+)$/.exec(name) ?? []
    return writer === undefined ? [] : { number: Number(digits), writer }
  })
}

/** Read `known` after `listed`, so that `known` includes the claims of the cluster's other processes. */
export function hasRival(known: StoreClaims, listed: readonly StoreClaim[]): boolean {
  return listed.some(
    ({ number, writer }) =>
      number > known.confirmed && !known.pending.some(own => own.writer === writer && own.number >= number),
  )
}

/** The new claim is the last of `pending`. */
export function withNextClaim({ confirmed, pending }: StoreClaims, writer: string): StoreClaims {
  const number = (pending.at(-1)?.number ?? confirmed) + 1
  const others = pending.filter(claim => claim.writer !== writer)
  return { confirmed, pending: [...others, { number, writer }].slice(-MAX_PENDING) }
}

export function withConfirmed(known: StoreClaims, { number }: StoreClaim): StoreClaims {
  const confirmed = Math.max(known.confirmed, number)
  return { confirmed, pending: known.pending.filter(claim => claim.number > confirmed) }
}

export function isClaims(value: unknown): value is StoreClaims {
  const isClaim = (claim: unknown): boolean =>
    isRecord(claim) && isCount(claim['number']) && typeof claim['writer'] === 'string'
  const { confirmed, pending } = isRecord(value) ? value : {}
  return isCount(confirmed) && Array.isArray(pending) && pending.every(isClaim)
}
