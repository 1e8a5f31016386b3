import type { RunEffect, RunEvent } from '../../src/run/run-events.ts'
import { RunMachine } from '../../src/run/run-machine.ts'
import type { WorkerEffect, WorkerEvent } from '../../src/run/worker-events.ts'
import { WorkerMachine } from '../../src/run/worker-machine.ts'
import { SimulatedThread, type WorkerHost } from './simulated-thread.ts'
import type { SimulatedLink, ToWorker } from './simulated-link.ts'

/** Runs a `WorkerMachine` and a `RunMachine` with simulated threads. Half of all workers share a thread between their slots. */
export class SimulatedWorker {
  readonly id: string
  readonly machine = new WorkerMachine()
  link: SimulatedLink | undefined
  /** The highest token of any leader so far. */
  fencingToken = 0
  frozenUntilMs = 0
  cutOffUntilMs = 0
  readonly #incarnation: string
  readonly #host: WorkerHost
  readonly #slots: number
  readonly #runner: RunMachine
  readonly #threads = new Map<number, SimulatedThread>()
  /** Events for the runner, which wait while it performs effects. */
  readonly #events: RunEvent[] = []
  #nextId = 1

  constructor(id: string, incarnation: string, host: WorkerHost) {
    this.id = id
    this.#incarnation = incarnation
    this.#host = host
    const isShared = host.random() < 0.5
    this.#slots = isShared ? 5 : 2
    this.#runner = new RunMachine({
      slots: { assigned: this.#slots, call: 1, lent: 0 },
      threads: isShared ? 1 : undefined,
    })
    this.#run({ type: 'start' })
  }

  get wakeAtMs(): number {
    return Math.min(this.machine.wakeAtMs ?? Infinity, this.#runner.wakeAtMs ?? Infinity)
  }

  /** Returns the steps that the worker can do now, except for `wake`. */
  actions(): (() => void)[] {
    const nowMs = this.#host.nowMs()
    if (nowMs < this.frozenUntilMs) return []
    const actions = [...this.#threads.values()].flatMap(thread => thread.actions())
    const { link } = this
    if (link !== undefined && link.toWorker.length > 0 && nowMs >= this.cutOffUntilMs)
      actions.push(() => this.#receive(link.toWorker.shift()!))
    return actions
  }

  wake(): void {
    this.#run({ type: 'woke' })
    this.#step({ type: 'woke' })
  }

  leave(withinMs: number): void {
    this.#step({ type: 'leave', withinMs })
    this.#run({ type: 'leave', withinMs })
  }

  /** As in `Assignments`, a new link replaces an open link without the event `unlinked`. */
  accept(link: SimulatedLink, fencingToken: number): void {
    this.link?.close()
    this.link = link
    this.fencingToken = fencingToken
    link.sendToLeader({
      type: 'workerLinked',
      workerId: this.id,
      incarnation: this.#incarnation,
      slots: this.#slots,
      tasks: this.machine.isLeaving ? [] : ['tasks#work'],
      labels: [],
      isSelf: this.id === 'self',
      isReserve: this.id === 'self',
      held: this.machine.held(),
    })
    this.#step({ type: 'linked' })
  }

  #step(event: WorkerEvent): void {
    for (const effect of this.machine.step({ ...event, nowMs: this.#host.nowMs() })) this.#perform(effect)
    this.machine.validate()
  }

  #run(event: RunEvent): void {
    if (this.#events.push(event) > 1) return
    for (; this.#events.length > 0; this.#events.shift()) {
      for (const effect of this.#runner.step({ ...this.#events[0]!, nowMs: this.#host.nowMs() }))
        this.#performRun(effect)
      this.#runner.validate()
    }
  }

  #receive(message: ToWorker): void {
    switch (message.type) {
      case 'closed':
        this.link = undefined
        return this.#step({ type: 'unlinked' })
      case 'assign': {
        const { id: ownerId, task } = message.spec
        const { timeoutMs = Infinity, priority } = message
        const spec = {
          lane: 'assigned',
          ownerId,
          task,
          timeoutMs,
          priority,
          fencingToken: 0n,
          leaderToken: 0n,
        } as const
        const attempts = message.items.map(([index, number]) => ({
          id: this.#nextId++,
          spec,
          index,
          number,
          input: '0',
        }))
        return this.#step({ type: 'assigned', attempts })
      }
      case 'release':
        return this.#step({ type: 'released', backlogId: message.backlogId, indexes: message.indexes })
      case 'recall':
        this.#run({ type: 'recall', ownerIds: message.backlogIds, isStrict: message.isStrict })
        return message.isStrict && this.link?.sendToLeader({ type: 'recalled', workerId: this.id })
      case 'dismiss':
        return this.#step({ type: 'dismissed' })
      case 'drop':
        return this.#step({ type: 'dropped', backlogId: message.backlogId })
    }
  }

  #perform(effect: WorkerEffect): void {
    switch (effect.type) {
      case 'add':
      case 'cancel':
      case 'recall':
        return this.#run(effect)
      // Only queues need the starts of tasks.
      case 'sendBegun':
        return
      case 'send':
        return this.link?.sendToLeader({ ...effect, type: 'results', workerId: this.id })
      case 'sendLeaving':
        return this.link?.sendToLeader({ type: 'workerLeaving', workerId: this.id })
      case 'left':
        return this.#host.onLeft()
    }
  }

  #performRun(effect: RunEffect): void {
    if (effect.type === 'ended') return this.#step(effect)
    if (effect.type === 'startThread') {
      this.#threads.set(effect.thread, new SimulatedThread(effect, this.#host, event => this.#run(event)))
    } else if ('thread' in effect) this.#threads.get(effect.thread)!.perform(effect)
  }
}
