// Earlier releases listed these names in `conclave` itself.

import * as cluster from '@conclave/cluster'
import type * as own from '@conclave/host/connect/cron'

/** @deprecated Import it from `conclave/cluster`. */
export type ActionInfo = cluster.ActionInfo
/** @deprecated Import it from `conclave/cluster`. */
export const agentChannel: typeof cluster.agentChannel = cluster.agentChannel
/** @deprecated Import it from `conclave/cluster`. */
export type AgentChannel = cluster.AgentChannel
/** @deprecated Import it from `conclave/cluster`. */
export type AgentEvents = cluster.AgentEvents
/** @deprecated Import it from `conclave/cluster`. */
export type AgentInfo = cluster.AgentInfo
/** @deprecated Import it from `conclave/cluster`. */
export type AttemptEvent = cluster.AttemptEvent
/** @deprecated Import it from `conclave/cluster`. */
export type AttemptInfo = cluster.AttemptInfo
/** @deprecated Import it from `conclave/cluster`. */
export type AttemptLine = cluster.AttemptLine
/** @deprecated Import it from `conclave/cluster`. */
export type BackupInfo = cluster.BackupInfo
/** @deprecated Import it from `conclave/cluster`. */
export type BackupOptions = cluster.BackupOptions
/** @deprecated Import it from `conclave/cluster`. */
export type BulkOptions = cluster.BulkOptions
/** @deprecated Import it from `conclave/cluster`. */
export const checkBackup: typeof cluster.checkBackup = cluster.checkBackup
/** @deprecated Import it from `conclave/cluster`. */
export type CloseWorkerOptions = cluster.CloseWorkerOptions
/** @deprecated Import it from `conclave/cluster`. */
export const clusterNames: typeof cluster.clusterNames = cluster.clusterNames
/** @deprecated Import it from `conclave/cluster`. */
export const ClusterObserver: typeof cluster.ClusterObserver = cluster.ClusterObserver
/** @deprecated Import it from `conclave/cluster`. */
export type ClusterObserver = cluster.ClusterObserver
/** @deprecated Import it from `conclave/cluster`. */
export type ClusterObserverEvents = cluster.ClusterObserverEvents
/** @deprecated Import it from `conclave/cluster`. */
export const CorruptJobError: typeof cluster.CorruptJobError = cluster.CorruptJobError
/** @deprecated Import it from `conclave/cluster`. */
export type CorruptJobError = cluster.CorruptJobError
/** @deprecated Import it from `conclave/cluster`. */
export const CorruptQueueError: typeof cluster.CorruptQueueError = cluster.CorruptQueueError
/** @deprecated Import it from `conclave/cluster`. */
export type CorruptQueueError = cluster.CorruptQueueError
/** @deprecated Import it from `conclave/cluster`. */
export const CorruptScheduleError: typeof cluster.CorruptScheduleError = cluster.CorruptScheduleError
/** @deprecated Import it from `conclave/cluster`. */
export type CorruptScheduleError = cluster.CorruptScheduleError
/** @deprecated Import it from `conclave/cluster`. */
export const CorruptSegmentError: typeof cluster.CorruptSegmentError = cluster.CorruptSegmentError
/** @deprecated Import it from `conclave/cluster`. */
export type CorruptSegmentError = cluster.CorruptSegmentError
/** @deprecated Import it from `conclave/cluster`. */
export type CronOptions = own.CronOptions
/** @deprecated Import it from `conclave/cluster`. */
export type CronParser = cluster.CronParser
/** @deprecated Import it from `conclave/cluster`. */
export type Damage = cluster.Damage
/** @deprecated Import it from `conclave/cluster`. */
export type Distribution = cluster.Distribution
/** @deprecated Import it from `conclave/cluster`. */
export const DuplicateStepError: typeof cluster.DuplicateStepError = cluster.DuplicateStepError
/** @deprecated Import it from `conclave/cluster`. */
export type DuplicateStepError = cluster.DuplicateStepError
/** @deprecated Import it from `conclave/cluster`. */
export const DURATION_BOUNDS_MS: typeof cluster.DURATION_BOUNDS_MS = cluster.DURATION_BOUNDS_MS
/** @deprecated Import it from `conclave/cluster`. */
export type DurationHistogram = cluster.DurationHistogram
/** @deprecated Import it from `conclave/cluster`. */
export type EventsOptions = cluster.EventsOptions
/** @deprecated Import it from `conclave/cluster`. */
export type FailedStepAttempt = cluster.FailedStepAttempt
/** @deprecated Import it from `conclave/cluster`. */
export type FailureGroup = cluster.FailureGroup
/** @deprecated Import it from `conclave/cluster`. */
export type FleetTarget = cluster.FleetTarget
/** @deprecated Import it from `conclave/cluster`. */
export type HealerDecision = cluster.HealerDecision
/** @deprecated Import it from `conclave/cluster`. */
export type HealerOptions = cluster.HealerOptions
/** @deprecated Import it from `conclave/cluster`. */
export type HistoryEntry = cluster.HistoryEntry
/** @deprecated Import it from `conclave/cluster`. */
export type JobEnd = cluster.JobEnd
/** @deprecated Import it from `conclave/cluster`. */
export const JobInputError: typeof cluster.JobInputError = cluster.JobInputError
/** @deprecated Import it from `conclave/cluster`. */
export type JobInputError = cluster.JobInputError
/** @deprecated Import it from `conclave/cluster`. */
export type JobRecord = cluster.JobRecord
/** @deprecated Import it from `conclave/cluster`. */
export type JobState = cluster.JobState
/** @deprecated Import it from `conclave/cluster`. */
export const JobStateError: typeof cluster.JobStateError = cluster.JobStateError
/** @deprecated Import it from `conclave/cluster`. */
export type JobStateError = cluster.JobStateError
/** @deprecated Import it from `conclave/cluster`. */
export const JournalLimitError: typeof cluster.JournalLimitError = cluster.JournalLimitError
/** @deprecated Import it from `conclave/cluster`. */
export type JournalLimitError = cluster.JournalLimitError
/** @deprecated Import it from `conclave/cluster`. */
export const JournalMismatchError: typeof cluster.JournalMismatchError = cluster.JournalMismatchError
/** @deprecated Import it from `conclave/cluster`. */
export type JournalMismatchError = cluster.JournalMismatchError
/** @deprecated Import it from `conclave/cluster`. */
export type KeyBacklog = cluster.KeyBacklog
/** @deprecated Import it from `conclave/cluster`. */
export type LeaderInfo = cluster.LeaderInfo
/** @deprecated Import it from `conclave/cluster`. */
export type LimitOptions = cluster.LimitOptions
/** @deprecated Import it from `conclave/cluster`. */
export const LinkError: typeof cluster.LinkError = cluster.LinkError
/** @deprecated Import it from `conclave/cluster`. */
export type LinkError = cluster.LinkError
/** @deprecated Import it from `conclave/cluster`. */
export type ListSchedulesOptions = cluster.ListSchedulesOptions
/** @deprecated Import it from `conclave/cluster`. */
export type ListTasksOptions = cluster.ListTasksOptions
/** @deprecated Import it from `conclave/cluster`. */
export type MapInputs<Input> = cluster.MapInputs<Input>
/** @deprecated Import it from `conclave/cluster`. */
export const MAX_VALUE_BYTES: typeof cluster.MAX_VALUE_BYTES = cluster.MAX_VALUE_BYTES
/** @deprecated Import it from `conclave/cluster`. */
export type NewInput = cluster.NewInput
/** @deprecated Import it from `conclave/cluster`. */
export type NodeExit = cluster.NodeExit
/** @deprecated Import it from `conclave/cluster`. */
export type NodeProgram = cluster.NodeProgram
/** @deprecated Import it from `conclave/cluster`. */
export type NodeReport = cluster.NodeReport
/** @deprecated Import it from `conclave/cluster`. */
export type NodeRole = cluster.NodeRole
/** @deprecated Import it from `conclave/cluster`. */
export const NoTaskNodeError: typeof cluster.NoTaskNodeError = cluster.NoTaskNodeError
/** @deprecated Import it from `conclave/cluster`. */
export type NoTaskNodeError = cluster.NoTaskNodeError
/** @deprecated Import it from `conclave/cluster`. */
export type ObjectStore = cluster.ObjectStore
/** @deprecated Import it from `conclave/cluster`. */
export type OmittedEntries = cluster.OmittedEntries
/** @deprecated Import it from `conclave/cluster`. */
export type OpenS3 = cluster.OpenS3
/** @deprecated Import it from `conclave/cluster`. */
export type PartitionOptions = cluster.PartitionOptions
/** @deprecated Import it from `conclave/cluster`. */
export type QueueChanges = cluster.QueueChanges
/** @deprecated Import it from `conclave/cluster`. */
export type QueueFailure = cluster.QueueFailure
/** @deprecated Import it from `conclave/cluster`. */
export type Queues = cluster.Queues
/** @deprecated Import it from `conclave/cluster`. */
export type QueueWorkerEvents = cluster.QueueWorkerEvents
/** @deprecated Import it from `conclave/cluster`. */
export type Received<T, Encoding extends cluster.ValueEncoding = 'json'> = cluster.Received<T, Encoding>
/** @deprecated Import it from `conclave/cluster`. */
export type RecentTask = cluster.RecentTask
/** @deprecated Import it from `conclave/cluster`. */
export const removeCluster: typeof cluster.removeCluster = cluster.removeCluster
/** @deprecated Import it from `conclave/cluster`. */
export type ResourceDefinition<T> = cluster.ResourceDefinition<T>
/** @deprecated Import it from `conclave/cluster`. */
export type RestartOptions = cluster.RestartOptions
/** @deprecated Import it from `conclave/cluster`. */
export type RestoreInfo = cluster.RestoreInfo
/** @deprecated Import it from `conclave/cluster`. */
export type RestoreOptions = cluster.RestoreOptions
/** @deprecated Import it from `conclave/cluster`. */
export type ResultOptions = cluster.ResultOptions
/** @deprecated Import it from `conclave/cluster`. */
export type RetryLaterOptions = cluster.RetryLaterOptions
/** @deprecated Import it from `conclave/cluster`. */
export type RetryTaskOptions = cluster.RetryTaskOptions
/** @deprecated Import it from `conclave/cluster`. */
export type RoleChange = cluster.RoleChange
/** @deprecated Import it from `conclave/cluster`. */
export type ScheduleKeys = cluster.ScheduleKeys
/** @deprecated Import it from `conclave/cluster`. */
export const ScheduleNotFoundError: typeof cluster.ScheduleNotFoundError = cluster.ScheduleNotFoundError
/** @deprecated Import it from `conclave/cluster`. */
export type ScheduleNotFoundError = cluster.ScheduleNotFoundError
/** @deprecated Import it from `conclave/cluster`. */
export const Schedules: typeof cluster.Schedules = cluster.Schedules
/** @deprecated Import it from `conclave/cluster`. */
export type Schedules = cluster.Schedules
/** @deprecated Import it from `conclave/cluster`. */
export type ScheduleTaskOptions = cluster.ScheduleTaskOptions
/** @deprecated Import it from `conclave/cluster`. */
export type SendOptions = cluster.SendOptions
/** @deprecated Import it from `conclave/cluster`. */
export type ServedQueue = cluster.ServedQueue
/** @deprecated Import it from `conclave/cluster`. */
export type SpreadOptions = cluster.SpreadOptions
/** @deprecated Import it from `conclave/cluster`. */
export type StepInfo = cluster.StepInfo
/** @deprecated Import it from `conclave/cluster`. */
export type StoreChangeOptions = cluster.StoreChangeOptions
/** @deprecated Import it from `conclave/cluster`. */
export type StoreControl = cluster.StoreControl
/** @deprecated Import it from `conclave/cluster`. */
export type StoredSchedule = cluster.StoredSchedule
/** @deprecated Import it from `conclave/cluster`. */
export type StoredTasks = cluster.StoredTasks
/** @deprecated Import it from `conclave/cluster`. */
export type StoreInfo = cluster.StoreInfo
/** @deprecated Import it from `conclave/cluster`. */
export const StoreUnavailableError: typeof cluster.StoreUnavailableError = cluster.StoreUnavailableError
/** @deprecated Import it from `conclave/cluster`. */
export type StoreUnavailableError = cluster.StoreUnavailableError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskChanges = cluster.TaskChanges
/** @deprecated Import it from `conclave/cluster`. */
export type TaskCounts = cluster.TaskCounts
/** @deprecated Import it from `conclave/cluster`. */
export const TaskDeadlockError: typeof cluster.TaskDeadlockError = cluster.TaskDeadlockError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskDeadlockError = cluster.TaskDeadlockError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskEvent = cluster.TaskEvent
/** @deprecated Import it from `conclave/cluster`. */
export type TaskFailure = cluster.TaskFailure
/** @deprecated Import it from `conclave/cluster`. */
export const TaskModuleError: typeof cluster.TaskModuleError = cluster.TaskModuleError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskModuleError = cluster.TaskModuleError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskNameStats = cluster.TaskNameStats
/** @deprecated Import it from `conclave/cluster`. */
export type TaskPage = cluster.TaskPage
/** @deprecated Import it from `conclave/cluster`. */
export type TaskPlace = cluster.TaskPlace
/** @deprecated Import it from `conclave/cluster`. */
export const TaskStalledError: typeof cluster.TaskStalledError = cluster.TaskStalledError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskStalledError = cluster.TaskStalledError
/** @deprecated Import it from `conclave/cluster`. */
export type TaskTransition = cluster.TaskTransition
/** @deprecated Import it from `conclave/cluster`. */
export const toPlainData: typeof cluster.toPlainData = cluster.toPlainData
/** @deprecated Import it from `conclave/cluster`. */
export type ValueEncoding = cluster.ValueEncoding
/** @deprecated Import it from `conclave/cluster`. */
export const ValueEncodingError: typeof cluster.ValueEncodingError = cluster.ValueEncodingError
/** @deprecated Import it from `conclave/cluster`. */
export type ValueEncodingError = cluster.ValueEncodingError
/** @deprecated Import it from `conclave/cluster`. */
export const ValueLostError: typeof cluster.ValueLostError = cluster.ValueLostError
/** @deprecated Import it from `conclave/cluster`. */
export type ValueLostError = cluster.ValueLostError
/** @deprecated Import it from `conclave/cluster`. */
export const ValueStorageError: typeof cluster.ValueStorageError = cluster.ValueStorageError
/** @deprecated Import it from `conclave/cluster`. */
export type ValueStorageError = cluster.ValueStorageError
/** @deprecated Import it from `conclave/cluster`. */
export type ValueStore = cluster.ValueStore
/** @deprecated Import it from `conclave/cluster`. */
export type WorkerInfo = cluster.WorkerInfo
