import { describe, expect, it } from 'vitest'
import {
  FleetMachine,
  GROW_AFTER_MS,
  SHRINK_AFTER_MS,
  type FleetEvent,
} from '../../src/fleet/fleet-machine.ts'
import type { FleetPlan } from '../../src/znodes/fleet-records.ts'
import { spread, type FleetAgent } from '../../src/fleet/spread.ts'

const agent = (agentId: string, nodes: number, capacity = 4): FleetAgent => ({
  agentId,
  host: `host-${agentId}`,
  capacity,
  nodes,
})

class Scene {
  readonly machine = new FleetMachine()
  nowMs = 0
  plan: FleetPlan | undefined
  agents: readonly FleetAgent[] = []

  step(event: FleetEvent): void {
    for (const { plan } of this.machine.step({ ...event, nowMs: this.nowMs })) this.plan = plan
    this.machine.validate()
  }

  want(min: number, max: number, ...drained: readonly string[]): void {
    this.step({ type: 'settings', settings: { target: { min, max }, drained } })
  }

  live(...agents: readonly FleetAgent[]): void {
    this.agents = agents
    this.step({ type: 'agents', agents })
  }

  /** Lets time pass, and starts the nodes of each plan. */
  pass(ms: number, load: { readonly pending?: boolean; readonly occupied?: readonly string[] } = {}): void {
    const { pending = false, occupied = [] } = load
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 1_000) {
      const isIdle = !pending && occupied.length === 0
      this.step({ type: 'load', isWaiting: pending, isIdle, occupied: new Set(occupied) })
      this.live(
        ...this.agents.map(each => ({ ...each, nodes: this.plan?.agents[each.agentId] ?? each.nodes })),
      )
    }
  }

  get size(): number {
    return this.agents.reduce((sum, { nodes }) => sum + nodes, 0)
  }
}

describe('spread', () => {
  it('nodes - follow the capacity of the agents, whatever their order', () => {
    const agents = [agent('b', 0, 2), agent('a', 0, 8), agent('c', 0, 2)]
    expect(spread(12, agents)).toEqual({ a: 8, b: 2, c: 2 })
    expect(spread(12, agents.toReversed())).toEqual({ a: 8, b: 2, c: 2 })
    expect(spread(12, [])).toEqual({})
  })

  it.for([
    [1, 1, { z: 1, a: 0, b: 0 }],
    [4, 1, { z: 1, a: 2, b: 1 }],
    [4, 0, { z: 1, a: 2, b: 1 }],
    [2, 0, { z: 0, a: 1, b: 1 }],
    [0, 1, { z: 0, a: 0, b: 0 }],
  ] as const)('%i nodes - the earliest agent has %i, and loses no last node', ([count, nodes, expected]) => {
    const agents = [agent('z', nodes, 2), agent('a', 9, 1e6), agent('b', 9, 1e6)]
    expect(
      spread(
        count,
        agents.map((each, at) => ({ ...each, since: BigInt(at) })),
      ),
    ).toEqual(expected)
  })
})

describe('fleet machine', () => {
  it('a new leader - keeps the plan of the last one until it knows the load', () => {
    const scene = new Scene()
    scene.want(4, 4)
    scene.live(agent('a', 2), agent('b', 2))
    expect(scene.plan).toBeUndefined()
    scene.pass(1_000)
    expect(scene.plan).toEqual({ agents: { a: 2, b: 2 }, empty: [] })
  })

  it('a lost host - is replaced by the others', () => {
    const scene = new Scene()
    scene.want(6, 6)
    scene.live(agent('a', 2), agent('b', 2), agent('c', 2))
    scene.pass(1_000)
    scene.live(agent('a', 2), agent('c', 2))
    expect(scene.plan?.agents).toEqual({ a: 3, c: 3 })
  })

  it('the number of nodes - doubles while tasks wait, and returns to the minimum after a minute without work', () => {
    const scene = new Scene()
    scene.want(2, 12)
    scene.live(agent('a', 0), agent('b', 0))
    scene.pass(2_000)
    const sizes = [scene.size]
    for (let i = 0; i < 4; i++) {
      scene.pass(GROW_AFTER_MS + 1_000, { pending: true })
      sizes.push(scene.size)
    }
    expect(sizes).toEqual([2, 4, 8, 12, 12])
    scene.pass(SHRINK_AFTER_MS, { occupied: ['n1'] })
    expect(scene.size).toBe(12)
    scene.pass(SHRINK_AFTER_MS + 2_000)
    expect(scene.size).toBe(2)
  })

  it('a drained host - keeps its nodes until their tasks have ended, and others take over', () => {
    const scene = new Scene()
    scene.want(4, 4)
    scene.live(agent('a', 0), agent('b', 0))
    scene.pass(2_000)
    scene.want(4, 4, 'host-a')
    // The last load was measured before the host was drained.
    expect(scene.plan).toEqual({ agents: { a: 2, b: 4 }, empty: [] })
    scene.pass(1_000, { occupied: ['host-a'] })
    expect(scene.plan?.empty).toEqual([])
    scene.pass(1_000)
    expect(scene.plan).toEqual({ agents: { a: 0, b: 4 }, empty: ['host-a'] })
  })

  it('without a target - each agent keeps its own number', () => {
    const scene = new Scene()
    scene.want(4, 4)
    scene.live(agent('a', 1))
    scene.pass(1_000)
    scene.step({ type: 'settings', settings: { target: null, drained: [] } })
    expect(scene.plan).toEqual({ agents: {}, empty: [] })
  })
})
