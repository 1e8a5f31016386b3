import type { OpenStablePort } from './proxy/stable-port.ts'

/**
 * Loads the proxy only when a port opens, so that other processes never pay for it. With `onBlocked`, a port that cannot
 * listen yet reports the reason there, and keeps trying. @internal
 */
export function portOpener(onBlocked?: (problem: string) => void): OpenStablePort {
  return async (options, logger, onEvent) => {
    const { openStablePort } = await import('./proxy/open-stable-port.ts')
    return openStablePort(options, logger, onEvent, onBlocked)
  }
}
