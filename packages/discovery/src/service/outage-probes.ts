// Without a server, a dead machine stays listed. A request on an open connection cannot notice that, and neither can one that
// its caller cancels. So during an outage, each instance in use gets a TCP probe.

import type { ZooKeeper } from '@conclave/client'
import { UNREACHABLE_CODES } from '../fetch-failure.ts'
import { connectTo } from '../problems/probe-callee.ts'
import type { RequestContext } from '../provider/service-fetch.ts'
import { endpointOf } from '../provider/service-request.ts'
import type { ServiceInstance } from '../service-instance.ts'

const PROBE_INTERVAL_MS = 2_000

export function withOutageProbes(zk: ZooKeeper, context: RequestContext): RequestContext {
  const probed = new Set<string>()
  const probe = (instance: ServiceInstance): void => {
    if (zk.state === 'connected' || zk.state === 'closed' || probed.has(instance.id)) return
    probed.add(instance.id)
    zk.platform.clock.setTimer(PROBE_INTERVAL_MS, () => probed.delete(instance.id), { unref: true })
    void connectTo(zk, endpointOf(instance), new AbortController().signal).then(error => {
      if (error !== undefined && UNREACHABLE_CODES.has(error.code)) context.reportUnreachable(instance)
    })
  }
  return {
    ...context,
    watchUnreachable(instance) {
      const isUnreachable = context.watchUnreachable(instance)
      probe(instance)
      return () => {
        probe(instance)
        return isUnreachable()
      }
    },
  }
}
