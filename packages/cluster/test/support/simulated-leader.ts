import { assert } from '@conclave/core'
import { DispatchMachine } from '../../src/dispatch/dispatch-machine.ts'
import type { JobBacklog } from '../../src/jobs/job-backlog.ts'
import type { ActiveJobState } from '../../src/jobs/job-record.ts'
import type { JobWrite } from '../../src/jobs/job-write.ts'
import { backlogOf } from '../../src/jobs/static-backlog.ts'
import type { AttemptResult } from '../../src/base/tasks/outcome.ts'
import type { Effect, Event } from './dispatch-driver.ts'
import { JOB, type SimulatedJobStore } from './simulated-job-store.ts'
import { SimulatedLink, type ToLeader } from './simulated-link.ts'
import type { SimulatedWorker } from './simulated-worker.ts'

export interface LeaderHost {
  readonly store: SimulatedJobStore
  readonly workers: readonly SimulatedWorker[]
  readonly random: () => number
  readonly nowMs: () => number
  /** When each task was handed out. */
  readonly starts: number[]
}

const STATES = { submitted: 'open', paused: 'paused', cancelling: 'cancelled' } as const

/** Runs a `DispatchMachine` for one term. A new term deposes all earlier leaders. */
export class SimulatedLeader {
  frozenUntilMs = 0
  /** The leader cannot reach the store until this time. It still reaches its workers. */
  cutOffUntilMs = 0
  /** When a deposed leader notices the end of its lease. */
  endsAtMs = Infinity
  hasEnded = false
  readonly #host: LeaderHost
  readonly #machine = new DispatchMachine<JobWrite>()
  readonly #fencingToken: number
  readonly #links = new Map<string, SimulatedLink>()
  /** The workers that the machine knows. */
  readonly #known = new Map<string, 'linked' | 'unlinked'>()
  /** The write in flight, and then its reply. */
  #writing: readonly JobWrite[] | 'applied' | undefined
  #backlog: JobBacklog | undefined
  #zxid = 0n
  #jobState: ActiveJobState | undefined

  constructor(host: LeaderHost) {
    this.#host = host
    this.#fencingToken = host.store.fencingToken = ++host.store.zxid
    if (host.store.end === undefined) this.loadJob()
    for (const { id } of host.workers) this.#step({ type: 'workerFound', workerId: id })
    this.#step({ type: 'registryRead' })
  }

  get wakeAtMs(): number {
    return Math.max(this.#machine.wakeAtMs, this.frozenUntilMs)
  }

  get #isDeposed(): boolean {
    return this.#fencingToken < this.#host.store.fencingToken
  }

  /** Returns the steps that the leader can do now, except for `wake`. */
  actions(): (() => void)[] {
    const { workers, store } = this.#host
    const nowMs = this.#host.nowMs()
    if (nowMs < this.frozenUntilMs) return []
    const actions: (() => void)[] = []
    if (nowMs >= this.endsAtMs) actions.push(() => this.end())
    for (const worker of workers) {
      const answers = nowMs >= Math.max(worker.frozenUntilMs, worker.cutOffUntilMs)
      if (answers && !this.#links.has(worker.id) && worker.fencingToken <= this.#fencingToken)
        actions.push(() => this.#connect(worker))
    }
    for (const [workerId, { toLeader }] of this.#links) {
      if (toLeader.length > 0 && !workers.some(each => each.id === workerId && nowMs < each.cutOffUntilMs))
        actions.push(() => this.#receive(workerId, toLeader.shift()!))
    }
    for (const [workerId, state] of this.#known)
      if (state === 'unlinked') actions.push(() => this.#forget(workerId))
    if (nowMs < this.cutOffUntilMs) return actions
    if (this.#writing !== undefined) actions.push(() => this.#continueWrite())
    if (!this.#isDeposed && this.#jobState !== store.state) actions.push(() => this.#readJobState())
    return actions
  }

  wake(): void {
    this.#step({ type: 'woke' })
    assert(this.#machine.wakeAtMs > this.#host.nowMs(), 'the next timer of the leader is in the future')
  }

  loadJob(): void {
    const { store } = this.#host
    this.#jobState = store.state
    const job = store.load()
    const backlog = backlogOf(job, this.#host.nowMs(), {
      float: this.#host.random,
      bytes: length => new Uint8Array(length),
    })
    this.#backlog = backlog
    backlog.change(STATES[store.state])
    this.#step({ type: 'backlogAdded', backlog, writer: backlog, begun: job.begun })
  }

  /** Ends the link to a worker. The worker notices this later. */
  giveUp(workerId: string): void {
    if (this.#host.nowMs() < this.frozenUntilMs) return
    this.#links.get(workerId)?.break()
    this.#links.delete(workerId)
    if (this.#known.get(workerId) !== 'linked') return
    this.#known.set(workerId, 'unlinked')
    this.#step({ type: 'workerUnlinked', workerId })
  }

  end(): void {
    this.hasEnded = true
    for (const link of this.#links.values()) link.break()
  }

  #readJobState(): void {
    this.#jobState = this.#host.store.state
    this.#backlog?.change(STATES[this.#jobState])
    this.#step({ type: 'backlogChanged', backlogId: JOB })
  }

  #connect(worker: SimulatedWorker): void {
    const link = new SimulatedLink(this.#host.random)
    this.#links.set(worker.id, link)
    worker.accept(link, this.#fencingToken)
  }

  #forget(workerId: string): void {
    this.#known.delete(workerId)
    this.#step({ type: 'workerGone', workerId })
  }

  #receive(workerId: string, message: ToLeader): void {
    if (message.type === 'closed') return this.giveUp(workerId)
    if (message.type === 'workerLinked') this.#known.set(workerId, 'linked')
    this.#step(message)
  }

  #continueWrite(): void {
    if (this.#writing === 'applied') {
      this.#writing = undefined
      return this.#step({ type: 'recorded', zxid: this.#zxid })
    }
    if (this.#isDeposed) return this.end()
    for (const write of this.#writing!) this.#host.store.apply(write, this.#host.nowMs())
    this.#zxid = BigInt(++this.#host.store.zxid)
    this.#writing = 'applied'
  }

  #step(event: Event): void {
    for (const effect of this.#machine.step({ ...event, nowMs: this.#host.nowMs() })) {
      if (event.type === 'results' && effect.type === 'release')
        this.#checkRelease(event.results, effect.indexes)
      this.#perform(effect)
    }
    this.#machine.validate()
  }

  #checkRelease(results: readonly AttemptResult[], released: readonly number[]): void {
    for (const { index, end } of results) {
      // Under a limit, the leader waits for the other worker that has the task.
      if (this.#backlog?.isLimited && this.#machine.holdings.holderOf(JOB, index) !== undefined) continue
      if (end === 'succeeded' && released.includes(index))
        assert(this.#host.store.recorded.has(index), 'a result is durable before its release')
    }
  }

  #perform(effect: Effect): void {
    const { store, starts, nowMs } = this.#host
    if (effect.type === 'record') {
      assert(this.#writing === undefined, 'one write at a time')
      this.#writing = effect.writes
      return
    }
    if ('begun' in effect && effect.begun !== undefined) store.keepBegun(effect.begun)
    if (effect.type === 'keepBegun' || effect.type === 'stalled') return
    if (effect.type === 'assign' && !this.#isDeposed) {
      const token = Math.max(this.#fencingToken, Number(effect.fencingToken ?? 0n))
      for (const item of effect.items) {
        starts.push(nowMs())
        store.checkStart(item, token)
      }
    }
    if (this.#known.get(effect.workerId) === 'linked') this.#links.get(effect.workerId)!.sendToWorker(effect)
  }
}
