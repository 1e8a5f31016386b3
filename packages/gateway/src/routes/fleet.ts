import { replicaConditionOf, type Cluster } from '@conclave/cluster'
import { z } from 'zod'
import { DeathDeclaration } from '../contract/absence.ts'
import { Fleet, FleetTarget } from '../contract/fleet.ts'
import { route, type Route } from '../http/route.ts'

const Name = z.object({ name: z.string().min(1).describe('A node ID, replica ID or host name.') })

/** Operations that scale the cluster, drain nodes, and give up absent workers. */
export function fleetRoutes(cluster: Cluster): readonly Route[] {
  return [
    route({
      method: 'GET',
      path: '/fleet',
      summary: 'Read the agents, the wanted number of nodes, and the drained nodes and hosts',
      result: Fleet,
      async handle() {
        const { target, drained, agents } = await cluster.status()
        return {
          target,
          drained,
          agents: agents.map(agent => ({
            ...agent,
            copies: agent.copies?.map(copy => ({ ...copy, condition: replicaConditionOf(copy) })),
          })),
        }
      },
    }),
    route({
      method: 'PUT',
      path: '/fleet/target',
      summary: 'Set how many nodes the agents without a name keep alive',
      request: { body: FleetTarget },
      handle: ({ body }) => cluster.scale(body),
    }),
    route({
      method: 'DELETE',
      path: '/fleet/target',
      summary: 'Let each agent keep its own number of nodes again',
      handle: () => cluster.scale(null),
    }),
    route({
      method: 'PUT',
      path: '/fleet/drained/{name}',
      summary: 'Give a node or a host no more work, and answer when its tasks have ended',
      request: { params: Name },
      handle: ({ params, signal }) => cluster.drain(params.name, { signal }),
    }),
    route({
      method: 'DELETE',
      path: '/fleet/drained/{name}',
      summary: 'Let a drained node or host work again',
      request: { params: Name },
      handle: ({ params }) => cluster.undrain(params.name),
    }),
    route({
      method: 'POST',
      path: '/nodes/{id}/declare-dead',
      summary: 'Declare that the process of an absent worker has ended, so that its tasks move at once',
      request: {
        params: z.object({ id: z.string().describe('The id of the worker.') }),
        body: DeathDeclaration,
      },
      handle: ({ params }) => cluster.declareDead(params.id),
    }),
  ]
}
