import { seededRandom } from '@conclave/testing'
import type { BacklogSpec } from '../../src/dispatch/backlog.ts'
import { WorkerLoad } from '../../src/dispatch/worker-load.ts'
import { FleetMachine, type FleetEvent } from '../../src/fleet/control/fleet-machine.ts'
import { neededNodes } from '../../src/fleet/control/needed-nodes.ts'
import type { FrameItem } from '../../src/queues/model/messages.ts'
import type { FleetTarget } from '../../src/fleet/records/fleet-records.ts'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import { SimulatedKeda } from './simulated-keda.ts'
import { bareMachine, KIND } from './queues/bare-machine.ts'

export const SLOTS = 4
const START_SECONDS = 3
const SPEC: BacklogSpec = {
  ...KIND,
  id: 'q',
  logFields: {},
  needs: [],
  hasOneAttempt: false,
  order: undefined,
}

interface Node {
  readonly name: string
  readonly upAt: number
  readonly load: WorkerLoad
  running: { readonly endsAt: number; readonly end: () => void }[]
}

/** A part of the day. All times are in seconds. */
export interface Period {
  readonly seconds: number
  readonly taskSeconds: number
  readonly limits?: QueueChanges
  readonly isPaused?: boolean
  /** The tasks that arrive in this second of the period. */
  readonly adds?: (second: number, random: () => number) => readonly FrameItem[]
}

interface Setup {
  readonly slots?: number
  /** KEDA follows this metric, in the place of `conclave scale`. */
  readonly keda?: 'demand' | 'usableSlots' | undefined
}

/** Joins the real queues, their figure, and the fleet's decisions, in steps of a second. The agent and the workers are simulated. */
export class SimulatedDay {
  abortedTasks = 0
  readonly #queues = bareMachine()
  readonly #fleet = new FleetMachine()
  readonly #random = seededRandom(1)
  readonly #slots: number
  readonly #keda: SimulatedKeda
  readonly #metric: Setup['keda']
  readonly #maxSlots: number
  /** By place. */
  readonly #nodes: Node[] = []
  /** When each task was added. They begin in this order. */
  readonly #addedAt: number[] = []
  /** The tasks of pods that finish them within their grace period. */
  #terminating: Node['running'] = []
  #begun = 0
  #retiring: ReadonlySet<string> = new Set()
  #planned = 0
  #now = 0

  constructor(target: FleetTarget, { slots = SLOTS, keda }: Setup = {}) {
    this.#slots = slots
    this.#keda = new SimulatedKeda(target, slots)
    this.#metric = keda
    this.#maxSlots = target.max * this.#slots
    this.#step({ type: 'settings', settings: { target, drained: [] } })
  }

  get waiting(): number {
    return this.#queues.machine.inspection.stats('q', () => undefined)[0]!.waiting
  }

  /** `ideal`: the slot-seconds of the tasks themselves. `wait`: the longest from an add to its start. `lag`: the longest time in which tasks lacked a slot below the maximum. */
  play({ seconds, taskSeconds, isPaused = false, adds, limits }: Period) {
    const sums = { used: 0, ideal: 0, wait: 0, lag: 0, changes: 0, mostNodes: 0 }
    this.#queues.configure({ isPaused, ...limits })
    for (let second = 0, lag = 0; second < seconds; second++) {
      const before = this.#planned
      this.#now++
      this.#queues.clock.nowMs += 1_000
      if (limits !== undefined) this.#queues.machine.advance(() => new Map())
      const items = adds?.(second, () => this.#random.float()) ?? []
      if (items.length > 0) this.#queues.add(items)
      this.#addedAt.push(...items.map(() => this.#now))
      const begun = this.#work(taskSeconds, isPaused)
      if (begun > 0) sums.wait = Math.max(sums.wait, this.#now - this.#addedAt[this.#begun]!)
      this.#begun += begun
      const usable = this.#sample()
      this.#followPlan()
      const running = this.#nodes.reduce((sum, node) => sum + node.running.length, 0)
      lag = running < Math.min(usable, this.#maxSlots) ? lag + 1 : 0
      sums.used += this.#nodes.length * this.#slots
      sums.ideal += running
      sums.lag = Math.max(sums.lag, lag)
      sums.changes += Number(this.#planned !== before)
      sums.mostNodes = Math.max(sums.mostNodes, this.#nodes.length)
    }
    return sums
  }

  get #up(): Node[] {
    return this.#nodes.filter(({ upAt }) => upAt <= this.#now)
  }

  /** Returns how many tasks have begun. */
  #work(taskSeconds: number, isPaused: boolean): number {
    this.#terminating = this.#terminating.filter(({ endsAt, end }) => endsAt > this.#now || end())
    for (const node of this.#nodes)
      node.running = node.running.filter(({ endsAt, end }) => endsAt > this.#now || end())
    const able = isPaused ? [] : this.#up.filter(({ name }) => !this.#retiring.has(name))
    for (let begun = 0; ; begun++) {
      // The highest place is the worst choice for a shrink.
      const node = able.findLast(({ running }) => running.length < this.#slots)
      if (this.#queues.backlogs[0]?.readyCount() === 0) return begun
      const end = node && this.#queues.start()
      if (end === undefined) return begun
      node!.running.push({ endsAt: this.#now + taskSeconds, end: () => end({ runMs: 1_000 * taskSeconds }) })
    }
  }

  #sample(): number {
    const { ledger, machine } = this.#queues
    if (this.#metric !== undefined) {
      const stats = machine.inspection.stats('q', () => undefined)[0]!
      this.#planned = this.#keda.step(this.#now, stats[this.#metric]!)
      this.#terminating.push(...this.#nodes.splice(this.#planned).flatMap(({ running }) => running))
      return stats.usableSlots!
    }
    const demand = machine.inspection.demand(Array.from(ledger.catalogue.kinds.values(), ({ id }) => id))
    const up = this.#up
    const copies = up.map(({ name }, place) => ({ name, place, state: 'up' as const, isNode: true }))
    const work = { workers: up.map(({ load }) => load), backlogs: [SPEC], demand: () => demand }
    this.#step({
      type: 'agents',
      agents: [{ agentId: 'a', host: 'a', capacity: 1, nodes: up.length, copies }],
    })
    this.#step({
      type: 'load',
      needed: neededNodes(work, new Map(up.map(({ name }) => [name, name]))),
      occupied: new Set(up.flatMap(({ name, running }) => (running.length > 0 ? name : []))),
    })
    return demand
  }

  #followPlan(): void {
    for (const { running } of this.#nodes.splice(this.#planned)) this.abortedTasks += running.length
    while (this.#nodes.length < this.#planned) {
      const name = `node-${this.#now}-${this.#nodes.length}`
      const worker = { workerId: name, incarnation: name, slots: this.#slots, labels: [], isSelf: false }
      const load = new WorkerLoad({ ...worker, tasks: [KIND.task] })
      this.#nodes.push({ name, upAt: this.#now + START_SECONDS, load, running: [] })
    }
  }

  #step(event: FleetEvent): void {
    for (const effect of this.#fleet.step({ ...event, nowMs: this.#now * 1_000 }))
      if (effect.type === 'retire') this.#retiring = effect.nodeIds
      else this.#planned = effect.plan?.agents['a'] ?? 0
  }
}
