import type { Cluster, QueueStats } from '@conclave/cluster'
import type { Clock } from '@conclave/core'
import { z } from 'zod'
import type { ClusterMonitor } from '../cluster-monitor.ts'
import { QueueNames, UsableSlots } from '../contract/queues.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'
import { Shared } from '../servers/shared.ts'

/** How long a request waits for the leader. KEDA gives up after 3 seconds. */
const LEADER_MS = 2_000

/**
 * Serves the usable slots to autoscalers. A route fails if the figure is unknown, because a zero would stop
 * all workers.
 */
export function usableSlotRoutes(cluster: Cluster, monitor: ClusterMonitor, clock: Clock): readonly Route[] {
  const stats = new Shared(clock, () => cluster.queues.list({ timeoutMs: LEADER_MS }))
  return [
    route({
      method: 'GET',
      path: '/usable-slots',
      summary: 'Read how many slots the queues and the jobs could use now, for an autoscaler',
      request: { query: z.object({ queues: QueueNames }) },
      result: UsableSlots,
      async handle({ query }) {
        const names = query.queues?.split('/')
        // `queue` throws for a name that no queue can have.
        for (const name of names ?? []) cluster.queue(name)
        const all = new Map((await stats.get()).map(queue => [queue.name, queue]))
        const queues = new Map((names ?? [...all.keys()]).map(name => [name, slotsOf(all.get(name))]))
        const jobs = names === undefined ? known(monitor.figures.usableJobSlots) : undefined
        const total = [...queues.values()].reduce((sum, slots) => sum + slots, jobs ?? 0)
        return { total, jobs, queues: Object.fromEntries(queues) }
      },
    }),
  ]
}

/** An unknown queue counts as empty, because workers may be deployed before the first add. */
function slotsOf(queue: QueueStats | undefined): number {
  return queue === undefined ? 0 : known(queue.usableSlots)
}

function known(slots: number | undefined): number {
  if (slots !== undefined) return slots
  throw new HttpError(503, 'no leader has reported the usable slots; that needs a leader with 0.6.0 or later')
}
