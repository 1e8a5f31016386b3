import { codeOf, ListenError } from '@conclave/core'
import type { HubOptions } from '@conclave/hub'

/** The distance between two hubs on one machine. It also clears the ports of peers. */
const PORTS_APART = 100

/** Says which of a hub's two ports is taken, and which flag moves it. Returns any other error as it is. */
export function explainTakenPort(error: Error, { port, dashboard }: HubOptions): Error {
  if (!(error instanceof ListenError) || codeOf(error.cause) !== 'EADDRINUSE') return error
  const taken = error.cause as { readonly address: string; readonly port?: number }
  if (taken.port === undefined || (taken.port !== port && taken.port !== dashboard?.port)) return error
  const advice =
    taken.port === dashboard?.port
      ? 'the dashboard needs it, so choose another with --dashboard-port'
      : `each hub also takes the next port for its dashboard, so keep the --port of two hubs ${PORTS_APART} apart`
  const reason = new Error(`the port is in use; ${advice}`, { cause: error.cause })
  return new ListenError({ host: taken.address, port: taken.port }, reason)
}
