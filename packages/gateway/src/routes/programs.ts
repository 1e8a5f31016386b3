import { setProgramStopped, type Cluster } from '@conclave/cluster'
import { MAX_TIMER_MS } from '@conclave/core'
import { z } from 'zod'
import type { ClusterMonitor } from '../cluster-monitor.ts'
import { FleetTarget } from '../contract/fleet.ts'
import { BakeResult, Program, TrafficTrend, UNNAMED } from '../contract/programs.ts'
import { milliseconds } from '../contract/quantities.ts'
import { refuseBody } from '../http/request.ts'
import { route, type Route } from '../http/route.ts'

const Name = z.object({ name: z.string().describe('The name of the program.') })

const RestartQuery = z.object({
  bakeMs: milliseconds(0, MAX_TIMER_MS)
    .optional()
    .describe(
      'Commit only after this time, and fail if clearly more requests or tasks fail. The answer then has a body.',
    ),
  allowLongPolls: z
    .stringbool()
    .optional()
    .describe('For a release that adds a long poll: a request does not fail by waiting.'),
})

/** Operations that list, scale, restart, stop and start programs. */
export function programRoutes(cluster: Cluster, monitor: ClusterMonitor): readonly Route[] {
  const setStopped = async (name: string, isStopped: boolean): Promise<void> =>
    setProgramStopped(cluster.zk, (await cluster.status()).cluster, name, isStopped)
  return [
    route({
      method: 'GET',
      path: '/programs',
      summary: 'List the programs of all agents, with their health',
      result: z.array(Program),
      handle: async () => (await cluster.status()).programs ?? [],
    }),
    route({
      method: 'PUT',
      path: '/programs/{name}/target',
      summary: 'Set the total number of replicas of a program',
      request: { params: Name, body: FleetTarget },
      handle: ({ params, body }) => cluster.scale(body, params),
    }),
    route({
      method: 'DELETE',
      path: '/programs/{name}/target',
      summary: 'Let each agent of a program keep its own number of replicas again',
      request: { params: Name },
      handle: ({ params }) => cluster.scale(null, params),
    }),
    route({
      method: 'POST',
      path: '/programs/{name}/restart',
      summary:
        'Replace the replicas of a program one at a time, and answer at the end; a disconnect stops the restart',
      request: { params: Name, query: RestartQuery },
      result: BakeResult,
      mayBeEmpty: true,
      async handle({ params: { name }, query: { bakeMs, allowLongPolls }, chunks, signal }) {
        await refuseBody(chunks, /\bbake(Ms)?\b/, 'put bakeMs into the query')
        const result: BakeResult = { message: '', warnings: [] }
        await cluster.restart({
          name,
          signal,
          allowLongPolls,
          ...(bakeMs !== undefined && {
            bakeMs,
            onBake: ({ message }) => (result.message = message),
            onWarning: warning => result.warnings.push(warning),
          }),
        })
        return bakeMs === undefined ? undefined : result
      },
    }),
    route({
      method: 'GET',
      path: '/programs/{name}/traffic',
      summary: `Read the requests and restarts of a program during the last 15 minutes; ${UNNAMED} is the unnamed program`,
      request: { params: Name },
      result: TrafficTrend,
      handle: ({ params: { name } }) => monitor.trafficOf(name === UNNAMED ? null : name),
    }),
    route({
      method: 'POST',
      path: '/programs/{name}/stop',
      summary: 'Stop all replicas of a program gracefully, and keep its target; answers at once',
      request: { params: Name },
      handle: ({ params }) => setStopped(params.name, true),
    }),
    route({
      method: 'POST',
      path: '/programs/{name}/start',
      summary: 'Run a stopped program again; answers at once',
      request: { params: Name },
      handle: ({ params }) => setStopped(params.name, false),
    }),
  ]
}
