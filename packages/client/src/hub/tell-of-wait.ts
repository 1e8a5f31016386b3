import { formatEndpoint, warnAloud, type Timer } from '@conclave/core'
import type { ResolvedOptions } from '../options.ts'
import { hubOf } from './hub-dialer.ts'

/** The delay before the warning. A hub that starts beside its applications is there by then. */
const PATIENCE_MS = 2_000

/** Warns once that the first connection waits for its hub, because the address may be wrong. Returns the function that ends this. */
export function tellOfWait(options: ResolvedOptions, lastFailure: () => Error | undefined): () => void {
  const { platform, logger, establishTimeoutMs, waitForRestart } = options
  const hub = hubOf(options)
  if (hub === undefined || !waitForRestart) return () => {}
  const limit =
    establishTimeoutMs === Infinity
      ? 'until it answers'
      : `for up to ${establishTimeoutMs / 1_000} s, in case it restarts`
  const look = (): void => {
    const failure = lastFailure()
    if (failure === undefined) timer = platform.clock.setTimer(PATIENCE_MS, look)
    else
      warnAloud(
        logger,
        `the hub at ${formatEndpoint(hub.endpoint)} cannot be reached (${failure.message}); waiting ${limit}`,
      )
  }
  let timer: Timer = platform.clock.setTimer(PATIENCE_MS, look)
  return () => timer.cancel()
}
