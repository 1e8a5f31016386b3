import { describe, expect, it } from 'vitest'
import {
  FleetMachine,
  RELEASE_MS,
  type FleetEvent,
  type PlannedAgent,
} from '../../../src/fleet/control/fleet-machine.ts'
import type { FleetPlan } from '../../../src/fleet/records/fleet-records.ts'
import { spread } from '../../../src/fleet/control/spread.ts'

const agent = (agentId: string, nodes: number, capacity = 4): PlannedAgent => ({
  agentId,
  host: `host-${agentId}`,
  capacity,
  nodes,
  copies: [],
})

const withCopies = (agentId: string, nodes: number): PlannedAgent => ({
  ...agent(agentId, nodes),
  copies: Array.from({ length: nodes }, (_, place) => ({
    name: agentId + place,
    place,
    state: 'up',
    isNode: true,
  })),
})

class Scene {
  readonly machine = new FleetMachine()
  nowMs = 0
  plan: FleetPlan | undefined
  retiring: readonly string[] = []
  agents: readonly PlannedAgent[] = []

  step(event: FleetEvent): void {
    for (const effect of this.machine.step({ ...event, nowMs: this.nowMs }))
      if (effect.type === 'publish') this.plan = effect.plan
      else this.retiring = [...effect.nodeIds]
    this.machine.validate()
  }

  want(min: number, max: number, ...drained: readonly string[]): void {
    this.step({ type: 'settings', settings: { target: { min, max }, drained } })
  }

  live(...agents: readonly PlannedAgent[]): void {
    this.agents = agents
    this.step({ type: 'agents', agents })
  }

  load(...occupied: readonly string[]): void {
    this.step({ type: 'load', needed: 0, occupied: new Set(occupied) })
  }

  /** Lets time pass, and starts the nodes of each plan. */
  pass(ms: number, { occupied = [] }: { readonly occupied?: readonly string[] } = {}): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 1_000) {
      this.load(...occupied)
      this.live(
        ...this.agents.map(each => ({ ...each, nodes: this.plan?.agents[each.agentId] ?? each.nodes })),
      )
    }
  }
}

describe('spread', () => {
  it('nodes - follow the capacity of the agents, whatever their order', () => {
    const agents = [agent('b', 0, 2), agent('a', 0, 8), agent('c', 0, 2)]
    expect(spread(12, agents)).toEqual({ a: 8, b: 2, c: 2 })
    expect(spread(12, agents.toReversed())).toEqual({ a: 8, b: 2, c: 2 })
    expect(spread(12, [])).toEqual({})
  })

  it.for(['a', 'b', 'c'])('the agent of host %s restarts - the other hosts keep their share', restarted => {
    const agents = ['a', 'b', 'c'].map(agentId => agent(agentId, 4))
    const successor = { ...agent('new', 0), host: `host-${restarted}`, since: 1n }
    expect(spread(12, [...agents, successor])).toEqual({ a: 4, b: 4, c: 4, [restarted]: 2, new: 2 })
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

  it('surplus nodes - get no more tasks, and end from the highest place once they have none', () => {
    const scene = new Scene()
    scene.want(4, 4)
    scene.live(withCopies('a', 4))
    scene.load()
    scene.want(1, 1)
    // The last load was measured while they got tasks.
    expect([scene.retiring, scene.plan?.agents]).toEqual([['a1', 'a2', 'a3'], { a: 4 }])
    scene.load('a2')
    expect(scene.plan?.agents).toEqual({ a: 3 })
    scene.load()
    expect(scene.plan?.agents).toEqual({ a: 1 })
  })

  it('a node that the plan has given up - works again only if its agent keeps it for 30 s', () => {
    const scene = new Scene()
    scene.want(1, 1)
    scene.live(withCopies('a', 3))
    scene.load()
    scene.load('a1')
    scene.want(4, 4)
    scene.nowMs += RELEASE_MS - 1
    scene.load()
    expect([scene.retiring, scene.plan?.agents]).toEqual([['a2'], { a: 2 }])
    scene.nowMs++
    scene.load()
    expect([scene.retiring, scene.plan?.agents]).toEqual([[], { a: 4 }])
  })

  it('a node that moves to another host - works until its successor is up', () => {
    const scene = new Scene()
    scene.want(2, 2)
    scene.live(withCopies('a', 2), withCopies('b', 0))
    scene.load()
    expect([scene.retiring, scene.plan?.agents]).toEqual([[], { a: 2, b: 1 }])
    scene.live(withCopies('a', 2), withCopies('b', 1))
    scene.load()
    expect([scene.retiring, scene.plan?.agents]).toEqual([['a1'], { a: 1, b: 1 }])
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

it('fleet - a later agent that lists the node of another cannot retire it', () => {
  const machine = new FleetMachine()
  const copies = [{ name: 'real-0', place: 0, state: 'up', isNode: true }]
  const agents = ['real', 'invented'].map((agentId, at) => ({
    agentId,
    host: agentId,
    capacity: 1,
    nodes: 1,
    since: BigInt(at),
    copies,
  }))
  const load = { type: 'load', needed: 0, occupied: new Set() }
  const events = [
    { type: 'settings', settings: { target: { min: 1, max: 1 }, drained: [] } },
    { type: 'agents', agents },
    load,
    load,
    load,
  ]
  const effects = events.flatMap((event, at) => machine.step({ ...event, nowMs: 1_000 * at }))
  expect(effects).toEqual([{ type: 'publish', plan: { agents: { real: 1, invented: 0 }, empty: [] } }])
})
