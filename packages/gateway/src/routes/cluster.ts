import { z } from 'zod'
import type { ClusterEvents } from '../cluster-events.ts'
import type { ClusterMonitor } from '../cluster-monitor.ts'
import { NodeTasks } from '../contract/recent-tasks.ts'
import { ClusterView, Figures } from '../contract/view.ts'
import { EVENT_HEADERS } from '../http/event-stream.ts'
import { route, type Route } from '../http/route.ts'
import { mayReadData } from '../http/scopes.ts'

/** Operations on the cluster as a whole. */
export function clusterRoutes(monitor: ClusterMonitor, events: ClusterEvents): readonly Route[] {
  return [
    route({
      method: 'GET',
      path: '/cluster',
      summary: 'Read the nodes, the jobs and the history of the last 10 minutes',
      result: ClusterView,
      handle: () => monitor.view,
    }),
    route({
      method: 'GET',
      path: '/figures',
      summary: 'Read the live figures of the nodes, the running jobs and the most urgent queues',
      result: Figures,
      handle: () => monitor.figures,
    }),
    route({
      method: 'GET',
      path: '/recent-tasks',
      summary: 'Read what each thread of the workers did in the last 2 seconds',
      result: z.array(NodeTasks),
      handle: () => monitor.recentTasks,
    }),
    route({
      method: 'GET',
      path: '/events',
      summary:
        'Follow the cluster as server-sent events: `view` after each change, `figures` once per second',
      result: z.union([ClusterView, Figures]),
      returns: 'text/event-stream',
      handle({ grant }) {
        const stream = events.open(mayReadData(grant), monitor.view, monitor.figures)
        return new Response(stream, { headers: EVENT_HEADERS })
      },
    }),
  ]
}
