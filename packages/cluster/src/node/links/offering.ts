import { Backoff, type Clock, type Platform, type Timer } from '@conclave/core'

/** A leader gives some tasks of an unlinked worker away after one second. */
const RECONNECT_BACKOFF = { baseMs: 20, maxMs: 500 }
/** The checks are frequent while there is no link, so that no block can hide between two of them. */
const CHECK_MS = { linked: 1_000, unlinked: 100 }
/**
 * A check that is this late shows that the process was blocked. The watchdog ends the worker's link after
 * such a block.
 */
const LATE_MS = 300
/** A takeover is over after this many checks. */
const PATIENT_CHECKS = 20

/** Opens a link, and returns the function that closes it. */
export type Offer = (onClose: (error?: Error) => void) => () => void

/** Opens a further link whenever one has ended. Returns the function that ends this. */
export function keepOffering(
  { clock, random }: Pick<Platform, 'clock' | 'random'>,
  offer: Offer,
): () => void {
  const backoff = new Backoff(random, RECONNECT_BACKOFF)
  let isEnded = false
  let cancel: () => void
  const next = (): void => {
    cancel = offer(error => {
      if (isEnded) return
      if (error === undefined) backoff.reset()
      const timer = clock.setTimer(backoff.nextDelayMs(), next)
      cancel = () => timer.cancel()
    })
  }
  next()
  return () => {
    isEnded = true
    cancel()
  }
}

/** Reports once that a worker has had no leader for a while, and once that it has one again. Returns the function that ends this. */
export function watchLink(
  clock: Clock,
  isLinked: () => boolean,
  onChange: (isLeaderless: boolean) => void,
): () => void {
  let unlinkedChecks = 0
  let dueAtMs = clock.nowMs()
  let timer: Timer
  const check = (): void => {
    // A process that was blocked has had no time to link.
    const wasBlocked = clock.nowMs() > dueAtMs + LATE_MS
    const delayMs = isLinked() ? CHECK_MS.linked : CHECK_MS.unlinked
    dueAtMs = clock.nowMs() + delayMs
    timer = clock.setTimer(delayMs, check)
    if (isLinked()) {
      if (unlinkedChecks > PATIENT_CHECKS) onChange(false)
      unlinkedChecks = 0
    } else if (wasBlocked && unlinkedChecks <= PATIENT_CHECKS) unlinkedChecks = 0
    else if (unlinkedChecks++ === PATIENT_CHECKS) onChange(true)
  }
  check()
  return () => timer.cancel()
}
