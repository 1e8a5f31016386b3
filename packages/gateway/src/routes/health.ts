import { readBackupTime, type Cluster } from '@conclave/cluster'
import { orAborted, type Clock } from '@conclave/core'
import { readShardSummaries } from '@conclave/discovery'
import { listTopics } from '@conclave/recipes'
import type { ClusterMonitor } from '../cluster-monitor.ts'
import { withoutStepNames } from '../http/figure-views.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'
import { mayReadData } from '../http/scopes.ts'
import { clusterMetrics } from '../metrics/cluster-metrics.ts'
import { formatMetrics } from '../metrics/exposition.ts'
import { queueMetrics } from '../metrics/queue-metrics.ts'
import { serviceMetrics, shardMetrics } from '../metrics/service-metrics.ts'
import { topicMetrics } from '../metrics/topic-metrics.ts'
import { backupMetric, certificateMetric, type Certificates } from '../metrics/upkeep-metrics.ts'
import { Shared } from '../servers/shared.ts'

/** How long a scrape waits for the leader. Prometheus gives up after 10 seconds. */
const QUEUES_MS = 2_000

/** Operations for probes and for Prometheus. */
export function healthRoutes(
  cluster: Cluster,
  monitor: ClusterMonitor,
  { clock, certificates }: { readonly clock: Clock; readonly certificates: Certificates },
): readonly Route[] {
  const { zk } = cluster
  const queues = new Shared(clock, () => cluster.queues.list({ timeoutMs: QUEUES_MS }).catch(() => undefined))
  const backup = new Shared(clock, () =>
    readBackupTime(zk, monitor.view.cluster, AbortSignal.timeout(QUEUES_MS)).catch(() => undefined),
  )
  const shards = new Shared(clock, () =>
    readShardSummaries(zk, AbortSignal.timeout(QUEUES_MS)).catch(() => undefined),
  )
  const topics = new Shared(clock, () =>
    orAborted(listTopics(zk), AbortSignal.timeout(QUEUES_MS)).catch(() => undefined),
  )
  return [
    route({
      method: 'GET',
      path: '/health/live',
      summary: 'Whether the gateway runs',
      handle: () => undefined,
    }),
    route({
      method: 'GET',
      path: '/health/ready',
      summary: 'Whether the gateway is connected to the servers',
      handle() {
        if (zk.state !== 'connected') throw new HttpError(503, 'the gateway is not ready')
      },
    }),
    route({
      method: 'GET',
      path: '/metrics',
      summary: 'Read the figures in the format of Prometheus',
      returns: 'text/plain',
      async handle({ grant }) {
        const [stats, backupMs, sharded, listed] = await Promise.all([
          queues.get(),
          backup.get(),
          zk.state === 'connected' ? shards.get() : undefined,
          zk.state === 'connected' ? topics.get() : undefined,
          monitor.serviceProblems.refresh(),
        ])
        const metrics = [
          ...clusterMetrics(monitor.view, monitor.figures),
          ...serviceMetrics(monitor.serviceProblems.result),
          ...shardMetrics(sharded),
          ...topicMetrics(listed),
          ...queueMetrics(stats),
          backupMetric(backupMs, clock.wallMs()),
          certificateMetric(certificates),
        ]
        const text = formatMetrics(metrics)
        return new Response(mayReadData(grant) ? text : withoutStepNames(text), {
          headers: { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' },
        })
      },
    }),
  ]
}
