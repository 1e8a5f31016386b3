// Commands print what the HTTP API returns, so they share these schemas.
export { Configs, ConfigVersion } from './config.ts'
export { Election } from './elections.ts'
export { Fleet } from './fleet.ts'
export { Program } from './programs.ts'
export { ServiceShards } from './shards.ts'
export { EventDetails, JobDetails, OutcomeDetails } from './jobs.ts'
export {
  AddedTask,
  QueuedTaskDetails,
  QueuedTaskPage,
  QueuedTaskResult,
  StepDetails,
} from './queued-tasks.ts'
export { QueueDetails, QueueSettingsDetails, SweptDeadLetters } from './queues.ts'
export { BulkResult } from './task-control.ts'
export { FailureGroupDetails, QueueEventDetails, QueueFailureDetails } from './task-search.ts'
export { Schedule } from './schedules.ts'
export { Lock, LockContender, Locks } from './locks.ts'
export { ReleasedLocks, TtlLockGrant } from './ttl-locks.ts'
export { Instance } from './services.ts'
export { StoreHealth } from './store.ts'
export { Stat } from './znodes.ts'
export { MixedCode, Node } from './view.ts'
