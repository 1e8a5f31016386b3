import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { ConclaveError } from '@conclave/core'
import { amended } from '../errors.ts'
import type { ServiceRequest } from '../provider/service-request.ts'

/**
 * Tells a replica's own `fetchLeader` or `fetchOwner` call why it has waited in vain. The call does not fail earlier, because a
 * replacement may start and take over meanwhile.
 */
export function explainShutdown(
  zk: ZooKeeper,
  request: ServiceRequest,
  error: unknown,
  duty: 'campaigns' | 'owns shards',
): unknown {
  if (!(error instanceof ConclaveError) || request.isAbortReason(error)) return error
  if (!shutdownOf(zk).hasBegun('leave') || request.deliveries > 0) return error
  const message = `${error.message}; this process no longer ${duty} during its shutdown, so only another replica could answer`
  return amended(error, { message })
}
