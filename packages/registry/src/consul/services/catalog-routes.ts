import type { CatalogInstance } from '@conclave/discovery'
import type { Answer } from '../../http/http-protocol.ts'
import { Refusal } from '../../http/refusal.ts'
import { json } from '../api/answers.ts'
import { callerOf } from '../api/caller.ts'
import { booleanOf } from '../api/parameters.ts'
import type { Call, Route } from '../api/route.ts'
import { EVERYTHING } from '../filter/compile-filter.ts'
import { CATALOG_ENTRY, CHECK, HEALTH_ENTRY, NODE, SERVICE } from '../filter/selectors.ts'
import type { CatalogReader } from './catalog-reader.ts'
import { allNodes, findNode, instancesOf, nodesOf, type NodeWithInstances } from './nodes.ts'
import {
  catalogServiceJson,
  checksJson,
  healthJson,
  nodeCheckJson,
  nodeJson,
  serviceJson,
  type CheckJson,
} from './shapes.ts'

const STATES = ['any', 'passing', 'warning', 'critical']

export function healthRoutes(reader: CatalogReader, datacenter: string): Route[] {
  return [
    {
      method: 'GET',
      path: 'health/service/*',
      selectors: HEALTH_ENTRY,
      nameIs: 'service name',
      parameters: ['passing', 'tag'],
      answer: call => {
        const mustPass = booleanOf(call.query, 'passing') ?? false
        const tags = call.query.getAll('tag')
        return reader.service(call, variantOf(mustPass ? 'passing' : 'health', tags), ({ instances }) =>
          withTags(instances, tags)
            .filter(({ health }) => !mustPass || health === 'passing')
            .map(instance => healthJson(instance, datacenter))
            .filter(call.filter),
        )
      },
    },
    {
      method: 'GET',
      path: 'health/checks/*',
      selectors: CHECK,
      nameIs: 'service name',
      answer: call =>
        reader.service(call, 'checks', ({ instances }) => instances.flatMap(checksJson).filter(call.filter)),
    },
    {
      method: 'GET',
      path: 'health/state/*',
      selectors: CHECK,
      answer: call => {
        const state = call.name
        if (!STATES.includes(state)) throw new Refusal(400, `The state must be one of ${STATES.join(', ')}`)
        return reader.all(call, `state ${state}`, all =>
          allChecks(instancesOf(all))
            .filter(({ Status }) => state === 'any' || Status === state)
            .filter(call.filter),
        )
      },
    },
    {
      method: 'GET',
      path: 'health/node/*',
      selectors: CHECK,
      nameIs: 'node name',
      answer: call =>
        aboutNode(reader, call, 'checks', node =>
          node === undefined
            ? []
            : [
                nodeCheckJson(node.name),
                ...node.instances.flatMap(checksJson).map(check => ({ ...check, Node: node.name })),
              ].filter(call.filter),
        ),
    },
  ]
}

export function catalogRoutes(reader: CatalogReader, datacenter: string): Route[] {
  return [
    {
      method: 'GET',
      path: 'catalog/service/*',
      selectors: CATALOG_ENTRY,
      nameIs: 'service name',
      parameters: ['tag'],
      answer: call => {
        const tags = call.query.getAll('tag')
        return reader.service(call, variantOf('catalog', tags), ({ instances }) =>
          withTags(instances, tags)
            .map(instance => catalogServiceJson(instance, datacenter))
            .filter(call.filter),
        )
      },
    },
    {
      method: 'GET',
      path: 'catalog/services',
      selectors: CATALOG_ENTRY,
      answer: call =>
        reader.all(call, 'services', ({ services }) =>
          Object.fromEntries(
            services.flatMap(({ name, instances }) => {
              const found =
                call.filter === EVERYTHING
                  ? instances
                  : instances.filter(each => call.filter(catalogServiceJson(each, datacenter)))
              return found.length === 0 ? [] : [[name, [...new Set(found.flatMap(({ tags }) => tags))]]]
            }),
          ),
        ),
    },
    {
      method: 'GET',
      path: 'catalog/nodes',
      selectors: NODE,
      answer: call => {
        const caller = callerOf(call.request)
        return reader.all(call, `nodes ${caller.address}`, all =>
          allNodes(all, caller)
            .map(node => nodeJson(node, datacenter))
            .filter(call.filter),
        )
      },
    },
    {
      method: 'GET',
      path: 'catalog/node/*',
      selectors: SERVICE,
      nameIs: 'node name',
      answer: call =>
        aboutNode(reader, call, 'node', node => {
          if (node === undefined) return null
          const services = node.instances
            .map(instance => [instance.id, serviceJson(instance)] as const)
            .filter(([, service]) => call.filter(service))
          return { Node: nodeJson(node, datacenter), Services: Object.fromEntries(services) }
        }),
    },
    { method: 'GET', path: 'catalog/datacenters', answer: () => json([datacenter]) },
  ]
}

function aboutNode(
  reader: CatalogReader,
  call: Call,
  shape: string,
  render: (node: NodeWithInstances | undefined) => unknown,
): Answer | Promise<Answer> {
  const caller = callerOf(call.request)
  return reader.all(call, JSON.stringify([shape, call.name, caller]), all =>
    render(findNode(all, call.name, caller)),
  )
}

function allChecks(instances: readonly CatalogInstance[]): CheckJson[] {
  return [...nodesOf(instances).map(({ name }) => nodeCheckJson(name)), ...instances.flatMap(checksJson)]
}

function variantOf(shape: string, tags: readonly string[]): string {
  return tags.length === 0 ? shape : shape + JSON.stringify(tags)
}

/** Tags ignore case, as in Consul. */
function withTags(instances: readonly CatalogInstance[], tags: readonly string[]): CatalogInstance[] {
  const wanted = tags.map(tag => tag.toLowerCase())
  return instances.filter(instance =>
    wanted.every(tag => instance.tags.some(own => own.toLowerCase() === tag)),
  )
}
