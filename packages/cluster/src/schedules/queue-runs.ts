import type { TransactionOp } from '@conclave/client'
import { DirectRoute } from '../queues/client/direct-route.ts'
import { inboxNameOf } from '../queues/model/inbox-frame.ts'
import type { Frame, Request, TaskView } from '../queues/model/messages.ts'
import type { QueueStats } from '../queues/model/views.ts'
import { encodeLines } from '../queues/model/stored-lines.ts'
import type { QueueSource } from '../queues/client/leader-connection.ts'
import { isEnding } from '../queues/client/outcome-watch.ts'
import { QueueConnection } from '../queues/client/queue-connection.ts'
import { Registration } from '../queues/client/registration.ts'
import { kindOf, placingOf } from '../base/tasks/queue-options.ts'
import { formatTaskId, parseTaskId, type TaskId } from '../base/tasks/task-id.ts'
import { encodeValue } from '../base/tasks/value-encoding.ts'
import type { StoredSchedule } from './schedule-record.ts'

/** The task of a schedule's newest run. */
interface LastRun {
  readonly taskId: string
  hasEnded: boolean
  /** The name of the task, once the leader has told it. */
  task?: string
}

/** A last run whose task is not that of its schedule any more. */
export interface FormerRun {
  readonly id: TaskId
  readonly task: string
  readonly hasSteps: boolean
  readonly isStalled: boolean
}

export interface RunListener {
  /** The task of the schedule's last run has ended. */
  onEnded(name: string): void
  /** Nobody waits for that task any more, until the next call of `isActive`. */
  onFailed(name: string): void
}

/** The leader is this process. If it serves no queues, the other schedules must not wait for long. */
const ASK_MS = 500

/** The runs that schedules add to queues in one term. They go through the inbox, because a transaction can write there. */
export class QueueRuns {
  readonly #source: QueueSource
  readonly #connection: QueueConnection
  readonly #listener: RunListener
  /** By the name of the schedule. */
  readonly #lastRuns = new Map<string, LastRun>()
  #registration: Registration | undefined

  constructor(source: QueueSource, listener: RunListener) {
    this.#source = source
    this.#connection = new QueueConnection(source)
    this.#listener = listener
  }

  /** Returns the operation that adds a task for each of these schedules with a queue, and the ids that the tasks will have. */
  async prepare(
    schedules: readonly StoredSchedule[],
    signal: AbortSignal,
  ): Promise<{ readonly taskIds: readonly string[]; readonly op: TransactionOp }> {
    if (this.#registration?.isUsable !== true) {
      this.#registration?.end()
      this.#registration = await Registration.take(new DirectRoute(this.#source), signal)
    }
    const frame: Frame = {
      ...this.#registration.nextFrame,
      kinds: schedules.map(({ queue, task, options }) => kindOf(queue!, task, options)),
      items: schedules.map(({ keys, options }, at) => {
        const placing = placingOf({ ...keys, delayMs: options.delayMs })
        return placing === undefined ? at : [at, placing]
      }),
    }
    this.#registration.use(frame)
    const data = encodeLines(
      frame,
      schedules.map(({ input, options }) => encodeValue(input, 'input', options.encoding)),
    )
    const path = `${this.#source.layout.queues.inbox}/${inboxNameOf(frame, data.length)}`
    const taskIds = schedules.map((_, at) => formatTaskId((frame.firstId + at) as TaskId))
    return { taskIds, op: { op: 'create', path, data } }
  }

  /** Whether the task of a schedule's newest run may not have ended. If so, `onEnded` follows when it has. */
  isActive(name: string, taskId: string | undefined): boolean {
    const id = taskId === undefined ? undefined : parseTaskId(taskId)
    if (taskId === undefined || id === undefined) return false
    const known = this.#lastRuns.get(name)
    if (known?.taskId === taskId) return !known.hasEnded
    const run: LastRun = { taskId, hasEnded: false }
    const end = (): void => {
      run.hasEnded = true
      this.#listener.onEnded(name)
    }
    this.#connection.result(id, undefined).then(end, (error: unknown) => {
      if (isEnding(error)) return end()
      this.#lastRuns.delete(name)
      this.#listener.onFailed(name)
    })
    this.#lastRuns.set(name, run)
    return true
  }

  /** Compares an active last run with the `task` of its schedule. */
  async lookAt(name: string, task: string, signal: AbortSignal): Promise<FormerRun | 'current' | 'unknown'> {
    const run = this.#lastRuns.get(name)
    if (run === undefined) return 'unknown'
    if (run.task === task) return 'current'
    const ask = <Answer>(request: Request): Promise<Answer | null> =>
      this.#connection.ask<Answer>(request, { timeoutMs: ASK_MS, signal }).catch(() => null)
    let view = await ask<TaskView>({ type: 'inspect', id: parseTaskId(run.taskId)! })
    while (view?.state === 'moved')
      view = await ask<TaskView>({ type: 'inspect', id: Number(view.result) as TaskId })
    if (view === null) return 'unknown'
    run.task = view.task
    if (run.task === task) return 'current'
    const stats =
      view.state === 'waiting' ? await ask<QueueStats[]>({ type: 'stats', queue: view.queue }) : null
    const isStalled =
      stats?.[0]?.tasks.some(each => each.task === run.task && each.stalled !== undefined) === true
    return { id: view.id, task: view.task, hasSteps: (view.journal?.length ?? 0) > 0, isStalled }
  }

  async cancel(id: TaskId, signal: AbortSignal): Promise<void> {
    await this.#connection.ask({ type: 'cancel', id, by: 'schedule' }, { signal })
  }

  /** Call this when a schedule has been removed. */
  forget(name: string): void {
    this.#lastRuns.delete(name)
  }

  close(): Promise<void> {
    this.#registration?.end()
    return this.#connection.close()
  }
}
