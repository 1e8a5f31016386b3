import { isDeepStrictEqual } from 'node:util'
import { codeOf } from '@conclave/core'
import { queuesOf } from '../../../src/queues/client/queues.ts'
import type { HistoryEntry } from '../../../src/queues/model/history.ts'
import type { FailedTask, QueuedTaskInfo, QueueStats } from '../../../src/queues/model/views.ts'
import { HOUR_MS, REPORT, type Input } from './actions.ts'
import type { Model } from './model.ts'
import { isLive, successorOf, type End, type Entry, type Queue, type Task } from './records.ts'
import type { HeldAttempt } from './programs.ts'
import type { System } from './system.ts'

/** Together longer than a takeover, and than an order key waits for an aborted attempt. */
const PATIENCE_MS = [0, 25, 100, 1_000, 1_000, 1_000, 2_000, 5_000]
const RESULT_ERRORS: Readonly<Record<string, string>> = {
  dead: 'TASK_FAILED',
  failed: 'TASK_FAILED',
  cancelled: 'TASK_CANCELLED',
  gone: 'TASK_NOT_FOUND',
}

/** An id that a user has got. A duplicate from the inbox has an id of its own. */
export interface Handle {
  readonly id: string
  /** It stays when the parent is replaced, and so loses its own handle. */
  readonly parentId?: string | undefined
  readonly task: Task
  /** What the latest call of `result()` has given so far. */
  result?: { outcome?: unknown }
  /** A call has got the result of a task that was gone at its end. Later calls may be too late. */
  hasLastResult?: boolean
}

export function agree(what: string, actual: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(actual, expected))
    throw new Error(`${what} is ${JSON.stringify(actual)}, but the model says ${JSON.stringify(expected)}`)
}

/** Compares everything that users can see with the model. */
export class Comparison {
  handles: Handle[] = []
  readonly attempts = new Map<Task, HeldAttempt>()
  readonly #model: Model
  readonly #system: System
  /** As of the end of the last action, and since then. */
  #contenders: readonly Task[] = []
  /** The contenders that were in the store after the last action. */
  #shelved: readonly Task[] = []
  readonly #begun: Task[] = []
  /** The attempts of this action that began before its leader died. */
  readonly #ofDeadLeader = new Set<HeldAttempt>()
  #hasInheritedHeldTasks = false
  /** The failure tasks that have appeared since the last action. */
  #reports: Handle[] = []

  constructor(model: Model, system: System) {
    this.#model = model
    this.#system = system
  }

  idOf(task: Task): string | undefined {
    return this.handles.find(handle => handle.task === task)?.id
  }

  /** An id that stands for another task lasts only as long as an outcome. */
  forgetStandIns(): void {
    this.handles = this.handles.filter(({ id, task }) => task.state !== 'replaced' && id === this.idOf(task))
  }

  /** The leader is about to die within an action. The tasks that it has handed out use no turn in its successor's round. */
  loseLeader(): void {
    this.#model.changeLeader()
    for (const attempt of [...this.attempts.values(), ...this.#system.programs.begun])
      this.#ofDeadLeader.add(attempt)
    this.#hasInheritedHeldTasks = this.#system.hasHeldTasks
  }

  /** Lets a few seconds pass, if the system needs them to catch up. An attempt that must not begin fails at once. */
  async settle(hadHeldTasks = false): Promise<void> {
    const { world } = this.#system
    this.#model.trim()
    this.#reports = []
    for (const [round, ms] of PATIENCE_MS.entries()) {
      await world.advance(ms)
      const seen = await world.passing(this.#look())
      this.#judgeAttempts()
      try {
        this.#compare(seen)
        break
      } catch (error) {
        if (round === PATIENCE_MS.length - 1) throw error
      }
    }
    this.#judgeTurns(hadHeldTasks || this.#hasInheritedHeldTasks)
  }

  /** The lists of ended tasks read all outcomes, so they are compared only once. */
  async compareLists(): Promise<void> {
    const { world, observer } = this.#system
    for (const queue of this.#model.queues.values())
      for (const state of ['dead', 'succeeded', 'failed', 'cancelled'] as const) {
        const { tasks } = await world.passing(observer.queue(queue.name).list({ state, limit: 1_000 }))
        const expected = queue.tasks.filter(task => task.state === state).map(task => this.idOf(task))
        agree(
          `the list of ${state} tasks of ${queue.name}`,
          new Set(tasks.map(({ id }) => id)),
          new Set(expected),
        )
        const filter = { state, error: 'StepError', order: 'newest', limit: 1_000 } as const
        const found = (await world.passing(observer.queue(queue.name).list(filter))).tasks.map(({ id }) => id)
        for (const task of queue.tasks.filter(
          each => each.state === state && each.history.includes('StepError'),
        ))
          agree(`whether a filter finds ${task.label}`, found.includes(this.idOf(task)!), true)
      }
    await world.passing(this.#compareMixedList())
  }

  /** One list has the tasks and the outcomes of all queues. */
  async #compareMixedList(): Promise<void> {
    const queues = queuesOf(this.#system.observer.connection)
    const state = ['waiting', 'delayed', 'running', 'parked', 'succeeded', 'cancelled'] as const
    const expected = this.#model.tasks.filter(task => isLive(task) || state.some(each => each === task.state))
    const pages = [await queues.tasks({ state, limit: 7 })]
    for (let after; (after = pages.at(-1)!.next) !== undefined;)
      pages.push(await queues.tasks({ state, limit: 7, after }))
    const ids = pages.flatMap(({ tasks }) => tasks.map(({ id }) => id))
    agree('the list of all queues', ids.sort(), expected.map(task => this.idOf(task)!).sort())
    agree('the count before a day', await queues.count({ state, until: '2099-01-31' }), expected.length)
    agree('the count since a day', await queues.count({ state, since: '2099-01-31' }), 0)
    for (const task of expected.filter(isLive)) {
      const input = await this.#system.observer.queue(task.queue.name).task(this.idOf(task)!).input()
      agree(`the input of ${task.label}`, (input as Partial<Input>).label ?? REPORT, task.label)
    }
    for (const key of new Set(expected.flatMap(({ options }) => options.id ?? options.key ?? []))) {
      const { length } = expected.filter(({ options }) =>
        [options.key, options.orderKey, options.debounceKey].includes(key),
      )
      agree(`the count of the key ${key}`, await queues.count({ state, key, matchOwnIds: false }), length)
    }
  }

  async #look() {
    const { observer } = this.#system
    const infos = new Map<Handle, QueuedTaskInfo | undefined>()
    // A parent reveals the ids of its children.
    while (infos.size < this.handles.length)
      await Promise.all(
        this.handles.slice(infos.size).map(async handle => infos.set(handle, await this.#infoOf(handle))),
      )
    const queues = await Promise.all(
      [...this.#model.queues.values()].map(async queue => {
        const real = observer.queue(queue.name)
        const [stats, { tasks }] = await Promise.all([real.stats(), real.list({ limit: 1_000 })])
        return { queue, stats, listed: tasks }
      }),
    )
    for (const { id, task } of queues.flatMap(({ listed }) => listed))
      if (task === REPORT && !this.handles.some(handle => handle.id === id))
        this.#adoptReport(id, await this.#system.task(observer, id).input())
    return { infos, queues }
  }

  /** Only its input tells whose failure a task reports. */
  #adoptReport(id: string, input: unknown): Task | undefined {
    const { id: failedId, queue, task: name, error } = input as FailedTask
    const task = this.#model.tasks.find(
      each => each.reports && this.idOf(each) === undefined && this.idOf(each.reports.task) === failedId,
    )
    if (task === undefined) return undefined
    const { task: failed, error: expected } = task.reports!
    agree(
      `the report of ${failed.label}`,
      [queue, name, error.name],
      [failed.queue.name, failed.name, expected],
    )
    for (const list of [this.handles, this.#reports]) list.push({ id, task })
    this.#reports.sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
    for (const each of this.#reports) this.#model.moveToEnd(each.task)
    return task
  }

  async #infoOf(handle: Handle): Promise<QueuedTaskInfo | undefined> {
    const real = this.#system.task(this.#system.observer, handle.id)
    // A wait that began earlier must learn of the end. A later call must find it.
    if (handle.result === undefined || 'outcome' in handle.result) {
      const result: Handle['result'] = (handle.result = {})
      void real
        .result({ timeoutMs: HOUR_MS })
        .catch(codeOf)
        .then(outcome => (result.outcome = outcome))
    }
    const info = await real.info().catch((error: unknown) => {
      if (codeOf(error) !== 'TASK_NOT_FOUND') throw error
      return undefined
    })
    for (const { name, childId } of info?.steps ?? []) {
      const child = handle.task.journal.find(entry => entry.name === name)?.child
      if (childId !== undefined && child !== undefined && this.idOf(child) === undefined)
        this.handles.push({ id: childId, task: child, parentId: this.idOf(handle.task) })
    }
    return info
  }

  #judgeAttempts(): void {
    for (const attempt of this.#system.programs.begun.splice(0)) {
      const task =
        this.handles.find(({ id }) => id === attempt.taskId)?.task ??
        this.#adoptReport(attempt.taskId, attempt.input)
      if (task === undefined) throw new Error(`the unknown task ${attempt.taskId} has begun`)
      const obstacle = this.#model.obstacleOf(task, 'may', attempt.labels)
      if (obstacle !== undefined) throw new Error(`${task.label} has begun, despite this: ${obstacle}`)
      this.#model.begin(task, [...attempt.labels][0])
      this.#begun.push(task)
      this.attempts.set(task, attempt)
    }
  }

  /** A held task has used the turn of its key when its worker fetched it, and the model does not see that moment. */
  #judgeTurns(hadHeldTasks: boolean): void {
    const { contenders } = this.#model
    // A key whose next task does not fit into the front joins the round when that task is back.
    // That may be after all starts of this action.
    const shelved = contenders.filter(task => this.#system.isInStore(this.idOf(task)!))
    const outOfRound = [...this.#shelved, ...shelved]
    for (const other of this.#model.tasks)
      if (!contenders.includes(other) || !this.#contenders.includes(other)) other.overtakenBy = []
      else
        for (const task of this.#begun) {
          const usesTurn = !hadHeldTasks && !this.#ofDeadLeader.has(this.attempts.get(task)!)
          const reason = this.#model.overtake(task, other, usesTurn && !outOfRound.includes(other))
          if (reason !== undefined)
            throw new Error(`${task.label} has begun before ${other.label}, although ${reason}`)
        }
    for (const task of outOfRound) task.overtakenBy = []
    this.#shelved = shelved
    this.#contenders = contenders
    this.#begun.length = 0
    this.#ofDeadLeader.clear()
    this.#hasInheritedHeldTasks = false
  }

  #compare({ infos, queues }: Seen): void {
    if (infos.size < this.handles.length) throw new Error('a task has just appeared')
    for (const [handle, info] of infos) this.#compareTask(handle, info)
    for (const task of this.#model.tasks) {
      if (this.#model.obstacleOf(task, 'must') === undefined) throw new Error(`${task.label} does not begin`)
      if (task.state === 'running' || !this.attempts.has(task)) continue
      agree(`the abort of ${task.label}`, this.attempts.get(task)!.signal.aborted, true)
      this.attempts.delete(task)
    }
    for (const { queue, stats, listed } of queues) {
      const kept = queue.tasks.filter(task => isLive(task) || task.state === 'dead')
      agree(
        `the list of ${queue.name}`,
        listed.map(({ id }) => id),
        kept.map(task => this.idOf(task)),
      )
      const expected = { ...queue.totals, waiting: 0, delayed: 0, running: 0, parked: 0, dead: 0 }
      for (const { state } of listed) expected[state]++
      agree(
        `the stats of ${queue.name}`,
        { ...stats, settings: { ...stats.settings } },
        { ...stats, ...expected, settings: { maxBytes: stats.settings.maxBytes, ...queue.settings } },
      )
    }
  }

  #compareTask(handle: Handle, info: QueuedTaskInfo | undefined): void {
    const task = successorOf(handle.task)
    const { label, state, end } = task
    const what = handle.task === task ? label : `${handle.task.label}, replaced by ${label},`
    const states = this.#model.statesOf(task)
    if (!states.includes(info?.state ?? 'gone'))
      agree(`the state of ${what}`, info?.state ?? 'gone', states.join(' or '))
    const { outcome } = handle.result!
    if (!(handle.hasLastResult && outcome === 'TASK_NOT_FOUND'))
      agree(`the result of ${what}`, outcome, RESULT_ERRORS[task.lastState ?? state] ?? valueOf(end))
    handle.hasLastResult = task.lastState !== undefined
    agree(`the runs of ${what}`, this.#system.programs.runs.get(this.idOf(task)!) ?? {}, task.runs)
    if (info === undefined) return
    const { id, queue, attempts, parentId, result, error, steps } = info
    agree(
      `the info of ${what}`,
      { id, ownId: info.ownId, queue, name: info.task, attempts, parentId, result },
      {
        ...{ id: this.idOf(task), queue: task.queue.name, name: task.name, attempts: task.attempts },
        ...{ ownId: task.options.id, parentId: handle.parentId, result: valueOf(end) },
      },
    )
    if (state === 'dead' || state === 'failed') agree(`the error of ${what}`, error?.name, end!.error)
    const runOf = ({ attempts: most = 3, priority = 0, backoff }: Task['options']) => [
      most,
      priority,
      backoff?.delayMs,
    ]
    agree(`the options of ${what}`, runOf(info.options!), runOf(task.options))
    if (state === 'running' || state === 'succeeded')
      agree(`whether ${what} shows its start`, info.startedAtMs! >= info.addedAtMs, true)
    agree(`the history of ${what}`, info.history.flatMap(wordOf), task.history)
    if (!isLive(task)) return
    // The guide does not say what the journal shows of a wait whose event has gone to another wait. A task that waits for
    // its turn records the ends of its periods when it begins.
    const isHidden = ({ call, hasLost }: Entry): boolean =>
      (call.kind === 'waitFor' && hasLost === true) ||
      ((call.kind === 'waitFor' || call.kind === 'sleep') && info.state !== 'parked')
    const isShown = ({ name }: { name: string }): boolean =>
      !task.journal.some(entry => entry.name === name && isHidden(entry))
    agree(
      `the journal of ${what}`,
      Object.fromEntries(steps.filter(isShown).map(({ name, value, error }) => [name, error?.name ?? value])),
      Object.fromEntries(
        task.journal.filter(isShown).map(({ name, end }) => [name, end?.error ?? valueOf(end)]),
      ),
    )
  }
}

interface Seen {
  readonly infos: ReadonlyMap<Handle, QueuedTaskInfo | undefined>
  readonly queues: readonly {
    readonly queue: Queue
    readonly stats: QueueStats
    readonly listed: readonly QueuedTaskInfo[]
  }[]
}

function wordOf(entry: HistoryEntry): string | [] {
  if (entry.type !== 'attempt') return entry.type === 'action' ? entry.action : entry.type
  return entry.error?.name ?? (entry.state === 'succeeded' ? entry.state : [])
}

export function valueOf(end: End | undefined): unknown {
  return end !== undefined && 'value' in end ? end.value : undefined
}
