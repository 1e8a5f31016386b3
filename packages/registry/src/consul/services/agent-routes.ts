import { formatEndpoint } from '@conclave/core'
import type { CatalogInstance } from '@conclave/discovery'
import type { ProtocolContext } from '../../protocol-context.ts'
import type { Answer } from '../../http/http-protocol.ts'
import { Refusal } from '../../http/refusal.ts'
import type { HttpRequest } from '../../http/request.ts'
import { AGENT_NAME } from '../api/agent-name.ts'
import { json } from '../api/answers.ts'
import { callerOf } from '../api/caller.ts'
import { NS_PER_MS } from '../api/fields.ts'
import type { Call, Route } from '../api/route.ts'
import { CHECK, SERVICE } from '../filter/selectors.ts'
import { MIN_TTL_MS } from '../keys/session-settings.ts'
import { agentServiceRoute, instanceWithId } from './agent-service-route.ts'
import type { CatalogReader } from './catalog-reader.ts'
import { registeredBy } from './consul-extras.ts'
import { instancesOf, nodeIdOf } from './nodes.ts'
import { agentServiceJson, checksJson } from './shapes.ts'

/** Clients choose their features by this version. Nomad places no service on a host with an older one. */
const API_VERSION = '1.8.0'
const MEMBER_IS_ALIVE = 1

/** From the best to the worst, with the status of an answer. */
const HEALTH = { passing: 200, warning: 429, critical: 503, maintenance: 503 } as const
type Health = keyof typeof HEALTH

/** The reads below `agent`. */
export function agentRoutes({ catalog, datacenter }: ProtocolContext, reader: CatalogReader): Route[] {
  const get = (path: string, answer: (call: Call) => Answer, more: Partial<Route> = {}): Route => ({
    method: 'GET',
    path: `agent/${path}`,
    answer: call => reader.marked(answer(call)),
    ...more,
  })
  const own = ({ request }: Call): CatalogInstance[] =>
    registeredBy(callerOf(request), instancesOf(catalog.current))
  return [
    get('self', ({ request }) => {
      const agent = { NodeName: AGENT_NAME, NodeID: nodeIdOf(AGENT_NAME), Server: true, Version: API_VERSION }
      return json({
        Config: { Datacenter: datacenter, ...agent, Revision: '', SessionTTLMin: MIN_TTL_MS * NS_PER_MS },
        Member: memberJson(request, datacenter),
        Meta: {},
      })
    }),
    get('members', ({ request }) => json([memberJson(request, datacenter)]), { parameters: ['segment'] }),
    get(
      'services',
      call => {
        const services = own(call).map(agentServiceJson).filter(call.filter)
        return json(Object.fromEntries(services.map(service => [service.ID, service])))
      },
      { selectors: SERVICE },
    ),
    get(
      'checks',
      call => {
        const checks = own(call).flatMap(checksJson).filter(call.filter)
        return json(Object.fromEntries(checks.map(check => [check.CheckID, check])))
      },
      { selectors: CHECK },
    ),
    agentServiceRoute(catalog, reader),
    get(
      'health/service/id/*',
      ({ name, query }) => {
        const instance = instanceWithId(catalog, name)
        return healthAnswer(query, [instance], healthJson(instance))
      },
      { nameIs: 'service ID', parameters: ['format'] },
    ),
    get(
      'health/service/name/*',
      ({ name, query }) => {
        const { instances } = catalog.service(name)
        if (instances.length > 0) return healthAnswer(query, instances, instances.map(healthJson))
        if (query.get('format') === 'text') throw new Refusal(404, `unknown service name: ${name}`)
        return json([], 404)
      },
      { nameIs: 'service name', parameters: ['format'] },
    ),
  ]
}

/** The leader is the server of ZooKeeper that this process uses. As in Consul, it is empty without a quorum. */
export function statusRoutes({ zk, catalog }: ProtocolContext): Route[] {
  const leader = (): string =>
    catalog.isStale || zk.endpoint === undefined ? '' : formatEndpoint(zk.endpoint)
  return [
    { method: 'GET', path: 'status/leader', answer: () => json(leader()) },
    {
      method: 'GET',
      path: 'status/peers',
      answer: async () => json((await zk.servers()).map(formatEndpoint)),
    },
  ]
}

/** Vault and Spring Cloud take the agent's address for that of their own host. */
function memberJson(request: HttpRequest, datacenter: string): object {
  return {
    Name: AGENT_NAME,
    Addr: callerOf(request).address,
    Port: Number(/:(\d{1,5})$/.exec(request.headers.host ?? '')?.[1] ?? 0),
    Tags: {
      role: 'consul',
      dc: datacenter,
      id: nodeIdOf(AGENT_NAME),
      // Nomad reads the version only if a revision follows it.
      build: `${API_VERSION}:${AGENT_NAME}`,
      vsn: '2',
      segment: '',
    },
    Status: MEMBER_IS_ALIVE,
  }
}

function healthOf(instance: CatalogInstance): Health {
  return instance.maintenance === undefined ? instance.health : 'maintenance'
}

function healthJson(instance: CatalogInstance): object {
  return {
    AggregatedStatus: healthOf(instance),
    Service: agentServiceJson(instance),
    Checks: checksJson(instance),
  }
}

function healthAnswer(query: URLSearchParams, instances: readonly CatalogInstance[], value: unknown): Answer {
  const found = new Set(instances.map(healthOf))
  const worst = (Object.keys(HEALTH) as Health[]).findLast(health => found.has(health))!
  if (query.get('format') !== 'text') return json(value, HEALTH[worst])
  return { status: HEALTH[worst], headers: { 'Content-Type': 'text/plain' }, body: worst }
}
