// Earlier releases listed these names in `conclave` itself.

import * as recipes from '@conclave/recipes'

/** @deprecated Import it from `conclave/recipes`. */
export type CachedZnode = recipes.CachedZnode
/** @deprecated Import it from `conclave/recipes`. */
export type CacheEvents = recipes.CacheEvents
/** @deprecated Import it from `conclave/recipes`. */
export type Candidate = recipes.Candidate
/** @deprecated Import it from `conclave/recipes`. */
export const CONFIG_ROOT: typeof recipes.CONFIG_ROOT = recipes.CONFIG_ROOT
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigList = recipes.ConfigList
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigOptions<T, Input = T> = recipes.ConfigOptions<T, Input>
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigVersion<T = unknown> = recipes.ConfigVersion<T>
/** @deprecated Import it from `conclave/recipes`. */
export const ConfigWatch: typeof recipes.ConfigWatch = recipes.ConfigWatch
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigWatch<T> = recipes.ConfigWatch<T>
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigWatchEvents<T> = recipes.ConfigWatchEvents<T>
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigWatchOptions = recipes.ConfigWatchOptions
/** @deprecated Import it from `conclave/recipes`. */
export type ConfigWriteOptions = recipes.ConfigWriteOptions
/** @deprecated Import it from `conclave/recipes`. */
export type CounterOptions = recipes.CounterOptions
/** @deprecated Import it from `conclave/recipes`. */
export const DoubleBarrier: typeof recipes.DoubleBarrier = recipes.DoubleBarrier
/** @deprecated Import it from `conclave/recipes`. */
export type DoubleBarrier = recipes.DoubleBarrier
/** @deprecated Import it from `conclave/recipes`. */
export type EndReason = recipes.EndReason
/** @deprecated Import it from `conclave/recipes`. */
export const FencedFolder: typeof recipes.FencedFolder = recipes.FencedFolder
/** @deprecated Import it from `conclave/recipes`. */
export type FencedFolder = recipes.FencedFolder
/** @deprecated Import it from `conclave/recipes`. */
export type FencedFolderOptions = recipes.FencedFolderOptions
/** @deprecated Import it from `conclave/recipes`. */
export type GroupMember = recipes.GroupMember
/** @deprecated Import it from `conclave/recipes`. */
export type GroupMembershipEvents = recipes.GroupMembershipEvents
/** @deprecated Import it from `conclave/recipes`. */
export type GroupMembershipOptions = recipes.GroupMembershipOptions
/** @deprecated Import it from `conclave/recipes`. */
export const InvalidConfigError: typeof recipes.InvalidConfigError = recipes.InvalidConfigError
/** @deprecated Import it from `conclave/recipes`. */
export type InvalidConfigError = recipes.InvalidConfigError
/** @deprecated Import it from `conclave/recipes`. */
export type LeaderElectionOptions = recipes.LeaderElectionOptions
/** @deprecated Import it from `conclave/recipes`. */
export type LeaseGroup = recipes.LeaseGroup
/** @deprecated Import it from `conclave/recipes`. */
export const listConfigs: typeof recipes.listConfigs = recipes.listConfigs
/** @deprecated Import it from `conclave/recipes`. */
export type ListedConfig = recipes.ListedConfig
/** @deprecated Import it from `conclave/recipes`. */
export const lockAll: typeof recipes.lockAll = recipes.lockAll
/** @deprecated Import it from `conclave/recipes`. */
export type LockContender = recipes.LockContender
/** @deprecated Import it from `conclave/recipes`. */
export const lockGraph: typeof recipes.lockGraph = recipes.lockGraph
/** @deprecated Import it from `conclave/recipes`. */
export type LockGraph = recipes.LockGraph
/** @deprecated Import it from `conclave/recipes`. */
export type LockGraphOptions = recipes.LockGraphOptions
/** @deprecated Import it from `conclave/recipes`. */
export type LockState = recipes.LockState
/** @deprecated Import it from `conclave/recipes`. */
export type LockWait = recipes.LockWait
/** @deprecated Import it from `conclave/recipes`. */
export type OwnedPartition = recipes.OwnedPartition
/** @deprecated Import it from `conclave/recipes`. */
export type PartitionerEvents = recipes.PartitionerEvents
/** @deprecated Import it from `conclave/recipes`. */
export type PartitionerOptions = recipes.PartitionerOptions
/** @deprecated Import it from `conclave/recipes`. */
export const PersistentNode: typeof recipes.PersistentNode = recipes.PersistentNode
/** @deprecated Import it from `conclave/recipes`. */
export type PersistentNode = recipes.PersistentNode
/** @deprecated Import it from `conclave/recipes`. */
export type PersistentNodeEvents = recipes.PersistentNodeEvents
/** @deprecated Import it from `conclave/recipes`. */
export type PersistentNodeOptions = recipes.PersistentNodeOptions
/** @deprecated Import it from `conclave/recipes`. */
export type QueuedRight<L extends recipes.Lease = recipes.Lease> = recipes.QueuedRight<L>
/** @deprecated Import it from `conclave/recipes`. */
export const readSchedule: typeof recipes.readSchedule = recipes.readSchedule
/** @deprecated Import it from `conclave/recipes`. */
export type ScheduledRun = recipes.ScheduledRun
/** @deprecated Import it from `conclave/recipes`. */
export type ScheduleEvents = recipes.ScheduleEvents
/** @deprecated Import it from `conclave/recipes`. */
export type ScheduleOptions = recipes.ScheduleOptions
/** @deprecated Import it from `conclave/recipes`. */
export type SchedulePolicy = recipes.SchedulePolicy
/** @deprecated Import it from `conclave/recipes`. */
export type ScheduleRecord = recipes.ScheduleRecord
/** @deprecated Import it from `conclave/recipes`. */
export type ScheduleTimes = recipes.ScheduleTimes
/** @deprecated Import it from `conclave/recipes`. */
export type SchemaIssue = recipes.SchemaIssue
/** @deprecated Import it from `conclave/recipes`. */
export type SchemaResult<Output> = recipes.SchemaResult<Output>
/** @deprecated Import it from `conclave/recipes`. */
export type SemaphoreOptions = recipes.SemaphoreOptions
/** @deprecated Import it from `conclave/recipes`. */
export const SharedValue: typeof recipes.SharedValue = recipes.SharedValue
/** @deprecated Import it from `conclave/recipes`. */
export type SharedValue = recipes.SharedValue
/** @deprecated Import it from `conclave/recipes`. */
export const StaleConfigError: typeof recipes.StaleConfigError = recipes.StaleConfigError
/** @deprecated Import it from `conclave/recipes`. */
export type StaleConfigError = recipes.StaleConfigError
/** @deprecated Import it from `conclave/recipes`. */
export type StandardSchemaV1<Input = unknown, Output = Input> = recipes.StandardSchemaV1<Input, Output>
/** @deprecated Import it from `conclave/recipes`. */
export type TreeCacheOptions = recipes.TreeCacheOptions
/** @deprecated Import it from `conclave/recipes`. */
export type VersionedData = recipes.VersionedData
/** @deprecated Import it from `conclave/recipes`. */
export type WaitOptions = recipes.WaitOptions
/** @deprecated Import it from `conclave/recipes`. */
export type WriteLease = recipes.WriteLease
