import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import type { RateLimit } from '../../../src/base/tasks/task-options.ts'
import {
  nameOf,
  nextRoundOf,
  REPORT,
  REPORT_PROGRAM,
  withoutFailures,
  type Call,
  type Changes,
  type NewTask,
} from './actions.ts'
import { hasFreeSlot, type Workers } from './slots.ts'
import {
  type End,
  type Entry,
  type Task,
  type Queue,
  isLive,
  hasEnded,
  expiryOf,
  isWithin,
  keyOf,
  isBehind,
  isInPlace,
  endOfStage,
  causesOf,
  isRepeated,
  count,
  DEFAULTS,
} from './records.ts'

// What the guides of queues, steps, changes and history promise, with no log, no leader and no speed. The guides leave open which
// of several tasks begins next. So the model is told of each attempt, and judges whether it may begin, or must.

export class Model {
  nowMs = 0
  /** The labels of the running workers. */
  readonly labels = new Set<string>()
  readonly queues = new Map<string, Queue>()
  readonly tasks: Task[] = []
  #ends = 0
  readonly #workers: Workers

  constructor(workers: Workers) {
    this.#workers = workers
  }

  queue(name: string): Queue {
    const totals = { added: 0, succeeded: 0, failed: 0, cancelled: 0, retried: 0 }
    if (!this.queues.has(name))
      this.queues.set(name, { name, settings: DEFAULTS, tasks: [], starts: [], totals })
    return this.queues.get(name)!
  }

  // The calls of users

  /** Returns the new task, or the earlier task with its `id` or its `dedupKey`. */
  add(queue: Queue, label: string, added: NewTask, parent?: Task): Task {
    const { id, dedupKey, debounceKey, delayMs = 0, expiresInMs = Infinity } = added.options
    const owner = queue.tasks.find(({ ownId, state }) => id !== undefined && ownId === id && state !== 'gone')
    const first = owner ?? (dedupKey === undefined ? undefined : this.#holderOf(queue, dedupKey))
    if (first !== undefined) return first
    const task: Task = {
      ...added,
      ...{ label, queue, parent, addedAtMs: this.nowMs, dueAtMs: this.nowMs + delayMs, state: 'waiting' },
      ...{
        expiresAtMs: this.nowMs + expiresInMs,
        attempts: 0,
        hasBegun: false,
        losses: 0,
        holdsDedupKey: true,
        ownId: id,
        overtakenBy: [],
        journal: [],
        history: [],
        stage: 0,
        passed: 0,
        events: [],
        runs: {},
      },
    }
    const last = queue.tasks.find(
      each =>
        isLive(each) &&
        !each.hasBegun &&
        !this.#isLate(each) &&
        each.events.length === 0 &&
        each.options.debounceKey === debounceKey,
    )
    if (debounceKey !== undefined && last !== undefined) {
      Object.assign(last, { state: 'replaced', replacedBy: task })
      queue.totals.cancelled++
    }
    for (const list of [queue.tasks, this.tasks]) list.push(task)
    queue.totals.added++
    return task
  }

  configure(queue: Queue, changes: QueueChanges): void {
    const entries = Object.entries({ ...queue.settings, ...changes }).filter(([, value]) => value !== null)
    const before = queue.settings
    queue.settings = { ...DEFAULTS, ...Object.fromEntries(entries) }
    for (const task of queue.tasks) if (hasEnded(task)) task.dueAtMs = expiryOf(task, before)
    this.#expire()
    // Order keys share their turns unless the queue has limits per key.
    if ('keyConcurrency' in changes || 'keyRateLimit' in changes)
      for (const task of queue.tasks) task.overtakenBy = []
    if ('rateLimit' in changes || 'keyRateLimit' in changes)
      for (const start of queue.starts) start.isCertain = false
  }

  cancel(task: Task): boolean {
    if (!isLive(task)) return false
    for (const each of this.tasks.filter(each => isLive(each) && isWithin(each, task)).reverse()) {
      each.holdsDedupKey = false
      each.history.push('cancel')
      this.#end(each, 'cancelled', { error: 'TaskCancelledError' })
    }
    return true
  }

  /** The task goes on from what has failed, also inside children. */
  retry(task: Task, hasNewInput = false): boolean {
    if (task.state !== 'dead') return false
    if (!hasNewInput && this.#replaceDead(task)) return true
    task.outdatedBy = undefined
    task.history.push('retry')
    for (const entry of causesOf(task)) {
      const { child } = entry
      if (child !== undefined) this.retry(child)
      if (child !== undefined && isLive(child)) entry.end = undefined
      else if (child !== undefined && child.end!.error === undefined) this.#settle(entry, child.end!)
      else task.journal = task.journal.filter(each => each !== entry)
    }
    Object.assign(task, { state: 'waiting', dueAtMs: this.nowMs, attempts: 0, losses: 0, end: undefined })
    task.queue.tasks = [...task.queue.tasks.filter(each => each !== task), task]
    this.wait(0)
    return true
  }

  /** With a new time, the task must be `waiting`, or have no state that takes a change. */
  change(task: Task, { delayMs, priority, input }: Changes): boolean {
    if (task.state !== 'dead' && (!isLive(task) || task.state === 'running')) return false
    if (delayMs !== undefined) task.dueAtMs = this.nowMs + delayMs
    if (priority !== undefined) Object.assign(task, { options: { ...task.options, priority } })
    if (input) Object.assign(task, { program: withoutFailures(task.program) })
    task.history.push('change')
    // The task may have left its line.
    for (const each of task.queue.tasks) each.overtakenBy = []
    return true
  }

  runNow(task: Task): boolean {
    return this.isDelayed(task) && this.change(task, { delayMs: 0 })
  }

  isDelayed({ state, dueAtMs }: Task): boolean {
    return state === 'waiting' && dueAtMs > this.nowMs
  }

  /** Retries a dead letter. It repeats `step`, which is alone in its stage, and all later stages. */
  retryFrom(task: Task, step: Entry): void {
    const repeated = task.journal.filter(({ stage }) => stage >= step.stage)
    for (const { child } of repeated) if (child !== undefined) this.cancel(child)
    for (const { call, end, hasLost } of repeated)
      if (call.kind === 'waitFor' && end !== undefined && end.error === undefined && !hasLost)
        task.events.push({ event: call.event, value: end.value as number })
    task.events.sort((a, b) => a.value - b.value)
    task.journal = task.journal.filter(entry => !repeated.includes(entry))
    this.retry(task, true)
  }

  /** The queue must be empty. Its outcomes stay. */
  remove(queue: Queue): void {
    for (const task of queue.tasks) Object.assign(task, { ownId: undefined, holdsDedupKey: false })
    for (const name of Object.keys(queue.totals)) Object.assign(queue.totals, { [name]: 0 })
    queue.settings = DEFAULTS
    queue.starts.length = 0
  }

  discard(task: Task): boolean {
    if (task.state !== 'dead') return false
    Object.assign(task, { state: 'gone', holdsDedupKey: false })
    return true
  }

  /** Its children stay, but those that have not ended are cancelled with it. */
  removeTask(task: Task): boolean {
    const exists = task.state !== 'gone'
    this.cancel(task)
    Object.assign(task, { state: 'gone', holdsDedupKey: false, lastState: undefined })
    return exists
  }

  /** Only a leader ends the tasks that have expired, and enforces `maxDeadLetters`. */
  trim(): void {
    for (const task of this.tasks.filter(each => each.state === 'waiting' && this.#isLate(each))) {
      task.holdsDedupKey = false
      task.queue.totals.expired = (task.queue.totals.expired ?? 0) + 1
      // A lost attempt may have succeeded.
      const wasLost = task.history.findLast(entry => entry !== 'change') === 'WorkerLostError'
      this.#end(task, 'failed', { error: wasLost ? 'WorkerLostError' : 'TaskExpiredError' })
    }
    for (const { tasks, settings } of this.queues.values()) {
      const dead = tasks
        .filter(({ state }) => state === 'dead')
        .sort((a, b) => b.ended!.order - a.ended!.order)
      for (const task of dead.slice(settings.maxDeadLetters ?? Infinity)) task.state = 'gone'
    }
  }

  /** Returns whether the task can still get the event. A dead letter keeps it for its retry. */
  send(task: Task, event: string, value: number): boolean {
    if (!isLive(task) && task.state !== 'dead') return false
    const open = task.journal
      .toSorted((a, b) => b.stage - a.stage)
      .find(({ call, end, hasLost }) => !end && !hasLost && call.kind === 'waitFor' && call.event === event)
    if (open === undefined) task.events.push({ event, value })
    else this.#settle(open, { value })
    return true
  }

  wait(ms: number): void {
    this.nowMs += ms
    for (const task of this.tasks) {
      const due = task.journal.filter(({ end, dueAtMs }) => end === undefined && dueAtMs <= this.nowMs)
      if (isLive(task))
        for (const entry of due.sort((a, b) => a.dueAtMs - b.dueAtMs))
          this.#settle(entry, entry.call.kind === 'sleep' ? { value: null } : { error: 'EventTimeoutError' })
    }
    this.#expire()
  }

  #isLate(task: Task): boolean {
    return task.expiresAtMs <= this.nowMs
  }

  #expire(): void {
    for (const task of this.tasks) if (hasEnded(task) && task.dueAtMs <= this.nowMs) task.state = 'gone'
  }

  // Attempts

  /** A new leader does not know the turns. It may record a start again whose record has died with the old leader. */
  changeLeader(): void {
    for (const task of this.tasks) task.overtakenBy = []
    for (const task of this.tasks.filter(({ state }) => state === 'running'))
      task.queue.starts.push({ key: keyOf(task), atMs: this.nowMs, isCertain: false })
  }

  /** Says what keeps a task from beginning. Without an obstacle, it `may` begin, or it `must`. */
  obstacleOf(
    task: Task,
    mood: 'may' | 'must',
    labels: ReadonlySet<string> = this.labels,
  ): string | undefined {
    const { settings, tasks, starts } = task.queue
    const key = keyOf(task)
    const running = tasks.filter(({ state }) => state === 'running')
    const isAtRate = (limit: RateLimit | undefined, list: Queue['starts']): boolean =>
      limit !== undefined &&
      list.filter(
        ({ atMs, isCertain }) => (isCertain || mood === 'must') && atMs + limit.durationMs > this.nowMs,
      ).length >= limit.max
    if (!this.statesOf(task).includes('waiting')) return `it is ${task.state}`
    if (mood === 'must' && this.statesOf(task).includes('parked')) return 'it is parked'
    if (isBehind(task)) return 'an earlier task has its key'
    if (task.options.needs?.some(label => !labels.has(label))) return 'a label is missing'
    if (key !== undefined) {
      if (running.filter(each => keyOf(each) === key).length >= (settings.keyConcurrency ?? Infinity))
        return 'keyConcurrency'
      if (
        isAtRate(
          settings.keyRateLimit,
          starts.filter(start => start.key === key),
        )
      )
        return 'keyRateLimit'
    }
    if (settings.isPaused) return 'isPaused'
    if (running.length >= (settings.concurrency ?? Infinity)) return 'concurrency'
    if (isAtRate(settings.rateLimit, starts)) return 'rateLimit'
    return hasFreeSlot(task, this.tasks, this.labels, this.#workers) ? undefined : 'slots'
  }

  /** The tasks that only the slots, or the settings of their whole queue, hold back. */
  get contenders(): Task[] {
    const isHeld = (task: Task) =>
      ['isPaused', 'concurrency', 'rateLimit', 'slots'].includes(
        this.obstacleOf(task, 'must', new Set()) ?? '',
      )
    return this.tasks.filter(isHeld)
  }

  /** `task` has begun while `other` was a contender. Says why that was unfair. */
  overtake(task: Task, other: Task, usesTurn: boolean): string | undefined {
    const [priority, otherPriority] = [task, other].map(({ options }) => options.priority ?? 0)
    if (task.queue === other.queue && keyOf(task) === keyOf(other)) other.overtakenBy = []
    if (task.queue === other.queue && sharesTurn(task) && sharesTurn(other)) {
      const orderKeys = task.queue.tasks.filter(sharesTurn).map(keyOf)
      other.overtakenBy = other.overtakenBy.filter(key => orderKeys.includes(key))
    }
    // A failure task that yields keeps its turn.
    if (mayYield(other)) return undefined
    usesTurn &&= !mayYield(task)
    if (task.queue !== other.queue || priority! > otherPriority!) return undefined
    if (priority! < otherPriority!) return 'it has a lower priority'
    if (keyOf(task) === keyOf(other)) {
      const isLater = this.tasks.indexOf(task) > this.tasks.indexOf(other) && !task.history.includes('change')
      return isLater &&
        isInPlace(other) &&
        task.parent === undefined &&
        !task.history.includes('WorkerLostError')
        ? 'it was added later'
        : undefined
    }
    // A task that has waited for a label has kept its turn.
    if (!usesTurn || task.options.needs !== undefined) return undefined
    const isFirstOfKey =
      this.contenders.find(
        each =>
          each.queue === other.queue &&
          keyOf(each) === keyOf(other) &&
          each.options.priority === other.options.priority,
      ) === other
    if (isFirstOfKey && other.overtakenBy.includes(keyOf(task))) return 'its key has had its turn'
    other.overtakenBy.push(keyOf(task))
    return undefined
  }

  begin(task: Task, worker: string | undefined): void {
    Object.assign(task, { state: 'running', worker, hasBegun: true })
    task.queue.starts.push({ key: keyOf(task), atMs: this.nowMs, isCertain: true })
  }

  /** Runs an attempt from the top. It may park at any stage that waits, because it can miss the latest ends. */
  work(task: Task, parkedAt: number | undefined): void {
    const { stages, failures, isFatal } = task.program
    const values: unknown[] = []
    for (const [at, { join, calls, isCaught }] of stages.entries()) {
      task.stage = at
      let hasFailed = false
      for (const [index, call] of calls.entries()) {
        const { end } = this.#call(task, nameOf(at, index), call)
        // A pool begins one more call before the task learns of a failure.
        if (join === 'pool' && hasFailed) break
        hasFailed = end?.error !== undefined
      }
      const end = endOfStage(task)
      const [first] = calls
      if (end === undefined || (at === parkedAt && first!.kind !== 'step'))
        return void Object.assign(task, { state: 'parked', attempts: 0, losses: 0 })
      if (join === 'race') this.#endRace(task, end)
      if (end.error !== undefined && !isCaught) return this.#fail(task, end.error, !isRepeated(first!))
      task.passed = Math.max(task.passed, at < stages.length - 1 || end.error ? end.order : 0)
      if (end.error !== undefined) {
        const undo = this.#call(task, nameOf(at, 'undo'), { kind: 'step', failures: 0 })
        if (at < stages.length - 1) task.passed = Math.max(task.passed, undo.end!.order)
      }
      values.push(end.error ?? end.value)
    }
    task.stage = stages.length
    if (count(task, 'end') <= failures)
      return this.#fail(task, isFatal ? 'UnrecoverableError' : 'Error', isFatal)
    const program = nextRoundOf(task.program)
    if (program !== undefined) {
      task.history.push('restart')
      return void Object.assign(task, {
        program,
        state: 'waiting',
        dueAtMs: this.nowMs,
        attempts: 0,
        losses: 0,
        journal: [],
      })
    }
    task.attempts++
    task.history.push('succeeded')
    for (const each of task.queue.tasks)
      if (each.state === 'dead' && this.#outdates(task, each)) each.outdatedBy ??= task
    this.#end(task, 'succeeded', { value: [task.label, ...values] })
  }

  timeOut(task: Task): void {
    this.#fail(task, 'TaskTimeoutError', false)
  }

  /** The worker of an attempt has died. The next attempt needs no backoff. */
  lose(task: Task): void {
    const { journal } = task
    if (task.losses++ < (task.options.maxLosses ?? 0)) task.attempts--
    this.#fail(task, 'WorkerLostError', false)
    if (isLive(task)) Object.assign(task, { journal, dueAtMs: this.nowMs })
  }

  // What users see

  /** A parked task that has news may run again, even if it will only park again. */
  statesOf(task: Task): readonly string[] {
    if (task.state === 'waiting')
      return [task.dueAtMs > this.nowMs && !isBehind(task) ? 'delayed' : 'waiting']
    if (task.state !== 'parked') return [task.state]
    if (endOfStage(task) !== undefined) return ['waiting']
    return task.journal.some(({ end }) => end !== undefined) ? ['parked', 'waiting'] : ['parked']
  }

  #call(task: Task, name: string, call: Call): Entry {
    const known = task.journal.find(entry => entry.name === name)
    if (known !== undefined) return known
    const forMs = call.kind === 'sleep' ? call.ms : call.kind === 'waitFor' ? call.timeoutMs : Infinity
    const entry: Entry = { name, stage: task.stage, call, dueAtMs: this.nowMs + forMs }
    task.journal.push(entry)
    if (call.kind === 'step') {
      let run = count(task, name)
      for (let left = (call.attempts ?? 1) - 1; left > 0 && run <= call.failures; left--) {
        run = count(task, name)
        task.queue.totals.retried++
      }
      if (run > call.failures) task.attempts = task.losses = 0
      this.#settle(entry, run > call.failures ? { value: run } : { error: 'StepError' })
    } else if (call.kind === 'spawn')
      entry.child = this.add(
        this.queue(call.queue ?? task.queue.name),
        `${task.label}/${name}`,
        call.task,
        task,
      )
    else if (call.kind === 'waitFor') {
      const at = task.events.findIndex(({ event }) => event === call.event)
      if (at >= 0) this.#settle(entry, { value: task.events.splice(at, 1)[0]!.value })
    }
    if (call.kind !== 'step' || entry.end!.error === undefined) task.expiresAtMs = Infinity
    return entry
  }

  /** The losers take no events, and give back those that they have taken. */
  #endRace(task: Task, winner: End): void {
    for (const entry of task.journal.filter(
      ({ stage, end, hasLost }) => stage === task.stage && end !== winner && !hasLost,
    )) {
      const { call, end } = entry
      entry.hasLost = true
      if (call.kind === 'waitFor' && end !== undefined && end.error === undefined)
        task.events.push({ event: call.event, value: end.value as number })
    }
    task.events.sort((a, b) => a.value - b.value)
  }

  #settle(entry: Entry, end: End): void {
    entry.end = { ...end, order: ++this.#ends }
  }

  #fail(task: Task, error: string, isFinal: boolean): void {
    const { attempts = 3, backoff, deadLetterMs = task.queue.settings.deadLetterMs } = task.options
    task.history.push(error)
    if (++task.attempts >= attempts || isFinal)
      return this.#end(task, deadLetterMs === 0 ? 'failed' : 'dead', { error })
    const repeated = causesOf(task).filter(({ call }) => isRepeated(call))
    task.journal = task.journal.filter(entry => !repeated.includes(entry))
    Object.assign(task, { state: 'waiting', dueAtMs: this.nowMs + (backoff?.delayMs ?? 0) })
    task.queue.totals.retried++
  }

  #end(task: Task, state: 'succeeded' | 'failed' | 'dead' | 'cancelled', end: End): void {
    const { totals } = task.queue
    Object.assign(task, {
      state,
      end,
      expiresAtMs: Infinity,
      ended: { atMs: this.nowMs, order: ++this.#ends },
    })
    task.dueAtMs = expiryOf(task)
    if (task.dueAtMs === this.nowMs) Object.assign(task, { state: 'gone', lastState: state })
    totals[state === 'dead' ? 'failed' : state]++
    const entry = task.parent?.journal.find(({ child }) => child === task)
    if (entry !== undefined && entry.end === undefined) this.#settle(entry, end)
    const { failureTask } = task.queue.settings
    if (failureTask === undefined || task.reports !== undefined || (state !== 'dead' && state !== 'failed'))
      return
    const report = { name: failureTask.task, options: {}, program: REPORT_PROGRAM }
    this.add(this.queue(failureTask.queue ?? task.queue.name), REPORT, report).reports = {
      task,
      error: end.error!,
    }
  }

  /** The guide leaves open in which order tasks that fail together get their failure tasks. */
  moveToEnd(task: Task): void {
    for (const list of [task.queue.tasks, this.tasks]) list.push(...list.splice(list.indexOf(task), 1))
  }

  /** The last change wins, also against a retry. */
  #replaceDead(task: Task): boolean {
    const replacedBy =
      task.queue.tasks.findLast(each => isLive(each) && this.#outdates(each, task)) ?? task.outdatedBy
    if (replacedBy === undefined) return false
    Object.assign(task, { state: 'replaced', replacedBy })
    task.queue.totals.cancelled++
    return true
  }

  #outdates(task: Task, other: Task): boolean {
    const key = task.options.debounceKey
    return (
      key !== undefined &&
      key === other.options.debounceKey &&
      this.tasks.indexOf(task) > this.tasks.indexOf(other)
    )
  }

  #holderOf(queue: Queue, key: string): Task | undefined {
    const holders = queue.tasks.filter(
      task => task.options.dedupKey === key && task.holdsDedupKey && !this.#isLate(task),
    )
    return (
      holders.find(isLive) ?? holders.find(task => this.nowMs < task.addedAtMs + (task.options.dedupMs ?? 0))
    )
  }
}

/** Without limits per key, all order keys together get one turn beside each other key. */
function sharesTurn({ options, queue: { settings } }: Task): boolean {
  const hasLimits = (settings.keyConcurrency ?? settings.keyRateLimit) !== undefined
  return !hasLimits && options.key === undefined && options.orderKey !== undefined
}

/** Under a rate limit, a failure task waits behind the tasks that can expire. */
function mayYield({ reports, queue }: Task): boolean {
  const hasExpiry = queue.tasks.some(({ options }) => options.expiresInMs !== undefined)
  return reports !== undefined && queue.settings.rateLimit !== undefined && hasExpiry
}
