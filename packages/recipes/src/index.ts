export * from './barrier.ts'
export type { CachedZnode } from './caches/cached-tree.ts'
export * from './caches/node-cache.ts'
export * from './caches/tree-cache.ts'
export { awaitBriefly, awaitCleanUp } from './clean-up.ts'
export { followConfigChanges } from './config/config-changes.ts'
export * from './config/config-errors.ts'
export { HISTORY_ROOT, renumberedVersion } from './config/config-history.ts'
export type { ConfigVersion } from './config/config-version.ts'
export * from './config/config-watch.ts'
export * from './config/config.ts'
export * from './config/list-configs.ts'
export {
  describeIssue,
  type SchemaIssue,
  type SchemaResult,
  type StandardSchemaV1,
} from './config/standard-schema.ts'
export * from './counter.ts'
export * from './double-barrier.ts'
export * from './ensure-container.ts'
export * from './errors.ts'
export * from './fenced-folder.ts'
export { fencingTokenOf, hasRaisedTokens, hasZnodesFrom, raiseFencingTokens } from './fencing-tokens.ts'
export * from './group-membership.ts'
export * from './guaranteed-delete.ts'
export type { LeadOptions } from './lead.ts'
export * from './leader-election.ts'
export type { Lease } from './lease.ts'
export { lend } from './lend.ts'
export * from './lock-all.ts'
export * from './lock-graph.ts'
export * from './lock.ts'
export { successorAmong } from './election-rule.ts'
export { isInOffice, type Candidate, type Leader } from './observe-election.ts'
export * from './partitioner/partitioner.ts'
export * from './persistent-node.ts'
export type { EndReason } from './queue/contender-machine.ts'
export type { QueuedRight } from './queue/queued-right.ts'
export { ReadWriteLock, type WriteLease } from './read-write-lock.ts'
export {
  planNext,
  type SchedulePlan,
  type SchedulePolicy,
  type ScheduleRecord,
  type ScheduleTimes,
} from './schedule/plan.ts'
export * from './schedule/schedule.ts'
export * from './semaphore.ts'
export * from './shared-value.ts'
export { isTtlLock } from './ttl-locks/lock-znodes.ts'
export { ageOfBlock, blockTtlLocks, ttlLocksBlockedSince } from './ttl-locks/restore-block.ts'
export { placeStandIn } from './ttl-locks/stand-in.ts'
export * from './ttl-locks/ttl-locks.ts'
export { unblockTtlLocks } from './ttl-locks/unblock-locks.ts'
export type { VersionedData } from './versioned-znode.ts'
export { limited, limitsOf, orGivenUp, type WaitOptions } from './wait.ts'
