import type { SimulatedProcess } from '@conclave/testing'
import { between, choose } from '../seeds.ts'
import type { QueueWorld } from './queue-world.ts'
import type { SimulatedNode } from './simulated-node.ts'

/** Shorter than the patience of a link, longer than it, and longer than a session. */
const DURATIONS_MS = [300, 1_500, 3_500, 7_000]

type Fault = (world: QueueWorld, random: () => number) => void

/** Kills a node, and starts another one. */
export function replaceNode(world: QueueWorld, node: SimulatedNode, afterMs = 0): void {
  world.kill(node)
  world.later(afterMs, () => world.addNode())
}

/** After these faults, no attempt goes on behind the back of the leader. */
export const DEATHS: Readonly<Record<string, Fault>> = {
  'kill a node': (world, random) => withNode(world, random, node => replaceNode(world, node, 300)),
  'kill all nodes': (world, random) => {
    for (const node of [...world.nodes]) replaceNode(world, node, choose(random, DURATIONS_MS))
  },
  "end a producer's session": (world, random) => world.expire(choose(random, world.producers).zk),
  'cut the links of a producer': (world, random) => choose(random, world.producers).toPeers.cut(),
  'lose the replies to a producer': (world, random) =>
    partition(world, random, choose(random, world.producers).toPeers, 'in'),
  'part a producer from the server': (world, random) =>
    partition(world, random, choose(random, world.producers).toServer),
}

export const PARTITIONS: Readonly<Record<string, Fault>> = {
  'cut the links of a node': (world, random) => withNode(world, random, node => node.toPeers.cut()),
  'part a node from its peers': (world, random) =>
    withNode(world, random, node => partition(world, random, node.toPeers)),
  'part a node from the server': (world, random) =>
    withNode(world, random, node => partition(world, random, node.toServer)),
  'slow the writes of a node': (world, random) =>
    withNode(world, random, node => {
      node.toServer.delay(between(random, 10, 200))
      world.later(choose(random, DURATIONS_MS), () => node.isAlive && node.toServer.heal())
    }),
  "end a node's session": (world, random) => withNode(world, random, ({ zk }) => zk && world.expire(zk)),
  'freeze a node': (world, random) =>
    withNode(world, random, node => {
      const processes = [node.toServer, node.toPeers]
      for (const process of processes) process.freeze()
      world.later(choose(random, DURATIONS_MS), () => node.isAlive && processes.map(each => each.thaw()))
    }),
  'depose a leader that lives on': (world, random) => {
    const { leader } = world
    const other = [...world.nodes].find(node => node.leader === undefined && node.zk?.state === 'connected')
    if (leader?.officePath === undefined || other === undefined) return
    partition(world, random, leader.toServer, 'in')
    other.standIn(leader.officePath).catch(world.history.fail)
  },
}

/** Half of the faults hit the leader. */
function withNode(world: QueueWorld, random: () => number, hit: (node: SimulatedNode) => unknown): void {
  const node = (random() < 0.5 ? world.leader : undefined) ?? choose(random, [...world.nodes])
  if (world.nodes.size > 0) hit(node)
}

/** What was sent meanwhile either arrives late, or never. */
function partition(world: QueueWorld, random: () => number, process: SimulatedProcess, only?: 'in'): void {
  process.hold(...(only === undefined ? choose(random, [[], ['in'], ['out']] as const) : [only]))
  world.later(choose(random, DURATIONS_MS), () => {
    if (world.dead.has(process)) return
    if (random() < 0.5) process.cut()
    process.heal()
  })
}
