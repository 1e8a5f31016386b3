import type { ActiveJobState } from '../../src/jobs/job-record.ts'
import type { JobOptions } from '../../src/jobs/job-options.ts'
import { choose } from './seeds.ts'
import { SimulatedJobStore } from './simulated-job-store.ts'
import { SimulatedLeader } from './simulated-leader.ts'
import type { TaskBehaviour } from './simulated-thread.ts'
import { SimulatedWorker } from './simulated-worker.ts'

export interface SimulationOptions {
  readonly taskCount: number
  readonly job: Partial<JobOptions>
  /** How often the failed tasks of the finished job are tried again. Default 0. */
  readonly retries?: number
  readonly behaviour: (index: number) => TaskBehaviour
  /** Whether there is only one node. A task that kills its worker then also kills the leader. Default `false`. */
  readonly alone?: boolean
  /** Returns numbers in [0, 1). All choices depend on them, so the same seed repeats a run. */
  readonly random: () => number
}

/** Longer than any run, so that workers that leave can finish. */
const LEAVE_MS = 10_000_000
const MAX_FAULT_MS = 5_000
/** Twice the longest wait of the machines, which is the rest of a sick worker. */
const MAX_IDLE_MS = 120_000

/**
 * Runs the machines of leaders and workers with a simulated clock, network and store. Random choices decide what happens next.
 * The simulation appoints the leaders. `under-faults.test.ts` checks the election (I1, I2) in `recipes`, and the registry (I6)
 * in `discovery`.
 */
export class SimulatedCluster {
  readonly store: SimulatedJobStore
  /** When each task was handed out by a leader that was not deposed. */
  readonly starts: number[] = []
  /** How often each task has run to its end. */
  readonly runs = new Map<number, number>()
  readonly history: string[] = []
  readonly #options: SimulationOptions
  readonly #workers: SimulatedWorker[] = []
  /** All leaders except the last are deposed, but do not know it yet. */
  #leaders: SimulatedLeader[] = []
  /** Grows with every step. Jumps to the next timer if nothing else can happen. */
  #nowMs = 0
  #activeAtMs = 0
  #faultsEndAtMs = 0
  #retries: number
  #workerNumber = 0

  constructor(options: SimulationOptions) {
    this.#options = options
    this.#retries = options.retries ?? 0
    this.store = new SimulatedJobStore(options.taskCount, options.job)
    for (let i = 0; i < (options.alone === true ? 1 : 3); i++) this.#addWorker()
    this.#appointLeader()
  }

  /** Does a random step without a fault. Returns `false` if nothing is left to do. Throws if the cluster is stuck. */
  progress(): boolean {
    this.#nowMs++
    this.#leaders = this.#leaders.filter(({ hasEnded }) => !hasEnded)
    const actions: (() => void)[] = []
    for (const process of [...this.#leaders, ...this.#workers]) actions.push(...process.actions())
    if (actions.length > 0) this.#activeAtMs = this.#nowMs
    for (const worker of this.#workers)
      if (Math.max(worker.wakeAtMs, worker.frozenUntilMs) <= this.#nowMs) actions.push(() => worker.wake())
    // Leaders and workers wake regularly, so their timers do not count as activity.
    for (const leader of this.#leaders) if (leader.wakeAtMs <= this.#nowMs) actions.push(() => leader.wake())
    if (actions.length > 0) choose(this.#options.random, actions)()
    else if (this.store.state === 'paused') this.changeJob('submitted')
    else if (this.#unfinished() !== undefined) this.#wait()
    else if (this.#retries > 0) this.#retry()
    else return false
    return true
  }

  /** Causes a random fault. */
  fault(): void {
    const { random, alone = false } = this.#options
    const worker = choose(random, this.#workers)
    const leader = this.#leaders.at(-1)!
    const untilMs = this.#nowMs + Math.ceil(random() ** 3 * MAX_FAULT_MS)
    this.#faultsEndAtMs = Math.max(this.#faultsEndAtMs, untilMs)
    const silence = (how: 'frozenUntilMs' | 'cutOffUntilMs'): void => {
      worker[how] = untilMs
      if (random() < 0.5) leader.giveUp(worker.id)
    }
    const faults: Record<string, () => unknown> = {
      'the link breaks': () => worker.link?.break(),
      'messages are repeated': () => this.#workers.forEach(({ link }) => link?.repeat()),
      'the worker dies': () => this.#kill(worker),
      'the leader dies': () => this.#replaceLeader(),
      'the leader freezes': () => (leader.frozenUntilMs = untilMs),
      'the leader is cut off from the store': () => (leader.cutOffUntilMs = untilMs),
      'the job changes': () => this.changeJob(this.store.state === 'paused' ? 'submitted' : 'paused'),
      ...(!alone && {
        'a worker joins': () => this.#addWorker(),
        'a worker leaves': () => this.replaceWorker(),
        'the worker freezes': () => silence('frozenUntilMs'),
        'the worker is cut off': () => silence('cutOffUntilMs'),
        'the leader is deposed': () => {
          leader.endsAtMs = untilMs
          this.#appointLeader()
        },
      }),
    }
    const [name, cause] = choose(random, Object.entries(faults))
    this.#note(`${name} (${worker.id}, until ${untilMs} ms)`)
    cause()
  }

  /** Lets a worker leave in order, and adds another worker. */
  replaceWorker(): void {
    const worker = choose(this.#options.random, this.#workers)
    if (worker.machine.isLeaving || this.#nowMs < worker.frozenUntilMs) return
    this.#note(`${worker.id} leaves`)
    this.#addWorker()
    worker.leave(LEAVE_MS)
  }

  changeJob(state: ActiveJobState): void {
    if (this.store.state === 'cancelling') return
    this.#note(`the job is ${state}`)
    this.store.state = state
  }

  /** Returns the reason why the run must continue. */
  #unfinished(): string | undefined {
    if (this.#nowMs < this.#faultsEndAtMs) return 'a fault lasts'
    if (this.store.end === undefined) return 'the job does not end'
    for (const { id, machine } of this.#workers) {
      if (machine.inspect().held > 0) return `${id} still holds tasks`
      if (machine.isLeaving) return `${id} cannot leave`
    }
    return undefined
  }

  #wait(): void {
    if (this.#nowMs - this.#activeAtMs > MAX_IDLE_MS) throw new Error(`no progress: ${this.#unfinished()}`)
    const times = [
      this.#faultsEndAtMs,
      ...this.#leaders.flatMap(({ wakeAtMs, endsAtMs }) => [wakeAtMs, endsAtMs]),
      ...this.#workers.map(({ wakeAtMs }) => wakeAtMs),
      ...[...this.#leaders, ...this.#workers].flatMap(each => [each.frozenUntilMs, each.cutOffUntilMs]),
    ]
    // The next step adds the last millisecond.
    this.#nowMs =
      Math.ceil(Math.min(this.#nowMs + MAX_IDLE_MS, ...times.filter(atMs => atMs > this.#nowMs))) - 1
  }

  #retry(): void {
    this.#note('the failed tasks are retried')
    this.#retries--
    this.store.reopen()
    this.#leaders.at(-1)!.loadJob()
  }

  #addWorker(): void {
    const { behaviour, random, alone = false } = this.#options
    const incarnation = `w${++this.#workerNumber}`
    const worker: SimulatedWorker = new SimulatedWorker(alone ? 'self' : incarnation, incarnation, {
      behaviour,
      random,
      runs: this.runs,
      nowMs: () => this.#nowMs,
      onKilled: () => this.#kill(worker),
      onLeft: () => this.#remove(worker),
    })
    this.#workers.push(worker)
  }

  #remove(worker: SimulatedWorker): void {
    this.#note(`${worker.id} is gone`)
    this.#workers.splice(this.#workers.indexOf(worker), 1)
    worker.link?.close()
  }

  #kill(worker: SimulatedWorker): void {
    worker.link?.break()
    this.#remove(worker)
    this.#addWorker()
    if (this.#options.alone === true) this.#replaceLeader()
  }

  #replaceLeader(): void {
    this.#leaders.at(-1)!.end()
    this.#appointLeader()
  }

  #appointLeader(): void {
    const { store, starts } = this
    const { random } = this.#options
    this.#leaders.push(
      new SimulatedLeader({ store, starts, random, workers: this.#workers, nowMs: () => this.#nowMs }),
    )
  }

  #note(what: string): void {
    this.history.push(`${this.#nowMs} ms: ${what}`)
  }
}
