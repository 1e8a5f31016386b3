import { FleetMachine, type FleetEvent } from '../../src/fleet/control/fleet-machine.ts'
import { NO_PLAN, type FleetTarget } from '../../src/fleet/records/fleet-records.ts'
import { between, choose } from './seeds.ts'
import { SimulatedAgent } from './simulated-agent.ts'

/** An agent keeps this number of nodes while the plan does not name the agent. */
const OWN_SIZE = 1
export const MAX_FAULT_MS = 30_000

/** Connects the leader's `FleetMachine` to the `HealerMachine` of each host, through a simulated store. */
export class SimulatedFleet {
  readonly agents: SimulatedAgent[] = []
  nowMs = 0
  target: FleetTarget
  isBusy = false
  /** Whether the load has made the fleet shrink, and then grow. */
  hasSeenWave = false
  #hasShrunk = false
  readonly #random: () => number
  #leader = new FleetMachine()
  #leaderPausedUntilMs = 0
  #plan = NO_PLAN
  #agentNumber = 0

  constructor(random: () => number, target: FleetTarget) {
    this.#random = random
    this.target = target
    for (let i = 0; i < 3; i++) this.#addAgent()
  }

  /** Lets up to one second pass. */
  progress(): void {
    this.nowMs += between(this.#random, 1, 1_000)
    const { nowMs } = this
    for (const agent of this.agents) agent.advance(nowMs)
    // The other agents have lost their sessions, and miss the plans of this time.
    const connected = this.agents.filter(each => nowMs >= Math.max(each.frozenUntilMs, each.cutOffUntilMs))
    for (const agent of connected)
      if (this.#random() < 0.7) agent.desire(this.#plan.agents[agent.id] ?? OWN_SIZE, nowMs)
    if (nowMs < this.#leaderPausedUntilMs) return
    const agents = connected.map(({ id, capacity, upCount }) => ({
      agentId: id,
      host: id,
      capacity,
      nodes: upCount,
      copies: [],
    }))
    this.#step({ type: 'settings', settings: { target: this.target, drained: [] } })
    this.#step({ type: 'agents', agents })
    const before = this.#leader.inspect().size
    this.#step({ type: 'load', needed: this.isBusy ? this.target.max : 0, occupied: new Set() })
    const change = before === undefined ? 0 : this.#leader.inspect().size! - before
    this.#hasShrunk ||= change < 0
    this.hasSeenWave ||= this.#hasShrunk && change > 0
  }

  /** Causes a random fault. */
  fault(): void {
    const agent = choose(this.#random, this.agents)
    const untilMs = this.nowMs + between(this.#random, 0, MAX_FAULT_MS)
    choose<() => unknown>(this.#random, [
      () => agent.killNodes(this.nowMs),
      () => agent.freezeNodes(this.nowMs),
      () => agent.repeatMessages(this.nowMs),
      () => (agent.brokenUntilMs = untilMs),
      () => (agent.frozenUntilMs = untilMs),
      () => (agent.cutOffUntilMs = untilMs),
      () => this.#loseHost(agent),
      () => this.#addAgent(),
      () => (this.#leader = new FleetMachine()),
      () => (this.#leaderPausedUntilMs = untilMs),
    ])()
  }

  #loseHost(agent: SimulatedAgent): void {
    this.agents.splice(this.agents.indexOf(agent), 1)
    if (this.agents.length === 0) this.#addAgent()
  }

  #addAgent(): void {
    this.agents.push(new SimulatedAgent(`a${++this.#agentNumber}`, this.#random))
  }

  #step(event: FleetEvent): void {
    for (const effect of this.#leader.step({ ...event, nowMs: this.nowMs }))
      if (effect.type === 'publish') this.#plan = effect.plan ?? NO_PLAN
    this.#leader.validate()
  }
}
