import { deferred, type Clock } from '@conclave/core'
import { MIN_CALL_SLOTS, type CallRunner } from '../../calls/call-server.ts'
import {
  LENT_DEPTH,
  type LeaderMessage,
  type PoolIntroduction,
  type WorkerMessage,
} from '../../base/link/messages.ts'
import type { ServedQueue } from '../../base/members/node-report.ts'
import { CALLS_QUEUE } from '../../queues/model/calls-queue.ts'
import { Assignments, type LinkToLeader } from '../../run/assignments.ts'
import type { HostPort } from '../../run/borrowed-thread.ts'
import type { AttemptOutcome, Lane } from '../../run/run-events.ts'
import type { LoadedCode } from '../../run/task-code.ts'
import type { TaskRunner, TaskRunnerHandler, TaskRunnerOptions } from '../../run/task-runner.ts'
import { handlerNameOf } from '../../base/tasks/task-names.ts'

/** How long a pool that closes waits for a leader to record its last results. */
const RECORD_MS = 10_000

export interface PoolSpec {
  /** Unique in the node. */
  readonly name: string
  readonly queue: string
  readonly slots: number
  readonly labels: readonly string[]
  /** That of the handlers. */
  readonly codeVersion?: string | undefined
  /** Absent if the node's task modules serve the queue. */
  readonly handlers?: { readonly names: readonly string[]; readonly host: HostPort } | undefined
}

/** What a pool needs from its node. */
export interface PoolHome {
  readonly clock: Clock
  readonly threads: number | undefined
  newIncarnation(): string
  newRunner(
    pool: string,
    options: Pick<TaskRunnerOptions, 'limits' | 'host'>,
    handler: Omit<TaskRunnerHandler, 'onEvents'>,
  ): TaskRunner
  onEnded(outcomes: readonly AttemptOutcome[], place: number, assignments: Assignments): void
  /** The description of the pool has changed. Resolves when the registry has it, and never rejects. */
  onChange(): Promise<void>
  isFailing(): boolean
}

/** Slots that serve one queue. To the leader, a pool is a worker of its own, whose messages travel over its node's link. */
export class Pool {
  readonly name: string
  readonly assignments: Assignments
  onAssigned: (() => void) | undefined
  readonly #spec: PoolSpec
  readonly #home: PoolHome
  readonly #runner: TaskRunner
  readonly #accepted = deferred<void>()
  #incarnation: string
  #code: LoadedCode | undefined
  #slots: number
  #isPaused = false
  #isBlocked = false

  constructor(spec: PoolSpec, home: PoolHome) {
    this.name = spec.name
    this.#spec = spec
    this.#home = home
    this.#slots = spec.slots
    this.#incarnation = home.newIncarnation()
    const host = spec.handlers?.host
    const threads = host === undefined ? home.threads && Math.min(home.threads, spec.slots) : 1
    this.#runner = home.newRunner(
      spec.name,
      { limits: { slots: this.#lanes, threads }, host },
      {
        onEnded: (outcomes, place) => home.onEnded(outcomes, place, this.assignments),
        onBegun: starts => this.assignments.onBegun(starts),
        onSteps: lines => this.assignments.onSteps(lines),
        onProgress: report => this.assignments.progress.add(report),
        onPing: onPong => this.assignments.ping(onPong),
        onWaits: waits => this.assignments.onWaits(waits),
      },
    )
    this.assignments = new Assignments(this.#runner, home.clock)
  }

  /** Resolves when a leader knows the pool. */
  get accepted(): Promise<void> {
    return this.#accepted.promise
  }

  get description(): ServedQueue {
    const { queue, handlers } = this.#spec
    const resting = this.#isPaused ? 'paused' : this.#isBlocked ? 'blocked' : 'working'
    const state = this.assignments.isLeaving ? 'closing' : resting
    return { queue, slots: this.#slots, handlers: handlers?.names, state }
  }

  get load(): { readonly queued: number; readonly busySlots: number } {
    return this.#runner.machine.inspect()
  }

  /** Throws `TaskModuleError`. */
  async start(): Promise<void> {
    this.#code = await this.#runner.start()
  }

  /** Returns what the leader must know. `assignments.onOpen` must follow once it has been sent. */
  introduce(link: LinkToLeader, fencingToken: bigint): PoolIntroduction {
    const { name, queue, labels, handlers } = this.#spec
    const send: LinkToLeader['send'] = (message, lines) => link.send({ pool: name, ...message }, lines)
    const tasks = handlers?.names ?? this.#code!.tasks
    return {
      name,
      queue,
      labels,
      incarnation: this.#incarnation,
      slots: this.#slots,
      ...(this.#home.isFailing() ? { tasks: [], withheldTasks: tasks } : { tasks }),
      reportsStarts: true,
      hasHandlers: handlers !== undefined,
      helpsWith: handlers && [CALLS_QUEUE],
      isPaused: this.description.state !== 'working',
      codeVersion: handlers === undefined ? this.#code!.codeVersion : this.#spec.codeVersion,
      held: this.assignments.onLeader({ send, close: () => {} }, fencingToken),
    }
  }

  onMessage(message: LeaderMessage, lines: readonly string[]): void {
    if (message.type === 'assign') this.onAssigned?.()
    if (message.type === 'accepted') this.#accepted.resolve()
    else this.assignments.onMessage(this.assignments.leader!, message, lines)
  }

  /** For a call. Its caller may still think of an earlier pool with this name. */
  runnerFor(task: string): CallRunner | undefined {
    const { queue, handlers } = this.#spec
    if (handlerNameOf({ queue, handlers: handlers?.names ?? [] }, { task }) === undefined) return undefined
    this.onAssigned?.()
    return this.#runner
  }

  /** The node has lost its link to the leader. */
  onUnlinked(): void {
    const { leader } = this.assignments
    if (leader !== undefined) this.assignments.onClose(leader)
  }

  /** After a pause, no further attempt begins. */
  change(change: {
    readonly slots?: number
    readonly isPaused?: boolean
    readonly isBlocked?: boolean
  }): void {
    this.#slots = change.slots ?? this.#slots
    this.#isPaused = change.isPaused ?? this.#isPaused
    this.#isBlocked = change.isBlocked ?? this.#isBlocked
    const isPaused = this.description.state !== 'working'
    // The leader must know first. Otherwise, it would assign the returned tasks to this pool again.
    this.#send({ type: 'poolResized', slots: this.#slots, isPaused })
    this.#runner.step({ type: 'resize', slots: this.#lanes, isPaused })
    void this.#home.onChange()
  }

  /** Gives up all tasks as if the process had died. The leader learns it from the next introduction. */
  loseTasks(): void {
    this.#incarnation = this.#home.newIncarnation()
    this.assignments.dropAll()
  }

  /** Lets the running attempts finish within this time. A second call can shorten the time. */
  async leave(withinMs: number): Promise<void> {
    if (!this.assignments.isLeaving) void this.assignments.leave(Infinity)
    void this.#home.onChange()
    await this.#runner.leave(withinMs)
    await this.assignments.leave(RECORD_MS)
  }

  /** Stops at once. */
  close(): Promise<void> {
    const { leader } = this.assignments
    this.onUnlinked()
    this.assignments.close()
    // Close the runner first, so that the signals abort before the leader can move the tasks.
    const closed = this.#runner.close()
    leader?.send({ type: 'poolClosed' })
    return closed
  }

  get #lanes(): Record<Lane, number> {
    return {
      assigned: this.#slots,
      call: Math.max(this.#slots, MIN_CALL_SLOTS),
      lent: 2 * this.#slots + LENT_DEPTH,
    }
  }

  #send(message: WorkerMessage): void {
    this.assignments.leader?.send(message)
  }
}
