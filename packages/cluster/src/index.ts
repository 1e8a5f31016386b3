export {
  describeRelease,
  USAGE_EXIT_CODE,
  type AgentEvents,
  type AgentNode,
  type ApplyOrder,
  type Conventions,
  type CopyInfo,
  type HealerDecision,
  type HealerOptions,
  type NodeCommand,
  type NodeExit,
  type NodeProgram,
  type OutputTap,
  type ProgramHealth,
  type Recipe,
  type RecipeSource,
  type ReleaseInfo,
  type RolloutInfo,
  type StablePortOptions,
} from '@conclave/supervisor'
export * from './fleet/agent/agent.ts'
export {
  type AgentOptions,
  type AgentSettings,
  checkAgentOptions,
  type CommandAgentOptions,
} from './fleet/agent/agent-options.ts'
export type { ClusterRestartOptions } from './fleet/control/restart-fleet.ts'
export type { AgentRestartOptions } from './fleet/control/restart-request.ts'
export type { BakeInfo, RunningRelease } from './fleet/control/releases.ts'
export type { BakeProgress } from './fleet/control/restart-bake.ts'
export type { ProgramTraffic } from './fleet/control/traffic.ts'
export { agentChannel, tellAgent } from './fleet/agent/agent-channel.ts'
export type { BackupOptions } from './operations/backup/back-up.ts'
export { leaveDefaultStore, storelessDemandsOf, type StorelessDemand } from './connect/default-store.ts'
export { checkBackup, checkHubBackup } from './operations/backup/check-backup.ts'
export { readBackupTime, recordBackup } from './operations/backup/last-backup.ts'
export { BACKUP_PART_BYTES, type BackupInfo } from './operations/backup/backup-records.ts'
export { previewRestore, type RestorePreview } from './operations/backup/preview-restore.ts'
export type { RestoredTrees } from './operations/backup/trees/restore-trees.ts'
export type { TreeDifference } from './operations/backup/trees/tree-plan.ts'
export type { RestoreInfo, RestoreOptions } from './operations/backup/restore.ts'
export * from './calls/call-errors.ts'
export * from './base/tasks/overloaded-error.ts'
export type { CallOptions } from './calls/call-options.ts'
export {
  defineQueue,
  type DefinedContext,
  type DefinedQueue,
  type DefinedTask,
  type QueueDefinition,
  type QueueMessages,
} from './queues/client/queue-definition.ts'
export type { ClusterClient } from './connect/cluster-connection.ts'
export type { Cluster, SubmitOptions } from './connect/cluster.ts'
export { connectCluster, type ConnectClusterOptions } from './node/connect-cluster.ts'
export type { SingleCopies } from './storage/values/single-copies.ts'
export { cancelDowngrade } from './connect/downgrade.ts'
export { DeposedError } from './base/znodes/deposed-error.ts'
export { protectCluster } from './base/znodes/protect-cluster.ts'
export { checkClusterAccess, clusterNames, hasMembers, removeCluster } from './base/znodes/clusters.ts'
export type { FleetTarget } from './fleet/records/fleet-records.ts'
export { JobStateError, type Job } from './jobs/job.ts'
export {
  JobCancelledError,
  JobFailedError,
  TasksFailedError,
  type ResultOptions,
  type TaskFailure,
  type TaskOutcome,
  type TaskResult,
} from './base/tasks/job-outcomes.ts'
export type { MapInputs, MapOptions, MappedJob } from './base/tasks/mapped-job.ts'
export { CorruptJobError, type JobEnd, type JobRecord, type JobState } from './jobs/job-record.ts'
export type { Distribution, JobOptions } from './jobs/job-options.ts'
export type { RateLimit, TaskBackoff } from './base/tasks/task-options.ts'
export { JobInputError } from './base/tasks/job-input.ts'
export { JobNotFoundError } from './jobs/result-reader.ts'
export { CorruptSegmentError, MAX_VALUE_BYTES } from './base/znodes/segment.ts'
export { defineResource, type Resource, type ResourceDefinition } from './base/tasks/resource.ts'
export { summaryOf, type TaskError } from './base/tasks/task-error.ts'
export { HUB_ACCESS_PATH, HUB_NODE_ID, isClusterSecret, isHubNode } from './base/znodes/layout.ts'
export { LinkError } from './base/link/link.ts'
export type { ClusterNode, RoleChange } from './node/worker/cluster-node.ts'
export { joinCluster, serveCluster } from './node/join-cluster.ts'
export type { ClusterOptions } from './connect/options.ts'
export { warnOfUnused } from './connect/unused-options.ts'
export type { JoinOptions } from './node/worker/options.ts'
export type { EventsOptions } from './jobs/job-events.ts'
export type { TaskEvent, TaskPlace } from './base/tasks/task-event.ts'
export type { HostProcess } from './base/members/member-process.ts'
export type { CandidateData } from './base/members/candidate-data.ts'
export type { LeaderInfo } from './base/members/observe-leader.ts'
export type { PartitionContext, PartitionOptions } from './partitions/node-partitions.ts'
export type {
  JobProgress,
  NodeReport,
  NodeRole,
  RecentTask,
  ServedQueue,
} from './base/members/node-report.ts'
export { ClusterObserver, type ClusterObserverEvents } from './operations/observe/cluster-observer.ts'
export { SkippingClock } from './queues/leader/records/skipping-clock.ts'
export * from './queues/model/errors.ts'
export type * from './queues/model/history.ts'
export type * from './queues/model/insights.ts'
export type { TaskFilter, TaskQuery } from './queues/model/task-filter.ts'
export type { QueueChanges, QueueSettings } from './queues/model/queue-settings.ts'
export * from './queues/model/views.ts'
export { PartlyAddedError } from './queues/client/add-many.ts'
export type * from './queues/client/queue.ts'
export type { QueuedTask, SendOptions } from './queues/client/queued-task.ts'
export type { BulkOptions, SpreadOptions } from './queues/client/bulk-actions.ts'
export type { NewInput, RetryTaskOptions, TaskChanges } from './queues/client/task-changes.ts'
export type { QueueChoice, Queues } from './queues/client/queues.ts'
export type { QueueDiagnostics } from './base/tasks/queue-diagnostics.ts'
export type { ExpiryOptions, QueuedTaskOptions } from './base/tasks/queue-options.ts'
export { CorruptScheduleError, type CronParser, type StoredSchedule } from './schedules/schedule-record.ts'
export type { ScheduleKeys } from './schedules/queue-target.ts'
export * from './schedules/schedules.ts'
export { auditDirectChange } from './base/audit/direct-changes.ts'
export { holdStoreOf } from './storage/store/store-hold.ts'
export {
  findDamage,
  findSingleCopies,
  repairCluster,
  setProgramStopped,
} from './hub/application/operator-tools.ts'
export { hasScope } from './hub/protocol/scopes.ts'
export type { HubService, HubServiceOptions } from './hub/service/hub-service.ts'
export type { HubNodeFacts } from './hub/service/node-checks.ts'
export type { HubHealth, HubProblem, HubsHealth } from './base/members/hub-health.ts'
export type { HubVisitor } from './hub/service/seats.ts'
export { sessionsOfNode } from './base/members/candidates.ts'
export type { Damage } from './base/znodes/damage.ts'
export type { WorkerAbsence } from './base/members/unreachable-workers.ts'
export type { AgentInfo, ClusterStatus, JobInfo, WorkerInfo } from './operations/observe/status.ts'
export {
  isTaskNamed,
  taskModuleName,
  type AnyTaskModule,
  type HandlerContext,
  type TaskContext,
  type TaskFunction,
  type TaskInput,
  type TaskName,
  type TaskOutput,
} from './base/tasks/task.ts'
export { fullNameOf, handlerNameOf } from './base/tasks/task-names.ts'
export { UnrecoverableError } from './base/tasks/unrecoverable-error.ts'
export {
  DuplicateStepError,
  EventTimeoutError,
  JournalLimitError,
  JournalMismatchError,
  StepTimeoutError,
} from './base/tasks/step-errors.ts'
export type {
  RestartOptions,
  SpawnOptions,
  StepContext,
  StepFunctions,
  StepOptions,
  WaitForOptions,
} from './base/tasks/step-functions.ts'
export { batched, type BatchOptions } from './node/handlers/batched.ts'
export type { Batch } from './node/handlers/batch-run.ts'
export { defineMiddleware, type TaskMiddleware } from './base/tasks/middleware.ts'
export type {
  AttemptEvent,
  CloseWorkerOptions,
  Handler,
  Handlers,
  QueueWorker,
  QueueWorkerEvents,
  WorkOptions,
} from './base/tasks/queue-worker.ts'
export { RetryLaterError, type RetryLaterOptions } from './base/tasks/retry-later.ts'
export type { Received } from './base/tasks/received.ts'
export { toPlainData } from './base/tasks/rich-values.ts'
export { ValueEncodingError, type ValueEncoding } from './base/tasks/value-encoding.ts'
export { TaskAbortedError, TaskTimeoutError } from './base/tasks/task-abort.ts'
export { TaskDeadlockError } from './base/tasks/task-wait.ts'
export { inspectTaskModule } from './run/inspect-module.ts'
export type { LoadedCode } from './run/task-code.ts'
export { jobPhaseOf, type JobPhase } from './operations/observe/job-phase.ts'
export { findProblemGroups, findProblems } from './operations/problems/find-problems.ts'
export type { ProblemFacts, ServerFacts } from './operations/problems/facts.ts'
export type { Problem, ProblemGroup, ProblemKind } from './operations/problems/problem.ts'
export { sentence } from './operations/problems/words.ts'
export { askHubHealth, type HubAnswer } from './hub/application/ask-hub-health.ts'
export {
  ReplicaDirectory,
  withNamedProblem,
  withNumberedReplicas,
  withReplicaNames,
  type NamedReplica,
} from './operations/observe/replica-directory.ts'
export { readReplicas } from './operations/observe/read-replicas.ts'
export { findMixedCode, type MixedCode } from './operations/observe/mixed-code.ts'
export { storeHealthOf, type StoreHealth, type StoreProblem } from './operations/observe/store-health.ts'
export { TaskModuleError } from './run/task-module-error.ts'
export { ValueLostError } from './storage/values/value-client.ts'
export { ValueStorageError } from './storage/values/value-files.ts'
export { openPlainStore } from './storage/store/plain-store.ts'
export type { ByteRange, ChunkedObject, ObjectStore, OpenS3 } from './storage/store/object-store.ts'
export type { StoreChangeOptions, StoreControl } from './connect/store-control.ts'
export type { StoreInfo } from './connect/store-info.ts'
export type { StoreKeeping } from './storage/store/store-keeping.ts'
export type { ValueStore } from './storage/values/value-store.ts'
export type { WorkerPayload } from './base/members/worker-payload.ts'
export type { ScaleOptions } from './fleet/control/fleet-control.ts'
export type { ProgramInfo } from './fleet/control/programs.ts'
export { replicaConditionOf } from './fleet/control/replica-condition.ts'
export { checkProgramName } from './fleet/records/program-records.ts'
export { readStoppedPrograms } from './fleet/control/stop-program.ts'
