// What a filter can name in each kind of item. A misspelled selector must get 400 even while the list is empty.

/** The type of a value. A list has the type of its items, and the key `*` makes an object a map. */
export type Shape = 'string' | 'number' | 'boolean' | [Shape] | Selectors

export interface Selectors {
  readonly [name: string]: Shape
}

const STRINGS: Selectors = { '*': 'string' }

function strings(...names: string[]): Selectors {
  return Object.fromEntries(names.map(name => [name, 'string']))
}

const NODE_FIELDS: Selectors = { ...strings('ID', 'Node', 'Address', 'Datacenter'), TaggedAddresses: STRINGS }

const SERVICE_FIELDS: Selectors = {
  ...strings('ID', 'Address'),
  Port: 'number',
  Tags: ['string'],
  Meta: STRINGS,
  TaggedAddresses: { '*': { Address: 'string', Port: 'number' } },
  Weights: { Passing: 'number', Warning: 'number' },
  EnableTagOverride: 'boolean',
  // Clients leave out the proxies of the service mesh with these, which are always empty here.
  Kind: 'string',
  Connect: { Native: 'boolean' },
  Proxy: strings('DestinationServiceName', 'DestinationServiceID'),
}

export const NODE: Selectors = { ...NODE_FIELDS, Meta: STRINGS }

export const SERVICE: Selectors = { Service: 'string', ...SERVICE_FIELDS }

export const CHECK: Selectors = {
  ...strings('Node', 'CheckID', 'Name', 'Status', 'Notes', 'Output', 'ServiceID', 'ServiceName', 'Type'),
  ServiceTags: ['string'],
}

export const HEALTH_ENTRY: Selectors = { Node: NODE, Service: SERVICE, Checks: [CHECK] }

export const CATALOG_ENTRY: Selectors = {
  ...NODE_FIELDS,
  NodeMeta: STRINGS,
  ServiceName: 'string',
  ...Object.fromEntries(Object.entries(SERVICE_FIELDS).map(([name, shape]) => [`Service${name}`, shape])),
}
