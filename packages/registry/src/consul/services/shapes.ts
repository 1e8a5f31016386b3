import { metadataForConsul, singlePortOf, type CatalogCheck, type CatalogInstance } from '@conclave/discovery'
import { AGENT_CHECK } from '../api/agent-name.ts'
import { consulExtrasOf } from './consul-extras.ts'
import { nodeAt, nodeIdOf, type Node } from './nodes.ts'

export const MAINTENANCE_PREFIX = '_service_maintenance:'

/** The indexes of what never changes. */
const CONSTANT = { CreateIndex: 1, ModifyIndex: 1 } as const

export interface CheckJson {
  readonly CheckID: string
  readonly Status: string
  readonly [field: string]: unknown
}

export function nodeJson(node: Node, datacenter: string): object {
  return { ...nodeFields(node, datacenter), Meta: {}, ...CONSTANT }
}

function nodeFields({ name, address }: Node, datacenter: string): object {
  return {
    ID: nodeIdOf(name),
    Node: name,
    Address: address,
    Datacenter: datacenter,
    TaggedAddresses: { lan: address, wan: address },
  }
}

/** An instance as the endpoints below `agent` show it. */
export function agentServiceJson(instance: CatalogInstance) {
  const extras = consulExtrasOf(instance)
  // An instance of this API reads as it was registered. Nomad would otherwise register it again and again.
  const weight = extras !== undefined && extras.warningWeight === undefined ? 1 : instance.weight
  return {
    ID: instance.id,
    Service: instance.serviceName,
    Tags: instance.tags,
    Address: instance.address,
    TaggedAddresses: extras?.taggedAddresses,
    Meta: extras === undefined ? metadataForConsul(instance, instance.meta) : instance.meta,
    Port: singlePortOf(instance),
    // Clients read the weights as integers.
    Weights: { Passing: Math.ceil(weight), Warning: extras?.warningWeight ?? 1 },
    EnableTagOverride: extras?.enableTagOverride ?? false,
  }
}

export function serviceJson(instance: CatalogInstance): object {
  return { ...agentServiceJson(instance), ...indexesOf(instance) }
}

/** An item of `catalog/service`. */
export function catalogServiceJson(instance: CatalogInstance, datacenter: string): object {
  const service = agentServiceJson(instance)
  return {
    ...nodeFields(nodeAt(instance.address), datacenter),
    NodeMeta: {},
    ServiceKind: '',
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceTags: service.Tags,
    ServiceAddress: service.Address,
    ServiceTaggedAddresses: service.TaggedAddresses,
    ServiceWeights: service.Weights,
    ServiceMeta: service.Meta,
    ServicePort: service.Port,
    ServiceEnableTagOverride: service.EnableTagOverride,
    ...indexesOf(instance),
  }
}

/** An item of `health/service`. */
export function healthJson(instance: CatalogInstance, datacenter: string): object {
  return {
    Node: nodeJson(nodeAt(instance.address), datacenter),
    Service: serviceJson(instance),
    Checks: [nodeCheckJson(instance.address), ...checksJson(instance)],
  }
}

/** Clients expect this check on every node, and some take a list without a check for a failure. */
export function nodeCheckJson(node: string): CheckJson {
  return {
    Node: node,
    CheckID: AGENT_CHECK,
    Name: 'Serf Health Status',
    Status: 'passing',
    Notes: '',
    Output: '',
    ServiceID: '',
    ServiceName: '',
    ServiceTags: [],
    Type: '',
    Definition: {},
    ...CONSTANT,
  }
}

/** The checks of an instance. Maintenance is a critical check. */
export function checksJson(instance: CatalogInstance): CheckJson[] {
  const checks = instance.checks.map(check => checkJson(instance, check, typeOf(check)))
  if (instance.maintenance === undefined) return checks
  const id = MAINTENANCE_PREFIX + instance.id
  const notes = instance.maintenance.reason
  const check = { id, name: 'Service Maintenance Mode', status: 'critical', notes, output: '' } as const
  return [checkJson(instance, check, 'maintenance'), ...checks]
}

function typeOf({ probe }: CatalogCheck): string {
  if (probe.kind === 'tcp' && probe.grpcService !== undefined) return 'grpc'
  return probe.kind === 'reported' ? '' : probe.kind
}

function checkJson(
  instance: CatalogInstance,
  check: Pick<CatalogCheck, 'id' | 'name' | 'status' | 'notes' | 'output'>,
  type: string,
): CheckJson {
  return {
    Node: instance.address,
    CheckID: check.id,
    Name: check.name,
    Status: check.status,
    Notes: check.notes,
    Output: check.output,
    ServiceID: instance.id,
    ServiceName: instance.serviceName,
    ServiceTags: instance.tags,
    Type: type,
    // The headers of an HTTP check can contain secrets.
    Definition: {},
    ...indexesOf(instance),
  }
}

function indexesOf(instance: CatalogInstance): object {
  return { CreateIndex: instance.createIndex, ModifyIndex: instance.modifyIndex }
}
