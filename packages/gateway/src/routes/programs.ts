import type { Cluster } from '@conclave/cluster'
import { z } from 'zod'
import { FleetTarget } from '../contract/fleet.ts'
import { Program } from '../contract/programs.ts'
import { route, type Route } from '../http/route.ts'

const Name = z.object({ name: z.string().describe('The name of the program.') })

/** Operations that list, scale and restart programs. */
export function programRoutes(cluster: Cluster): readonly Route[] {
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
      summary: 'Set how many copies of a program all its agents together keep alive',
      request: { params: Name, body: FleetTarget },
      handle: ({ params, body }) => cluster.scale(body, params),
    }),
    route({
      method: 'DELETE',
      path: '/programs/{name}/target',
      summary: 'Let each agent of a program keep its own number of copies again',
      request: { params: Name },
      handle: ({ params }) => cluster.scale(null, params),
    }),
    route({
      method: 'POST',
      path: '/programs/{name}/restart',
      summary:
        'Replace the copies of a program one at a time, and answer at the end; a disconnect stops the restart',
      request: { params: Name },
      handle: ({ params, signal }) => cluster.restart({ name: params.name, signal }),
    }),
  ]
}
