// The parts that the rules work on. A rule changes a task only by writing a record to the `CommitLog`, which
// applies it to the ledger at once. The servers learn of it later. Until then, `UnwrittenRows` keeps the task
// from starting, and `Effects` holds back the answers. Each interface below adds what one more group of rules
// needs. Only `ColdState` can see the store.

import type { BacklogSpec } from '../../dispatch/backlog.ts'
import type { QueueAbsences } from '../../dispatch/ownership/absence-view.ts'
import { FIRST_LINKS_MS } from '../../dispatch/worker-table.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import type { Capacity } from '../model/limits.ts'
import { ReadyTasks } from '../ready/ready-tasks.ts'
import { DeferredCommands } from '../shelf/deferred-commands.ts'
import { Pins } from '../shelf/pins.ts'
import { ChangeFeeds } from './change-feeds.ts'
import { CommitLog, type LogPosition } from './commit-log.ts'
import { Effects } from './effects.ts'
import { FlowGate } from './flow-gate.ts'
import { Load } from './load.ts'
import { RunningAttempts, type WorkerPorts } from './running-attempts.ts'
import { Subscribers } from './subscribers.ts'
import { UnwrittenRows } from './unwritten-rows.ts'

export interface QueuePorts extends WorkerPorts {
  /** The time of the queues, in milliseconds. It follows the servers' clock, but never goes back. */
  readonly now: () => number
  /** How far `now` is ahead of the servers' clock, after somebody has set that clock. Default 0. */
  readonly leadMs?: () => number
  /** From 0 to 1, for the jitter of backoffs. */
  readonly random: () => number
  /** The dispatcher has changed something, so `takeEffects` must be called soon. */
  readonly onChange: () => void
  /** Why no worker can run the tasks of a backlog. */
  readonly stallOf?: (backlogId: string) => string | undefined
  /** Whether some worker `isEquippedFor` the tasks. */
  readonly hasWorkerFor?: (spec: BacklogSpec) => boolean
  readonly absences?: QueueAbsences
  /** The timeout of the seats of a hub's workers. Only the leader of a hub knows it. */
  readonly seatTimeoutMs?: number | undefined
  /** The server shares the leader's thread, so an early dispatch would only delay the commit. */
  readonly hasOwnServer?: boolean
  /** See `DispatchMachine.foresee`. */
  readonly foresee?: (backlogId: string, tickets: readonly Ticket[]) => Begun | undefined
}

/** Tells `ReadyTasks` and the dispatcher about the kinds of the catalogue. */
export interface KindRegistry {
  open(kind: KindEntry): void
  close(kind: KindEntry): void
}

/** For rules that only read. */
export interface LedgerState {
  readonly ledger: Omit<Ledger, 'apply' | 'tasks' | 'pages' | 'shelves' | 'archive'>
  readonly tasks: Omit<TaskTable, 'add' | 'change' | 'remove' | 'loans'>
  readonly ports: QueuePorts
}

/** For rules that write records, but move no task to another phase. */
export interface LogState extends LedgerState {
  readonly log: CommitLog
  readonly effects: Effects
}

/** For rules that wake tasks, or make them wait. */
export interface WaitState extends LogState {
  readonly ready: Omit<ReadyTasks, 'shelfWaits'>
  readonly unwritten: UnwrittenRows
  readonly running: RunningAttempts
  /** The ids of the jobs that each task has started. */
  readonly jobsOfTasks: Map<TaskId, Set<string>>
}

/** For rules that end attempts and tasks. */
export interface EndingState extends WaitState {
  readonly load: Load
  readonly subscribers: Subscribers
  readonly feeds: ChangeFeeds
}

/** For rules that add tasks or steps. */
export interface AdmissionState extends EndingState {
  readonly kinds: KindRegistry
  readonly flows: FlowGate
}

/** For rules that move tasks to the store and back, or find them there. */
export interface ColdState extends AdmissionState {
  readonly ledger: Ledger
  readonly tasks: TaskTable
  readonly ready: ReadyTasks
  readonly deferred: DeferredCommands
  readonly pins: Pins
}

export interface QueueState extends ColdState {}

export function newQueueState(
  ledger: Ledger,
  position: LogPosition,
  { ports, kinds }: Pick<QueueState, 'ports' | 'kinds'>,
  capacity: Capacity,
): QueueState {
  const { tasks } = ledger
  const log = new CommitLog(ledger, position, ports.now)
  const ready = new ReadyTasks(ledger, ports.leadMs ?? (() => 0), ports.now() + 2 * FIRST_LINKS_MS)
  const [effects, load] = [new Effects(log), new Load(ledger, log, capacity)]
  const base = { ledger, tasks, ports, kinds, log, ready, effects, load, deferred: new DeferredCommands() }
  return {
    ...base,
    unwritten: new UnwrittenRows(log, ready, tasks),
    running: new RunningAttempts(ledger, log, ready, ports),
    jobsOfTasks: new Map(),
    subscribers: new Subscribers(),
    flows: new FlowGate(base),
    pins: new Pins(tasks, base.deferred, ports.now),
    feeds: new ChangeFeeds(base),
  }
}
