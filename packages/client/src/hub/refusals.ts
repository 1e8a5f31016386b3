import { messageOf, type Random } from '@conclave/core'

/** The `code` of a refusal that counts as an outage, in the manner of the system's `ECONNREFUSED`. */
export const TURNED_AWAY = 'TURNED_AWAY'

/** The `code` of the cause of an `AuthFailedError` that concerns the URL's secret, and not `auth` or `sasl`. */
export const REFUSED_BY_HUB = 'REFUSED_BY_HUB'

const FIRST_PAUSE_MS = 1_000
/**
 * The longest pause after a refusal. It is below the default timeout of a session, so that locks outlive a
 * rollback.
 */
const MAX_PAUSE_MS = 5_000

/** A hub that has accepted a URL may refuse it until a bad deployment is rolled back. So its refusal is only an outage. */
export function turnedAway(refusal: unknown): Error {
  return Object.assign(new Error(messageOf(refusal), { cause: refusal }), { code: TURNED_AWAY })
}

/** Returns the pause after this many refusals in a row. Each of the URL's addresses first gets its turn. */
export function pauseAfter(refusals: number, addresses: number, random: Random): number {
  if (refusals < addresses) return 0
  const longestMs = Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (refusals - addresses))
  return (longestMs * (1 + random.float())) / 2
}
