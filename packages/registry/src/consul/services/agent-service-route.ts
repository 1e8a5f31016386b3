import { createHash } from 'node:crypto'
import type { CatalogInstance, ServiceCatalog } from '@conclave/discovery'
import { Refusal } from '../../http/refusal.ts'
import { hashed, json } from '../api/answers.ts'
import { readOptionsOf } from '../api/parameters.ts'
import type { Route } from '../api/route.ts'
import type { CatalogReader } from './catalog-reader.ts'
import { theOne } from './registration-routes.ts'
import { agentServiceJson } from './shapes.ts'

/** `agent/service/ID`, the only read that blocks on a hash of its answer instead of an index. */
export function agentServiceRoute(catalog: ServiceCatalog, reader: CatalogReader): Route {
  return {
    method: 'GET',
    path: 'agent/service/*',
    nameIs: 'service ID',
    parameters: ['hash'],
    answer: async ({ request, query, name }) => {
      // Some old clients write with GET. They would take a 404 for success.
      if (/^(register$|deregister\/|maintenance\/)/.test(name))
        throw new Refusal(405, 'method GET not allowed')
      const known = instanceWithId(catalog, name)
      const hash = query.get('hash')
      if (hash === hashOf(known)) {
        await request.hold(readOptionsOf(query).waitMs, wake =>
          catalog.on('instance', ({ before, after }) => {
            if (before?.path === known.path && (after === undefined || hashOf(after) !== hash)) wake()
          }),
        )
      }
      const instance = instanceWithId(catalog, name)
      const ContentHash = hashOf(instance)
      return reader.marked(hashed(json({ ...agentServiceJson(instance), ContentHash }), ContentHash))
    },
  }
}

/** Refuses an unknown id with 404. */
export function instanceWithId(catalog: ServiceCatalog, id: string): CatalogInstance {
  const instance = theOne(catalog.withId(id), id)
  if (instance === undefined) throw new Refusal(404, `unknown service ID: ${id}`)
  return instance
}

function hashOf(instance: CatalogInstance): string {
  return createHash('sha256')
    .update(JSON.stringify(agentServiceJson(instance)))
    .digest('hex')
    .slice(0, 16)
}
