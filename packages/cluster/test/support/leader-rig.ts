import type { JobOptions } from '../../src/jobs/job-options.ts'
import { QueueMachine } from '../../src/queues/machine/queue-machine.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { decodeRecords } from '../../src/queues/ledger/records.ts'
import type { Frame } from '../../src/queues/model/messages.ts'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import type { Begun } from '../../src/base/znodes/segment.ts'
import type { AttemptEnd } from '../../src/base/tasks/outcome.ts'
import { kindOf, placingOf, type AllTaskOptions } from '../../src/base/tasks/queue-options.ts'
import type { TaskId, Ticket } from '../../src/base/tasks/task-id.ts'
import { Driver, type Assign, type Effect, type Event } from './dispatch-driver.ts'
import { JOB, SimulatedJobStore } from './simulated-job-store.ts'

export const TASK_NAMES = ['work', 'a', 'b', 'c']
const EPOCH_MS = 1_000_000

/** An attempt that a worker has got. */
export interface Started {
  readonly assignment: Assign
  readonly index: number
  readonly attempt: number
  /** Counts the tasks from 0, in the order of their adds. */
  readonly number: number
}

export type NewTask = AllTaskOptions & { readonly task?: string; readonly queue?: string }

/** The pure machines of a leader, with one job and any queues, on servers that confirm each write at once. */
export class LeaderRig {
  /** Every attempt so far. */
  readonly started: Started[] = []
  /** The attempts that have not ended, the oldest first. */
  running: Started[] = []
  driver = new Driver()
  ledger = new Ledger()
  queues: QueueMachine
  #job: SimulatedJobStore | undefined
  readonly #commits: (readonly string[])[] = []
  readonly #reportingSlots = new Map<string, number>()
  #frames = 0
  #tasks = 0

  constructor() {
    this.queues = this.#lead()
  }

  /** How many tasks have failed for good. */
  get failed(): number {
    const totals = new Set([...this.ledger.catalogue.kinds.values()].map(kind => kind.totals))
    const ofJob = [...(this.#job?.recorded.values() ?? [])].filter(({ end }) => end === 'failed').length
    return [...totals].reduce((sum, { failed }) => sum + failed, ofJob)
  }

  /** What a worker with all running attempts says when it links. */
  get held() {
    return this.running.map(({ assignment, index, attempt }) => ({
      backlogId: assignment.spec.id,
      items: [[index, attempt] as const],
    }))
  }

  /** Starts tasks as a job, or in a queue. The limits of a job become the settings of the queue. */
  start(place: 'job' | 'queue', count: number, options: Partial<JobOptions> = {}): void {
    if (place === 'job') {
      this.#job = new SimulatedJobStore(count, options)
      return this.#perform(this.driver.load(this.#job.load()))
    }
    const { concurrency = null, rateLimit = null } = options
    this.configure({ concurrency, rateLimit })
    this.add(new Array<NewTask>(count).fill(options))
  }

  add(tasks: readonly NewTask[]): void {
    const kinds = tasks.map(each => kindOf(each.queue ?? 'q', each.task ?? 'work', each))
    const items = tasks.map((each, at): Frame['items'][number] => {
      const placing = placingOf(each)
      return placing === undefined ? at : [at, placing]
    })
    this.#send(
      { kinds, items },
      tasks.map(() => String(this.#tasks++)),
    )
  }

  configure(changes: QueueChanges, queue = 'q'): void {
    this.#send({ kinds: [], items: [{ type: 'configure', queue, changes }] }, [''])
  }

  /** The worker reports the start of its oldest attempts, one for each slot. With `isMute`, it reports none. */
  link(
    workerId: string,
    { isMute = false, ...more }: Partial<Event & { type: 'workerLinked'; isMute: boolean }> = {},
  ): void {
    this.#reportingSlots.set(workerId, isMute ? 0 : (more.slots ?? 1))
    this.#perform(this.driver.link(workerId, { tasks: TASK_NAMES, ...more }))
  }

  kill(workerId: string): void {
    this.running = this.running.filter(({ assignment }) => assignment.workerId !== workerId)
    this.step({ type: 'workerGone', workerId })
  }

  /** Ends one attempt, by default the oldest. */
  end(
    end: AttemptEnd = 'succeeded',
    runMs = 100,
    started = this.running[0]!,
    json = '{"name":"Error","message":""}',
  ): void {
    const { assignment, index, attempt } = started
    this.running.splice(this.running.indexOf(started), 1)
    const results = [{ index, attempt, end, runMs, json }]
    this.step({ type: 'results', workerId: assignment.workerId, backlogId: assignment.spec.id, results })
  }

  /** Ends attempts until none runs. Returns the numbers of all tasks in the order of their starts. */
  drain(runMs = 100): number[] {
    while (this.running.length > 0) this.end('succeeded', runMs)
    return this.started.map(({ number }) => number)
  }

  tick(afterMs: number): void {
    this.#perform(this.driver.tick(afterMs))
    this.queues.advance(() => new Map())
    this.#perform([])
  }

  step(event: Event): void {
    this.#perform(this.driver.step(event))
  }

  /** A new leader loads what is durable. No worker is linked to it. */
  takeOver(): void {
    const { nowMs } = this.driver
    this.driver = Object.assign(new Driver(), { nowMs })
    this.running = []
    this.ledger = new Ledger()
    for (const lines of this.#commits)
      for (const [record, text] of decodeRecords(lines)) this.ledger.apply(record, text)
    this.queues = this.#lead()
    this.#perform(this.#job === undefined ? [] : this.driver.load({ ...this.#job.load(), isInherited: true }))
    this.step({ type: 'workerFound', workerId: 'leader' })
    this.step({ type: 'connectFailed', workerId: 'leader' })
  }

  #lead(): QueueMachine {
    // The backlogs of a queue tell the dispatcher of their changes only after a step.
    this.driver.isChecking = false
    const ports = { now: () => EPOCH_MS + this.driver.nowMs, random: () => 1, onChange: () => {} }
    const never = { commits: Infinity, bytes: Infinity, ageMs: Infinity }
    return new QueueMachine(this.ledger, { generation: 0, commits: 0, bytes: 0 }, ports, never)
  }

  #send(content: Pick<Frame, 'kinds' | 'items'>, lines: readonly string[]): void {
    const firstId = (++this.#frames * 1e6) as TaskId
    this.queues.addFrame(1, { producer: 1, number: this.#frames, firstId, ...content }, lines)
    this.#perform([])
  }

  #perform(first: readonly Effect[]): void {
    this.#performOfDispatcher(first)
    for (let effects; (effects = this.queues.takeEffects()).length > 0;) {
      for (const effect of effects) {
        if (effect.type === 'dispatch') this.#performOfDispatcher(this.driver.step(effect.event))
        else if (effect.type === 'durable') effect.resolve()
        else if (effect.type === 'commit') this.#commits.push(effect.commit.lines)
      }
      if (effects.some(({ type }) => type === 'commit')) this.queues.committed(undefined)
    }
  }

  #performOfDispatcher(effects: readonly Effect[]): void {
    const interleaved = new Map<string, Started[]>()
    for (const effect of effects) {
      if (effect.type === 'assign') this.#assign(effect, interleaved)
      if (effect.type === 'keepBegun') this.#keepBegun(effect.backlogId, effect.begun)
      if (effect.type !== 'record') continue
      for (const write of effect.writes) this.#job!.apply(write, this.driver.nowMs)
    }
    this.#reportStarts()
    if (effects.some(({ type }) => type === 'record'))
      this.#performOfDispatcher(this.driver.step({ type: 'recorded' }))
  }

  #reportStarts(): void {
    for (const [workerId, slots] of this.#reportingSlots) {
      const own = this.running.filter(({ assignment }) => assignment.workerId === workerId)
      for (const { assignment, index } of own.slice(0, slots))
        if (assignment.spec.queue !== undefined)
          this.driver.machine.begin(workerId, [assignment.spec.id, index, 0])
    }
  }

  #keepBegun(backlogId: string, begun: Begun): void {
    if (backlogId === JOB) this.#job!.keepBegun(begun)
    else this.queues.keepBegun(backlogId, begun)
  }

  /** Like a worker, it starts interleaved tasks only when it has all of them. */
  #assign(assignment: Assign, interleaved: Map<string, Started[]>): void {
    const { tasks } = this.ledger
    const { spec, items, begun, workerId, interleaving } = assignment
    if (begun !== undefined) this.#keepBegun(spec.id, begun)
    let attempts = items.map(([index, attempt]): Started => {
      const number = spec.id === JOB ? index : Number(tasks.inputOf(tasks.rowOfTicket(index as Ticket)))
      return { assignment, index, attempt, number }
    })
    if (interleaving !== undefined) {
      const all = interleaved.get(workerId) ?? []
      for (const [at, position] of interleaving.sequence.entries()) all[position] = attempts[at]!
      interleaved.set(workerId, all)
      if (Object.keys(all).length < interleaving.total) return
      interleaved.delete(workerId)
      attempts = all
    }
    this.started.push(...attempts)
    this.running.push(...attempts)
  }
}
