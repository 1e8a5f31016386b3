import { codeOf, messageOf } from '@conclave/core'
import { FIRST_LINKS_MS } from '../../../src/dispatch/worker-table.ts'
import type { Queue } from '../../../src/queues/client/queue.ts'
import type { QueuedTask } from '../../../src/queues/client/queued-task.ts'
import type { SimulatedProducer } from '../queues/simulated-producer.ts'
import {
  HOUR_MS,
  withoutFailures,
  type Action,
  type BulkMethod,
  type Changes,
  type Input,
} from './actions.ts'
import { agree, Comparison, type Handle } from './comparison.ts'
import { EventLog } from './event-log.ts'
import { Model } from './model.ts'
import { hasEnded, isLive, successorOf, type Task } from './records.ts'
import { fetchAhead, MANY_SLOTS } from './slots.ts'
import { System } from './system.ts'

/**
 * - `one leader`: nothing fails.
 * - `no leader`: a leader runs only for the actions that need it. All other calls wait in the inbox.
 * - `no link`: the caller cannot reach the leader's port, so its calls pass through the inbox.
 * - `takeovers`: leaders die between actions, before their writes, and before the replies to their writes.
 * - `handlers`: the same takeovers, but the workers are those of `queue.work`.
 * - `batches`: like `one leader`, but handlers get their tasks without steps in batches.
 * - `hub`: like `handlers`, but all calls pass through a hub, which restarts with each leader. Tunnels break, too.
 * - `shelves`, `shelves and no leader`: like the first two, but most tasks that do not run are in the store.
 */
export const MODES = [
  'one leader',
  'no leader',
  'no link',
  'takeovers',
  'handlers',
  'batches',
  'hub',
  'shelves',
  'shelves and no leader',
] as const
export type Mode = (typeof MODES)[number]

const WITHOUT_LEADER: readonly Action['type'][] = ['add', 'addMany', 'configure', 'send', 'wait']

/** A stalled worker returns its held tasks within this time. Some actions wait for that, and all do if two workers compete. */
const RECALL_MS = 200

/** Mostly, the first write of an action is its request, and the second is the answer. */
const BREAKS = [0, 2, 1, 2, 3, 0, 6]

const VERBS = {
  cancelAll: 'cancel',
  retryAll: 'retry',
  discardAll: 'discard',
  runAllNow: 'runNow',
  removeAll: 'removeTask',
} as const

/** Performs a history on the real system and on the model. Throws at the first disagreement. */
export async function play(history: readonly Action[], mode: Mode, slots = MANY_SLOTS): Promise<void> {
  using _fetching = fetchAhead()
  await using system = await System.start(
    { slots, hasHandlers: ['handlers', 'batches', 'hub'].includes(mode), takesBatches: mode === 'batches' },
    { hasShelves: mode.startsWith('shelves'), hasHub: mode === 'hub' },
  )
  const player = new Player(system, mode)
  for (const [at, action] of history.entries()) {
    try {
      await player.play(action, at)
    } catch (cause) {
      throw new Error(`${mode}, action ${at} (${action.type}): ${messageOf(cause)}`, { cause })
    }
  }
  await player.finish().catch((cause: unknown) => {
    throw new Error(`${mode}, at the end: ${messageOf(cause)}`, { cause })
  })
}

function correctedInputOf({ label, program }: Task): Input {
  return { label, program: withoutFailures(program) }
}

class Player {
  readonly #model: Model
  readonly #system: System
  readonly #mode: Mode
  readonly #comparison: Comparison
  /** A program keeps its objects, and they cache options. */
  readonly #queues = new Map<string, Queue>()
  #adds = 0
  #events: EventLog | undefined

  constructor(system: System, mode: Mode) {
    this.#system = system
    this.#model = new Model(system.workers)
    this.#mode = mode
    this.#comparison = new Comparison(this.#model, system)
    if (mode === 'no link') system.caller.toPeers.hold()
  }

  /** Whether the leader answers the caller itself. The inbox cannot know of duplicates, or of tasks that have ended. */
  get #isAnswered(): boolean {
    return ['one leader', 'batches', 'shelves', 'hub'].includes(this.#mode)
  }

  async play(action: Action, at: number): Promise<void> {
    const system = this.#system
    const hasTakeovers = ['takeovers', 'handlers', 'hub'].includes(this.#mode)
    const needsLeader = !WITHOUT_LEADER.includes(action.type)
    if (this.#mode.endsWith('no leader') && !needsLeader) {
      if (system.hasLeader) await system.killLeader()
      return system.world.passing(this.#perform(action, at))
    }
    if (hasTakeovers && at % 5 === 4 && system.world.leader !== undefined) await system.killLeader()
    await this.#ensureLeader()
    if (this.#mode === 'one leader' && this.#events === undefined) {
      this.#events = new EventLog(system)
      await system.world.advance(0)
    }
    const workersCompete = this.#model.labels.size > 0 || action.type === 'addGpuWorker'
    if (system.hasHeldTasks && (at % 4 === 1 || workersCompete)) await system.world.advance(RECALL_MS)
    const { hasHeldTasks } = system
    // A repeated `cancel` or `retry` finds its work done, and answers `false`.
    const isRepeatable = !needsLeader || action.type === 'work'
    if (hasTakeovers && at % 3 === 0 && isRepeatable) this.#killAtWrite(1 + (at % 4))
    if (system.hub !== undefined) system.hub.breaksAtWrite = isRepeatable ? BREAKS[at % BREAKS.length]! : 0
    await system.world.passing(this.#perform(action, at))
    await this.#comparison.settle(hasHeldTasks)
    for (const { id, task } of this.#comparison.handles) this.#events?.note(id, task)
    system.world.onWrite = () => 'pass'
  }

  async finish(): Promise<void> {
    await this.#ensureLeader()
    await this.#comparison.compareLists()
    if (this.#events === undefined) return
    await this.#system.world.advance(RECALL_MS)
    this.#events.compare()
  }

  async #ensureLeader(): Promise<void> {
    if (this.#system.hasLeader) return
    this.#model.changeLeader()
    await this.#system.startLeader()
    await this.#comparison.settle()
    if (!this.#mode.startsWith('shelves')) return
    // Shelving begins when the workers have reported.
    await this.#system.world.advance(2 * FIRST_LINKS_MS)
    await this.#comparison.settle()
  }

  /** Each write has two moments: before the request, and before the reply. */
  #killAtWrite(moment: number): void {
    const { world } = this.#system
    world.onWrite = leader => {
      if (--moment !== 0) return 'pass'
      this.#comparison.loseLeader()
      world.kill(leader)
      this.#system.addCandidate()
      return 'cut'
    }
  }

  async #perform(action: Action, at: number): Promise<void> {
    const [model, system] = [this.#model, this.#system]
    const { caller, observer } = system
    switch (action.type) {
      case 'add':
      case 'addMany':
        return this.#add(action)
      case 'configure':
        model.configure(model.queue(action.queue), action.changes)
        return caller.queue(action.queue).configure(action.changes)
      case 'retryDead':
      case 'discardDead': {
        const dead = model.queue(action.queue).tasks.filter(({ state }) => state === 'dead')
        for (const task of dead) model[action.type === 'retryDead' ? 'retry' : 'discard'](task)
        return agree('the number', await observer.queue(action.queue)[action.type](), dead.length)
      }
      case 'cancel':
      case 'retry':
      case 'discard':
      case 'runNow': {
        const handle = this.#choose(action.target, task => this.#fits(action.type, task))
        if (handle === undefined) return
        const task = successorOf(handle.task)
        const real = this.#real(observer, handle)
        const expected = task.state === 'gone' ? 'TASK_NOT_FOUND' : model[action.type](task)
        return agree('the answer', await real[action.type]().catch(codeOf), expected)
      }
      case 'removeTask': {
        const handle = this.#choose(action.target, task => this.#fits('removeTask', task))
        if (handle === undefined) return
        const real = this.#real(observer, handle)
        const expected = model.removeTask(successorOf(handle.task))
        return agree('the answer', await real.remove(), expected)
      }
      case 'change':
        return this.#change(action.target, action.changes)
      case 'correct':
        return this.#correct(action.target)
      case 'cancelAll':
      case 'retryAll':
      case 'discardAll':
      case 'removeAll':
      case 'runAllNow': {
        const { type, queue, filter } = action
        if (type === 'removeAll') this.#comparison.forgetStandIns()
        const count = this.#actOnAll(type, queue, filter.task)
        agree('the dry run', await observer.queue(queue)[type](filter, { dryRun: true }), count)
        return agree('the number', await observer.queue(queue)[type](filter), count)
      }
      case 'empty':
      case 'remove': {
        const count = this.#actOnAll('cancelAll', action.queue) + this.#actOnAll('discardAll', action.queue)
        if (action.type === 'remove') model.remove(model.queue(action.queue))
        return agree('the number', await observer.queue(action.queue)[action.type](), count)
      }
      case 'send': {
        const handle = this.#choose(action.target, task => isLive(task) && task.program.stages.length > 0)
        if (handle === undefined) return
        // A new leader replaces a task only when it knows that no worker has it. Until then, the task takes events.
        if (!system.hasLeader && handle.task.state === 'replaced') return
        const isTaken = model.send(handle.task, action.event, at)
        const error = await this.#real(caller, handle).send(action.event, at).catch(codeOf)
        if (this.#isAnswered || error !== undefined)
          agree('the error', error, isTaken ? undefined : 'TASK_NOT_FOUND')
        return
      }
      case 'work':
        return this.#work(action.target)
      case 'timeOut':
        return this.#timeOut(action.target)
      case 'wait':
        model.wait(HOUR_MS)
        this.#comparison.forgetStandIns()
        return system.skip(HOUR_MS)
      case 'killWorker':
        // The model has no suspects, and a failure task has only three attempts.
        if ([...this.#comparison.attempts.keys()].some(({ reports, attempts }) => reports && attempts > 0))
          return
        for (const [task, { labels }] of this.#comparison.attempts) {
          if (labels.size > 0) continue
          model.lose(task)
          this.#comparison.attempts.delete(task)
        }
        return system.replaceWorker()
      case 'addGpuWorker':
        if (!model.labels.has('gpu')) system.addWorker(['gpu'])
        model.labels.add('gpu')
    }
  }

  async #add({ type, queue, tasks }: Extract<Action, { type: 'add' | 'addMany' }>): Promise<void> {
    const real = this.#queues.get(queue) ?? this.#system.caller.queue(queue)
    this.#queues.set(queue, real)
    const inputs = tasks.map(({ program }): Input => ({ label: `t${this.#adds++}`, program }))
    const expected = tasks.map((task, at) =>
      this.#model.add(this.#model.queue(queue), inputs[at]!.label, task),
    )
    const added = await (type === 'add'
      ? Promise.all(tasks.map(({ name, options }, at) => real.add(name, inputs[at], options)))
      : real.addMany(tasks.map(({ name, options }, at) => ({ task: name, input: inputs[at], ...options }))))
    for (const [at, { id, isDuplicate }] of added.entries()) {
      const [task, { label }] = [expected[at]!, inputs[at]!]
      if (this.#isAnswered || isDuplicate) agree(`isDuplicate of ${label}`, isDuplicate, task.label !== label)
      if (isDuplicate) agree(`the id of ${label}`, id, this.#comparison.idOf(task))
      // A duplicate from the inbox may stand for a task whose result is no longer kept.
      else this.#comparison.handles.push({ id, task, hasLastResult: task.lastState !== undefined })
    }
  }

  async #change(target: number, changes: Changes): Promise<void> {
    const handle = this.#choose(target, task => isLive(task) || task.state === 'dead')
    const task = handle && successorOf(handle.task)
    // The model has no parked task with a time of its own.
    if (!task || (changes.delayMs !== undefined && (task.state === 'parked' || task.state === 'dead'))) return
    const real = this.#real(this.#system.observer, handle)
    const expected = task.state === 'gone' ? 'TASK_NOT_FOUND' : this.#model.change(task, changes)
    const input = changes.input && correctedInputOf(task)
    agree('the answer', await real.change({ ...changes, input }).catch(codeOf), expected)
  }

  async #correct(target: number): Promise<void> {
    const handle = this.#choose(target, ({ state }) => state === 'dead')
    const task = handle && successorOf(handle.task)
    if (task?.state !== 'dead') return
    const step = task.journal.find(
      ({ name, call, stage, end }) =>
        call.kind === 'step' &&
        !name.endsWith('undo') &&
        !end?.error &&
        task.program.stages[stage]!.calls.length === 1,
    )
    Object.assign(task, { program: withoutFailures(task.program) })
    if (step === undefined) this.#model.retry(task, true)
    else this.#model.retryFrom(task, step)
    const options = { input: correctedInputOf(task), fromStep: step?.name }
    agree('the answer', await this.#real(this.#system.observer, handle!).retry(options), true)
  }

  /** Acts on the model, and returns the number of the tasks. */
  #actOnAll(method: BulkMethod, queue: string, name?: string): number {
    const verb = VERBS[method]
    const tasks = this.#model
      .queue(queue)
      .tasks.filter(task => (name ?? task.name) === task.name && this.#fits(verb, task))
    for (const task of tasks) this.#model[verb](task)
    return tasks.length
  }

  #fits(verb: (typeof VERBS)[BulkMethod], task: Task): boolean {
    if (verb === 'removeTask') return isLive(task) || hasEnded(task)
    if (verb === 'runNow') return this.#model.isDelayed(task)
    return verb === 'cancel' ? isLive(task) : task.state === 'dead'
  }

  /** Users name a task by its own id, while it holds one. */
  #real(producer: SimulatedProducer, { id, task }: Handle): QueuedTask {
    const ownId = task.state === 'gone' ? undefined : task.ownId
    return ownId === undefined ? this.#system.task(producer, id) : producer.queue(task.queue.name).task(ownId)
  }

  async #work(target: number): Promise<void> {
    const running = this.#model.tasks.filter(({ state }) => state === 'running')
    const task = running[target % running.length]
    if (task === undefined) return
    const attempt = this.#comparison.attempts.get(task)!
    const together = [...this.#comparison.attempts].filter(
      ([, other]) => other === attempt || (other.batch !== undefined && other.batch === attempt.batch),
    )
    for (const [each] of together) this.#comparison.attempts.delete(each)
    attempt.release()
    for (const [, { ended }] of together) await ended
    for (const [each, { stage }] of together) this.#model.work(each, stage)
  }

  async #timeOut(target: number): Promise<void> {
    const limited = [...this.#comparison.attempts].filter(([{ options }]) => options.timeoutMs !== undefined)
    if (limited.length === 0) return
    const [task, attempt] = limited[target % limited.length]!
    this.#comparison.attempts.delete(task)
    agree('the timeout', attempt.timeOut(), task.options.timeoutMs)
    await attempt.ended
    this.#model.timeOut(task)
  }

  /** The highest target also reaches tasks that the action does not fit. */
  #choose(target: number, fits: (task: Task) => boolean): Handle | undefined {
    const handles = this.#comparison.handles.toSorted((a, b) => a.task.label.localeCompare(b.task.label))
    const candidates = target === 7 ? handles : handles.filter(({ task }) => fits(successorOf(task)))
    return candidates[target % candidates.length]
  }
}
