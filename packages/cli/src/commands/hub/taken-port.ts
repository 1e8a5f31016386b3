import { DEFAULT_HUB_PORT } from '@conclave/client'
import { codeOf, ListenError } from '@conclave/core'
import type { HubOptions } from '@conclave/hub'

/** Says which of a hub's two ports is taken, and which flag moves it. Returns any other error as it is. */
export function explainTakenPort(error: Error, options: HubOptions): Error {
  if (!(error instanceof ListenError) || codeOf(error.cause) !== 'EADDRINUSE') return error
  const { address: host, port } = error.cause as { readonly address: string; readonly port?: number }
  if (port === undefined || (port !== options.port && port !== options.dashboard?.port)) return error
  const isAirPlay = process.platform === 'darwin' && port === DEFAULT_HUB_PORT
  const owner = isAirPlay ? ", on a Mac usually by the system's AirPlay Receiver" : ''
  // A distance of 100 also clears the ports of peers.
  const advice =
    port === options.dashboard?.port
      ? 'the dashboard needs it, so choose another with --dashboard-port'
      : 'choose another with --port, and keep two hubs 100 apart, because each also takes the next port'
  const reason = new Error(`the port is in use${owner}; ${advice}`, { cause: error.cause })
  return new ListenError({ host, port }, reason)
}
