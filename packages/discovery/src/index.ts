export * from './cache/service-cache.ts'
export type { CatalogInstance } from './catalog/catalog-instance.ts'
export type { CatalogService, CatalogSnapshot, InstanceChange } from './catalog/catalog-machine.ts'
export * from './catalog/service-catalog.ts'
export { withQuorum } from './catalog/with-quorum.ts'
export type {
  CatalogCheck,
  CheckDescription,
  CheckProbe,
  CheckStatus,
  CheckThresholds,
  DurableDescription,
  Maintenance,
} from './durable/durable-description.ts'
export * from './durable/durable-registry.ts'
export { NotLeaderError, RegistryFullError, ServiceUnavailableError } from './errors.ts'
export {
  factsFromConsul,
  factsIn,
  metadataForConsul,
  metadataWith,
  singlePortOf,
  speaksOnlyTls,
} from './facts.ts'
export * from './health/checks.ts'
export type { HealthCheck, HealthCheckPlatform, HealthResult } from './health/health-check.ts'
export type { HealthThresholds } from './health/health-machine.ts'
export { HealthMonitor, type Health, type HealthOptions } from './health/health-monitor.ts'
export type { ClosableServer, RegisterOptions } from './leave-on-close.ts'
export type { ErrorIdentity } from './problems/problem-record.ts'
export * from './problems/read-problems.ts'
export type { InstanceResponse } from './provider/service-fetch.ts'
export {
  ServiceProvider,
  type PickOptions,
  type ServiceProviderOptions,
} from './provider/service-provider.ts'
export type { ServiceRequestInit } from './provider/service-request.ts'
export {
  consistentHash,
  randomly,
  roundRobin,
  sameZoneFirst,
  sticky,
  weighted,
  type PickContext,
  type ProviderStrategy,
  type StrategyFunction,
} from './provider/strategies.ts'
export { reachableAddress } from './reachable-address.ts'
export { Registration, untilFollowed } from './registration.ts'
export type { ServiceDescription } from './service-description.ts'
export {
  decodeInstance,
  encodeInstance,
  type ServiceInstance,
  type ServiceStatus,
} from './service-instance.ts'
export { registryWithoutProviders, ServiceRegistry, type ServiceRegistryOptions } from './service-registry.ts'
export type * from './service/service.ts'
export { ServiceTable } from './service/service-table.ts'
export { readShardSummaries, type ShardShare, type ShardSummary } from './shards/read-shards.ts'
export type * from './shards/shards.ts'
export { instanceFormatOf, isSpringPayload, type InstanceFormat } from './spring-record.ts'
export { reportFallenTokens } from './problems/fallen-tokens.ts'
