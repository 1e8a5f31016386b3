// What applications and their hub share. A tunnel carries four kinds of streams: `zookeeper`, `seat` (`seat-messages.ts`), `link`
// (the messages of workers and producers, which the hub passes to the leader), and one `Exchange` for each of these requests.
// None of them contains a stored record. Never change the meaning of a name here: add another name.

import type { ServiceDescription } from '@conclave/discovery'
import type { Lease } from '@conclave/recipes'
import type { BackupOptions } from '../../operations/backup/back-up.ts'
import type { BackupInfo } from '../../operations/backup/backup-records.ts'
import type { RestoreInfo, RestoreOptions } from '../../operations/backup/restore.ts'
import type { CallRequest } from '../../calls/caller.ts'
import type { CallAttempt } from '../../calls/caller-events.ts'
import type { SubmitOptions } from '../../connect/cluster.ts'
import type { StoreInfo } from '../../connect/store-info.ts'
import type { BakeProgress } from '../../fleet/control/restart-bake.ts'
import type { ClusterRestartOptions } from '../../fleet/control/restart-fleet.ts'
import type { JobRecord } from '../../jobs/job-record.ts'
import type { SubmittedJob } from '../../jobs/job-submission.ts'
import type { WorkerPayload } from '../../base/members/worker-payload.ts'
import type { ClusterStatus } from '../../operations/observe/status.ts'
import type { ChildJob, JobAnswer } from '../../run/job-questions.ts'
import type { ListSchedulesOptions, ScheduleDefinition, ScheduleInfo } from '../../schedules/schedules.ts'
import type { SingleCopies } from '../../storage/values/single-copies.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import type { Damage } from '../../base/znodes/damage.ts'
import type { FleetTarget } from '../../fleet/records/fleet-records.ts'

type WithoutSignal<Options> = Omit<Options, 'signal'>

/** The first part of each request. */
export interface Envelope {
  readonly cluster: string
  /** See `currentActor`. */
  readonly by: string
  readonly args: unknown[]
  /** Random. With it, the request outlasts its tunnel, and `resume` gets its answer. */
  readonly id?: string | undefined
}

export const JOB_COMMANDS = ['pause', 'resume', 'retry', 'cancel', 'remove'] as const
export const SCHEDULE_COMMANDS = ['pause', 'resume', 'remove', 'runNow'] as const
export const STORE_COMMANDS = ['set', 'off', 'hold', 'keep'] as const

/** The arguments and the result of each request. The comments name the parts that travel between them. */
export interface Procedures {
  /** Answers like the request with this `Envelope.id`. Throws `ANSWER_LOST`. */
  resume(id: string): unknown
  'queues.exist'(): boolean
  'queues.prepare'(): void
  'queues.register'(count: number): { readonly producer: number; readonly sessionId: bigint }
  'queues.upload'(owner: string): bigint | undefined
  'queues.release'(name: number | string): void
  'queues.unserved'(): string | undefined
  /** Yields `TaskEvent`s until the input ends. */
  'task.events'(id: string, follow: boolean | undefined): void
  /** Reads the bytes. With their number, a value that is too large is refused before its upload. */
  'value.put'(owner: string, bytes?: number): ValueReference
  /** Yields the bytes. */
  'value.get'(owner: string, reference: ValueReference): void
  'worker.register'(description: ServiceDescription<WorkerPayload>): void
  'worker.unregister'(nodeId: string): void
  'worker.officeToken'(): bigint | undefined
  'partition.token'(lease: Pick<Lease, 'path' | 'fencingToken'>): bigint | undefined
  /** Reads the bytes of the encoded inputs, one on each line. */
  'job.submit'(task: string, options: WithoutSignal<SubmitOptions>): SubmittedJob
  'job.record'(jobId: string): JobRecord
  'job.change'(command: (typeof JOB_COMMANDS)[number], job: SubmittedJob, isSubmitter: boolean): void
  /** Yields lists of `ParsedResult`s. */
  'job.results'(jobId: string): JobRecord
  /** Yields `TaskEvent`s. */
  'job.events'(jobId: string, follow: boolean | undefined): void
  /** Reads like `job.submit`. */
  'map.submit'(job: ChildJob): void
  'map.results'(jobId: string, segment: number): JobAnswer
  /** With `usedAttempts`, it yields the `CallAttempt` of each attempt. */
  call(request: Pick<CallRequest, 'task' | 'input' | 'attempts' | 'usedAttempts' | 'timeoutMs'>): unknown
  /** Answers like the `call` that has begun this attempt, and begins no other. */
  'call.adopt'(task: string, place: CallAttempt, timeoutMs: number): unknown
  'schedules.list'(options?: ListSchedulesOptions): readonly ScheduleInfo[]
  'schedules.set'(name: string, definition: ScheduleDefinition, localZone: string): void
  'schedules.change'(command: (typeof SCHEDULE_COMMANDS)[number], name: string): unknown
  /** Needs no seat, no cluster name, no server and no disk, so a sick hub still answers. `refuseOldHub` relies on its presence. */
  health(): { readonly cluster: string; readonly nodeId: string; readonly hubs: ClusterStatus['hubs'] }
  status(): ClusterStatus
  /** Yields the name and the value of each event of a `ClusterObserver`, and first the status. */
  observe(): void
  /** Yields each `LeaderInfo`, or `null`. */
  observeLeader(): void
  scale(target: number | FleetTarget | null): void
  drain(name: string, options: object): void
  undrain(name: string): void
  declareDead(nodeId: string): void
  /** Yields `RestartNews`. */
  restart(
    options: Pick<ClusterRestartOptions, 'host' | 'trialMs' | 'bakeMs' | 'allowLongPolls' | 'apply'>,
    restartId: string,
  ): void
  /** `scale` and `restart` for a named program. */
  'program.scale'(name: string, target: FleetTarget | null): void
  'program.restart'(name: string, ...options: Parameters<Procedures['restart']>): void
  /** A restart with `bakeMs`. `null`: the unnamed program. */
  'program.bake'(name: string | null, ...options: Parameters<Procedures['restart']>): void
  'program.setStopped'(name: string, isStopped: boolean): void
  rotateSecret(options: object): void
  'store.get'(options: object): StoreInfo
  'store.change'(command: (typeof STORE_COMMANDS)[number], options: object, url?: string): unknown
  /** Yields the bytes of the file. */
  backup(options: WithoutSignal<BackupOptions>): BackupInfo
  /** Reads the bytes of the file. */
  restore(options: WithoutSignal<RestoreOptions>): RestoreInfo
  /** Both yield what they have not checked. */
  findDamage(maxReads: number | undefined): Damage[]
  repair(maxReads: number | undefined): Damage[]
  findSingleCopies(): readonly SingleCopies[] | undefined
}

export type ProcedureName = keyof Procedures

export type RestartNews =
  { readonly host: string } | { readonly warning: string } | { readonly bake: BakeProgress }
