import { assert } from '@conclave/core'
import { HealerMachine, type HealerEvent } from '../../../supervisor/src/machines/healer-machine.ts'
import { between } from './seeds.ts'

/** Low enough that the faults of a run reach the limit. */
export const MAX_LAUNCHES_PER_MINUTE = 8
const MAX_SILENCE_MS = 20_000

interface SimulatedNode {
  state: 'starting' | 'up' | 'frozen' | 'ending'
  /** When the agent gets the next event about this process. */
  dueAtMs: number
}

/** Runs a `HealerMachine` with simulated processes. Checks the limit of I7 at each launch. */
export class SimulatedAgent {
  readonly id: string
  readonly capacity: number
  /** By place. */
  readonly nodes = new Map<number, SimulatedNode>()
  frozenUntilMs = 0
  cutOffUntilMs = 0
  /** New processes die during their start until this time. */
  brokenUntilMs = 0
  /** The number of nodes that the agent has last told its machine. */
  desired: number | undefined
  readonly #random: () => number
  readonly #machine: HealerMachine
  readonly #launchesMs: number[] = []

  constructor(id: string, random: () => number) {
    this.id = id
    this.capacity = between(random, 1, 4)
    this.#random = random
    this.#machine = new HealerMachine(
      { float: random, bytes: length => new Uint8Array(length) },
      { maxLaunchesPerMinute: MAX_LAUNCHES_PER_MINUTE },
    )
  }

  get upCount(): number {
    return [...this.nodes.values()].filter(({ state }) => state === 'up').length
  }

  desire(count: number, nowMs: number): void {
    if (count !== this.desired) this.#step({ type: 'desired', count }, nowMs)
    this.desired = count
  }

  killNodes(nowMs: number): void {
    for (const place of this.nodes.keys())
      if (this.#random() < 0.5) this.nodes.set(place, { state: 'ending', dueAtMs: nowMs })
  }

  freezeNodes(nowMs: number): void {
    for (const [place, { state }] of this.nodes) {
      if (state !== 'ending' && this.#random() < 0.5)
        this.nodes.set(place, { state: 'frozen', dueAtMs: nowMs + MAX_SILENCE_MS })
    }
  }

  /** The machine gets the plan and the reports of the nodes once more. */
  repeatMessages(nowMs: number): void {
    this.desired = undefined
    for (const node of this.nodes.values()) if (node.state === 'up') node.dueAtMs = nowMs
  }

  advance(nowMs: number): void {
    if (nowMs < this.frozenUntilMs) return
    for (const [place, node] of [...this.nodes]) {
      if (nowMs < node.dueAtMs) continue
      node.dueAtMs = Infinity
      if (node.state === 'frozen') {
        this.#step({ type: 'silent', place }, nowMs)
      } else if (node.state === 'ending' || (node.state === 'starting' && nowMs < this.brokenUntilMs)) {
        this.nodes.delete(place)
        this.#step({ type: 'exited', place, how: 'died' }, nowMs)
      } else {
        node.state = 'up'
        this.#step({ type: 'reported', place }, nowMs)
      }
    }
    if (nowMs >= (this.#machine.wakeAtMs ?? Infinity)) this.#step({ type: 'woke' }, nowMs)
  }

  #step(event: HealerEvent, nowMs: number): void {
    for (const { type, place } of this.#machine.step({ ...event, nowMs })) {
      if (type === 'decided') continue
      assert(
        this.nodes.has(place) !== (type === 'launch'),
        'launches need a free place, and stops need a process',
      )
      const dueAtMs = nowMs + between(this.#random, 1, 3_000)
      this.nodes.set(place, { state: type === 'launch' ? 'starting' : 'ending', dueAtMs })
      if (type !== 'launch') continue
      const oldestMs = this.#launchesMs.at(-MAX_LAUNCHES_PER_MINUTE) ?? -Infinity
      assert(nowMs - oldestMs >= 60_000, `${this.id} keeps its limit of launches per minute`)
      this.#launchesMs.push(nowMs)
    }
    this.#machine.validate()
  }
}
