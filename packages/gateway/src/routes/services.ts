import type { ZooKeeper } from '@conclave/client'
import { readShardSummaries, ServiceRegistry } from '@conclave/discovery'
import { z } from 'zod'
import { InstancePath, NewStatus, RegistryQuery, Services, ServicesQuery } from '../contract/services.ts'
import { ServiceShards } from '../contract/shards.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'

/** Limits the reads per service. */
const MAX_INSTANCES = 100

/** Operations on the service registry. */
export function serviceRoutes(zk: ZooKeeper): readonly Route[] {
  return [
    route({
      method: 'GET',
      path: '/services',
      summary: 'List the services by name with their healthy instances, page by page',
      request: { query: ServicesQuery },
      result: Services,
      async handle({ query: { path, after = '', limit } }) {
        const registry = new ServiceRegistry(zk, path)
        const names = await registry.serviceNames()
        const page = names
          .filter(name => name > after)
          .toSorted()
          .slice(0, limit)
        return {
          total: names.length,
          services: await Promise.all(page.map(name => readService(registry, name))),
        }
      },
    }),
    route({
      method: 'GET',
      path: '/shards',
      summary: 'List up to 100 services with shards, and how many shards each replica owns',
      result: z.object({ services: z.array(ServiceShards) }),
      handle: async () => ({ services: await readShardSummaries(zk) }),
    }),
    route({
      method: 'PUT',
      path: '/services/{service}/instances/{id}/status',
      summary: 'Take an instance out of service, or put it back',
      request: { params: InstancePath, query: RegistryQuery, body: NewStatus },
      async handle({ params: { service, id }, query: { path }, body: { status } }) {
        const registry = new ServiceRegistry(zk, path)
        const isFound = await registry.setMaintenance(service, id, status === 'outOfService')
        if (!isFound) throw new HttpError(404, `the service '${service}' has no instance '${id}'`)
      },
    }),
  ]
}

async function readService(registry: ServiceRegistry, name: string): Promise<object> {
  const ids = (await registry.instanceIds(name)).toSorted()
  const instances = await registry.list(name, ids.slice(0, MAX_INSTANCES))
  return { name, instanceCount: ids.length, instances }
}
