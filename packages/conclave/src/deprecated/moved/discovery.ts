// Earlier releases listed these names in `conclave` itself.

import * as discovery from '@conclave/discovery'

/** @deprecated Import it from `conclave/discovery`. */
export type CatalogCheck = discovery.CatalogCheck
/** @deprecated Import it from `conclave/discovery`. */
export type CatalogInstance = discovery.CatalogInstance
/** @deprecated Import it from `conclave/discovery`. */
export type CatalogService = discovery.CatalogService
/** @deprecated Import it from `conclave/discovery`. */
export type CatalogSnapshot = discovery.CatalogSnapshot
/** @deprecated Import it from `conclave/discovery`. */
export type CheckDescription = discovery.CheckDescription
/** @deprecated Import it from `conclave/discovery`. */
export type CheckProbe = discovery.CheckProbe
/** @deprecated Import it from `conclave/discovery`. */
export type CheckStatus = discovery.CheckStatus
/** @deprecated Import it from `conclave/discovery`. */
export const commandCheck: typeof discovery.commandCheck = discovery.commandCheck
/** @deprecated Import it from `conclave/discovery`. */
export const consistentHash: typeof discovery.consistentHash = discovery.consistentHash
/** @deprecated Import it from `conclave/discovery`. */
export const decodeInstance: typeof discovery.decodeInstance = discovery.decodeInstance
/** @deprecated Import it from `conclave/discovery`. */
export type DurableDescription = discovery.DurableDescription
/** @deprecated Import it from `conclave/discovery`. */
export const DurableRegistry: typeof discovery.DurableRegistry = discovery.DurableRegistry
/** @deprecated Import it from `conclave/discovery`. */
export type DurableRegistry = discovery.DurableRegistry
/** @deprecated Import it from `conclave/discovery`. */
export type DurableRegistryOptions = discovery.DurableRegistryOptions
/** @deprecated Import it from `conclave/discovery`. */
export const encodeInstance: typeof discovery.encodeInstance = discovery.encodeInstance
/** @deprecated Import it from `conclave/discovery`. */
export const eventLoopCheck: typeof discovery.eventLoopCheck = discovery.eventLoopCheck
/** @deprecated Import it from `conclave/discovery`. */
export type Health = discovery.Health
/** @deprecated Import it from `conclave/discovery`. */
export type HealthCheck = discovery.HealthCheck
/** @deprecated Import it from `conclave/discovery`. */
export type HealthCheckPlatform = discovery.HealthCheckPlatform
/** @deprecated Import it from `conclave/discovery`. */
export type HealthOptions = discovery.HealthOptions
/** @deprecated Import it from `conclave/discovery`. */
export type HealthResult = discovery.HealthResult
/** @deprecated Import it from `conclave/discovery`. */
export type HealthThresholds = discovery.HealthThresholds
/** @deprecated Import it from `conclave/discovery`. */
export type IndexWaitOptions = discovery.IndexWaitOptions
/** @deprecated Import it from `conclave/discovery`. */
export type InstanceChange = discovery.InstanceChange
/** @deprecated Import it from `conclave/discovery`. */
export type Maintenance = discovery.Maintenance
/** @deprecated Import it from `conclave/discovery`. */
export type PickContext = discovery.PickContext
/** @deprecated Import it from `conclave/discovery`. */
export type PickOptions = discovery.PickOptions
/** @deprecated Import it from `conclave/discovery`. */
export type ProviderStrategy = discovery.ProviderStrategy
/** @deprecated Import it from `conclave/discovery`. */
export const randomly: typeof discovery.randomly = discovery.randomly
/** @deprecated Import it from `conclave/discovery`. */
export const RegistryFullError: typeof discovery.RegistryFullError = discovery.RegistryFullError
/** @deprecated Import it from `conclave/discovery`. */
export type RegistryFullError = discovery.RegistryFullError
/** @deprecated Import it from `conclave/discovery`. */
export const roundRobin: typeof discovery.roundRobin = discovery.roundRobin
/** @deprecated Import it from `conclave/discovery`. */
export const sameZoneFirst: typeof discovery.sameZoneFirst = discovery.sameZoneFirst
/** @deprecated Import it from `conclave/discovery`. */
export const ServiceCache: typeof discovery.ServiceCache = discovery.ServiceCache
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceCache = discovery.ServiceCache
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceCacheEvents = discovery.ServiceCacheEvents
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceCacheOptions = discovery.ServiceCacheOptions
/** @deprecated Import it from `conclave/discovery`. */
export const ServiceCatalog: typeof discovery.ServiceCatalog = discovery.ServiceCatalog
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceCatalog = discovery.ServiceCatalog
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceProviderOptions = discovery.ServiceProviderOptions
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceRequestInit = discovery.ServiceRequestInit
/** @deprecated Import it from `conclave/discovery`. */
export type ServiceStatus = discovery.ServiceStatus
/** @deprecated Import it from `conclave/discovery`. */
export const sticky: typeof discovery.sticky = discovery.sticky
/** @deprecated Import it from `conclave/discovery`. */
export type StrategyFunction = discovery.StrategyFunction
/** @deprecated Import it from `conclave/discovery`. */
export const timeToLive: typeof discovery.timeToLive = discovery.timeToLive
/** @deprecated Import it from `conclave/discovery`. */
export type TimeToLive = discovery.TimeToLive
/** @deprecated Import it from `conclave/discovery`. */
export const weighted: typeof discovery.weighted = discovery.weighted
