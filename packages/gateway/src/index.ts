export type { ConfigChange, Configs, ConfigVersion } from './contract/config.ts'
export type {
  DiscoveryClientView,
  DiscoveryView,
  DistributionView,
  ElectionView,
  EnsembleView,
  HerdOptions,
  HerdView,
  LeaderEnd,
  WayView,
  EnsembleWriteView,
} from './contract/lessons.ts'
export type { Fleet } from './contract/fleet.ts'
export type { EventDetails, JobDetails, JobFailures } from './contract/jobs.ts'
export type { ErrorDetails } from './contract/task-error.ts'
export type { NodeTasks, RecentTask } from './contract/recent-tasks.ts'
export type { Election } from './contract/elections.ts'
export type { Lock, LockContender, Locks } from './contract/locks.ts'
export type { Access } from './contract/access.ts'
export type { BakeResult, TrafficTrend } from './contract/programs.ts'
export type { QueueTrend } from './contract/queue-trend.ts'
export type { Partition } from './contract/partitions.ts'
export type {
  AddedTask,
  QueuedTaskDetails,
  QueuedTaskPage,
  QueuedTaskResult,
  StepDetails,
} from './contract/queued-tasks.ts'
export type { BulkAction, BulkResult, ChangedFields, TaskRetry } from './contract/task-control.ts'
export type { QueueDetails, SweptDeadLetters } from './contract/queues.ts'
export type { AttemptDetails, HistoryDetails } from './contract/task-history.ts'
export type {
  FailureGroupDetails,
  KeyBacklogDetails,
  QueueEventDetails,
  TaskCount,
  TaskFilterQuery,
  QueueFailureDetails,
} from './contract/task-search.ts'
export type { Schedule } from './contract/schedules.ts'
export type { Server, Servers, ServerSession, ServerSessions } from './contract/servers.ts'
export type { Trouble, TroubleKind } from './contract/troubles.ts'
export type { Instance, Service, Services } from './contract/services.ts'
export type { ServiceShards } from './contract/shards.ts'
export type {
  ClusterView,
  Failover,
  FailoverStep,
  Figures,
  JobView,
  Node,
  NodeState,
  Term,
  TimelineEvent,
} from './contract/view.ts'
export type { ChildNames, Children, FoundZnodes, Imported, Znode, ZnodeHistory } from './contract/znodes.ts'
/** The schemas of what the HTTP API returns. */
export * as contract from './contract/index.ts'
export { Gateway, startGateway, type GatewayOptions } from './gateway.ts'
export type { TlsFiles } from '@conclave/core'
export type { Tokens } from './http/access.ts'
export { taskDetailsOf, withPlainResults } from './queues/task-details.ts'
export { taskResultOf } from './routes/queued-tasks.ts'
export { failuresOf } from './routes/job-failures.ts'
export type { DiscoveryControls, EnsembleControls, Lesson, Lessons } from './routes/lessons.ts'
export type { NodeControls } from './routes/nodes.ts'
export { HttpError, type Problem } from './http/problem.ts'
export type { Moment, PastTree, PastZnode, TreeHistory } from './znodes/tree-history.ts'
export type { ReadZnode } from './znodes/tree-reader.ts'
