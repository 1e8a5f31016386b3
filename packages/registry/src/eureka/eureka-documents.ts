import { metadataWith, speaksOnlyTls, type CatalogInstance, type CatalogService } from '@conclave/discovery'
import { extrasOf } from './eureka-extras.ts'
import { stateOf, statusOf } from './eureka-status.ts'

// Eureka's documents as JSON. Fields that begin with `@` are attributes in XML, and `$` is an element's text. Java's
// parser can refuse unknown fields, so these documents have only Eureka's. One value that does not fit Java's type makes
// the whole registry unreadable for it.

export type Action = 'ADDED' | 'MODIFIED' | 'DELETED'

export type Application = Pick<CatalogService, 'name' | 'instances'>

const DATA_CENTER_CLASS = 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo'
const AMAZON_CLASS = 'com.netflix.appinfo.AmazonInfo'

const MAX_INT = 2 ** 31 - 1
/** Java's parsers limit the length of a name: to this in XML, and to 50,000 in JSON. */
const MAX_KEY_LENGTH = 1_000

/** The fields of the registry that precede its applications. */
export function summaryOf(applications: readonly Application[], version: number): object {
  return {
    versions__delta: String(version),
    apps__hashcode: hashOf(applications.flatMap(each => each.instances)),
  }
}

export function applicationDocument(
  { name, instances }: Application,
  actionOf?: (instance: CatalogInstance) => Action,
): object {
  return {
    name: name.toUpperCase(),
    instance: instances.map(each => instanceDocument(each, actionOf?.(each))),
  }
}

export function instanceDocument(instance: CatalogInstance, actionType: Action = 'ADDED'): object {
  const { serviceName, id, address, port, sslPort, meta, ttlMs, registeredAtMs } = instance
  const extras = extrasOf(instance)
  const { dataCenter = 'MyOwn', dataCenterMeta, renewalIntervalInSecs = 30 } = extras ?? {}
  const hasPlainPort = port !== null && (extras !== undefined || !speaksOnlyTls(instance))
  const timestamp = Math.min(Math.max(0, Math.trunc(registeredAtMs)), Number.MAX_SAFE_INTEGER)
  return {
    instanceId: id,
    app: serviceName.toUpperCase(),
    // Spring looks services up by their virtual address.
    ...(extras?.texts ?? { hostName: address, vipAddress: serviceName, secureVipAddress: serviceName }),
    ipAddr: address,
    status: statusOf(instance),
    overriddenStatus: stateOf(instance, instance.maintenance).override ?? 'UNKNOWN',
    port: { $: port ?? extras?.port ?? 0, '@enabled': String(hasPlainPort) },
    securePort: { $: sslPort ?? extras?.securePort ?? 0, '@enabled': String(sslPort !== null) },
    countryId: 1,
    dataCenterInfo:
      dataCenter === 'Amazon'
        ? { '@class': AMAZON_CLASS, name: dataCenter, metadata: readable(dataCenterMeta) }
        : // Java has an enum of three names.
          { '@class': DATA_CENTER_CLASS, name: dataCenter === 'Netflix' ? dataCenter : 'MyOwn' },
    leaseInfo: {
      renewalIntervalInSecs: Math.min(renewalIntervalInSecs, MAX_INT),
      durationInSecs: Math.ceil((ttlMs ?? 90_000) / 1_000),
      registrationTimestamp: timestamp,
      // Renewals do not reach the catalogue.
      lastRenewalTimestamp: timestamp,
      evictionTimestamp: 0,
      serviceUpTimestamp: timestamp,
    },
    metadata: readable(extras === undefined ? metadataWith(instance, meta) : meta),
    isCoordinatingDiscoveryServer: 'false',
    lastUpdatedTimestamp: String(timestamp),
    lastDirtyTimestamp: String(extras?.lastDirtyTimestamp ?? timestamp),
    actionType,
  }
}

/** Java takes `@class` for the type of the map. */
function readable(metadata: Readonly<Record<string, string>> = {}): object {
  return Object.fromEntries(
    Object.entries(metadata).filter(([key]) => key !== '@class' && key.length <= MAX_KEY_LENGTH),
  )
}

/** The virtual addresses of an instance, in lower case. */
export function virtualAddressesOf(
  instance: CatalogInstance,
  field: 'vipAddress' | 'secureVipAddress',
): string[] {
  const extras = extrasOf(instance)
  return (extras === undefined ? instance.serviceName : (extras.texts[field] ?? '')).toLowerCase().split(',')
}

/** The number of instances per status, in alphabetical order: `DOWN_1_UP_3_`. */
function hashOf(instances: readonly CatalogInstance[]): string {
  const counts = new Map<string, number>()
  for (const status of instances.map(statusOf)) counts.set(status, (counts.get(status) ?? 0) + 1)
  return [...counts.keys()]
    .sort()
    .map(status => `${status}_${counts.get(status)}_`)
    .join('')
}
