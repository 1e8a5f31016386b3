import type { Cluster } from '@conclave/cluster'
import type { Gateway, GatewayOptions } from '@conclave/gateway'

/**
 * Serves the dashboard and the HTTP API of a cluster. Resolves when the gateway listens. Throws `UsageError` and
 * `ListenError`.
 *
 * @example
 * const gateway = await startGateway(cluster, { port: 7400 })
 * console.log(gateway.url)
 */
export async function startGateway(cluster: Cluster, options?: GatewayOptions): Promise<Gateway> {
  // Most processes of a cluster never need this code.
  return (await import('@conclave/gateway')).startGateway(cluster, options)
}
