import { codeOf, ListenError, type Endpoint, type Listener, type Logger } from '@conclave/core'

/**
 * Opens the port at which other processes reach this node. The processes of `node:cluster` all have the same options, but
 * cannot share this port. So all but the first take a free port.
 */
export async function openLinkPort(
  listen: (endpoint: Endpoint) => Promise<Listener>,
  endpoint: Endpoint,
  logger: Logger,
): Promise<Listener> {
  try {
    return await listen(endpoint)
  } catch (error) {
    const isTaken = error instanceof ListenError && codeOf(error.cause) === 'EADDRINUSE'
    if (!isTaken || !(await import('node:cluster')).default.isWorker) throw error
    const listener = await listen({ ...endpoint, port: 0 })
    logger.log(
      'warn',
      'each process of node:cluster needs its own port, so this node has taken a free port',
      {
        wanted: endpoint.port,
        port: listener.endpoint.port,
      },
    )
    return listener
  }
}
