import type { Cluster, QueueStats } from '@conclave/cluster'
import type { Clock } from '@conclave/core'
import { z } from 'zod'
import type { ClusterMonitor } from '../cluster-monitor.ts'
import { QueueNames, UsableSlots } from '../contract/queues.ts'
import type { Figures } from '../contract/view.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'
import { Shared } from '../servers/shared.ts'

/** How long a request waits for the leader. KEDA gives up after 3 seconds. */
const LEADER_MS = 2_000

const METRICS = [
  {
    path: '/usable-slots',
    summary: 'Read how many slots the queues and the jobs could use now',
    ofQueue: ({ usableSlots }: QueueStats) => usableSlots,
    ofJobs: ({ usableJobSlots }: Figures) => usableJobSlots,
  },
  {
    path: '/demand',
    summary: 'Read how many slots an autoscaler should provide for the queues and the jobs',
    ofQueue: ({ demand }: QueueStats) => demand,
    ofJobs: ({ jobDemand }: Figures) => jobDemand,
  },
]

/**
 * Serves the usable slots and the demand to autoscalers. A route fails if the figure is unknown, because a zero would stop
 * all workers.
 */
export function usableSlotRoutes(cluster: Cluster, monitor: ClusterMonitor, clock: Clock): readonly Route[] {
  const stats = new Shared(clock, () => cluster.queues.list({ timeoutMs: LEADER_MS }))
  return METRICS.map(({ path, summary, ofQueue, ofJobs }) =>
    route({
      method: 'GET',
      path,
      summary,
      request: { query: z.object({ queues: QueueNames }) },
      result: UsableSlots,
      async handle({ query }) {
        const names = query.queues?.split('/')
        // `queue` throws for a name that no queue can have.
        for (const name of names ?? []) cluster.queue(name)
        const all = new Map((await stats.get()).map(queue => [queue.name, queue]))
        // An unknown queue counts as empty, because workers may be deployed before the first add.
        const slotsOf = (name: string): number => (all.has(name) ? known(ofQueue(all.get(name)!)) : 0)
        const queues = new Map((names ?? [...all.keys()]).map(name => [name, slotsOf(name)]))
        const unknown = [...queues.keys()].filter(name => !all.has(name))
        const jobs = names === undefined ? known(ofJobs(monitor.figures)) : undefined
        const total = [...queues.values()].reduce((sum, slots) => sum + slots, jobs ?? 0)
        // Parsing with the schema would drop a queue named `__proto__`.
        return Response.json({
          total,
          jobs,
          queues: Object.fromEntries(queues),
          ...(unknown.length > 0 && { unknown }),
        })
      },
    }),
  )
}

function known(slots: number | undefined): number {
  if (slots !== undefined) return slots
  throw new HttpError(503, 'no leader has reported the usable slots')
}
