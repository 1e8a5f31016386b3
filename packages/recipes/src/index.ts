export * from './barrier.ts'
export type { CachedZnode } from './caches/cached-tree.ts'
export * from './caches/node-cache.ts'
export * from './caches/tree-cache.ts'
export { awaitBriefly, awaitCleanUp } from './clean-up.ts'
export { followConfigChanges } from './config/config-changes.ts'
export * from './config/config-errors.ts'
export { HISTORY_ROOT, renumberedVersion } from './config/config-history.ts'
export {
  readRejections,
  RejectionRecord,
  withRejections,
  type ConfigRejections,
} from './config/config-rejections.ts'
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
export * from './elections/application-election.ts'
export * from './elections/find-elections.ts'
export * from './elections/read-election.ts'
export * from './ensure-container.ts'
export * from './errors.ts'
export * from './fenced-folder.ts'
export { fencingTokenOf, hasRaisedTokens, hasZnodesFrom, raiseFencingTokens } from './fencing-tokens.ts'
export { follow } from './follow.ts'
export * from './group-membership.ts'
export * from './guaranteed-delete.ts'
export { ifReadable } from './if-readable.ts'
export type { LeadOptions } from './lead.ts'
export { LeaderElection, type LeaderElectionOptions, type Leadership } from './leader-election.ts'
export type { Lease } from './lease.ts'
export { lend } from './lend.ts'
export * from './lock-all.ts'
export * from './lock-graph.ts'
export * from './lock.ts'
export { isSameHost, successorAmong, wasNamed } from './election-rule.ts'
export { isInOffice, type Candidate, type Leader } from './observe-election.ts'
export { decodeAssignment, type Assignment } from './partitioner/assign.ts'
export {
  PartitionMember,
  uniqueMemberName,
  type OwnedPartition,
  type Writer,
} from './partitioner/partition-member.ts'
export * from './partitioner/partitioner.ts'
export * from './persistent-node.ts'
export type { EndReason } from './queue/contender-machine.ts'
export type { QueuedRight } from './queue/queued-right.ts'
export { ReadWriteLock, type WriteLease } from './read-write-lock.ts'
export * from './recipe-path.ts'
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
export { listTopics, readTopicLag, type TopicInfo, type TopicLag } from './topics/read-topics.ts'
export * from './topics/subscription.ts'
export { surveyTopics, type TopicActivity } from './topics/topic-activity.ts'
export { isBatchFolder, isTopic, TOPICS_ROOT } from './topics/topic-format.ts'
export { removeTopic } from './topics/topic-lifecycle.ts'
export * from './topics/topic.ts'
export { isTtlLock } from './ttl-locks/lock-znodes.ts'
export { ageOfBlock, blockTtlLocks, ttlLocksBlockedSince } from './ttl-locks/restore-block.ts'
export { placeStandIn } from './ttl-locks/stand-in.ts'
export * from './ttl-locks/ttl-locks.ts'
export { unblockTtlLocks } from './ttl-locks/unblock-locks.ts'
export { TickClaims } from './schedule/tick-claims.ts'
export { untilAnswered } from './until-answered.ts'
export type { VersionedData } from './versioned-znode.ts'
export { onFallenTokens } from './token-history.ts'
export {
  limited,
  limitedByListener,
  limitedCall,
  limitsOf,
  orGivenUp,
  withSignal,
  type WaitOptions,
} from './wait.ts'
