import { describe, expect, test } from 'vitest'
import {
  LivingCluster,
  SESSION_TIMEOUT_MS,
  type LivingNode,
  type TaskRun,
} from '../support/living-cluster.ts'

const nodeIds = ['a', 'b', 'c']

interface Scene {
  readonly living: LivingCluster
  readonly leader: LivingNode
  readonly worker: LivingNode
}

/** A fault that the processes survive. At its end, nothing is disturbed any more. */
type Fault = readonly [what: string, happens: (scene: Scene) => Promise<unknown>]

/** Faults of the leader. The workers stay, so no running task may run again. */
const leaderFaults: readonly Fault[] = [
  [
    'the leader is cut off from the servers until another node leads',
    async ({ living, leader }) => {
      leader.toServers.hold()
      await living.leader(leader)
      leader.toServers.heal()
    },
  ],
  [
    'the leader is cut off from the servers for a moment',
    async ({ living, leader }) => {
      leader.toServers.hold()
      await living.advance(2_000)
      leader.toServers.heal()
    },
  ],
  [
    'the leader hears nothing from the servers until another node leads',
    async ({ living, leader }) => {
      leader.toServers.hold('in')
      await living.leader(leader)
      leader.toServers.heal()
    },
  ],
  [
    'the leader is frozen until another node leads',
    async ({ living, leader }) => {
      living.freeze(leader)
      await living.leader(leader)
      living.thaw(leader)
    },
  ],
  [
    'the leader is frozen for a moment',
    async ({ living, leader }) => {
      living.freeze(leader)
      await living.advance(3_000)
      living.thaw(leader)
    },
  ],
  [
    'every link of the leader breaks',
    async ({ living, leader }) => {
      leader.links.cut()
      await living.advance(500)
    },
  ],
  [
    'the server drops every connection',
    async ({ living }) => {
      living.simulated.server.dropConnections()
      await living.advance(100)
    },
  ],
]

const workerFaults: readonly Fault[] = [
  [
    'a worker is frozen until its session has expired',
    async ({ living, worker }) => {
      living.freeze(worker)
      await living.advance(2 * SESSION_TIMEOUT_MS)
      living.thaw(worker)
    },
  ],
  [
    'a worker is cut off from the servers until its session has expired',
    async ({ living, worker }) => {
      worker.toServers.hold()
      await living.advance(2 * SESSION_TIMEOUT_MS)
      worker.toServers.heal()
    },
  ],
  [
    'a worker is cut off from the leader for a while',
    async ({ living, worker }) => {
      worker.links.hold()
      await living.advance(5_000)
      worker.links.heal()
    },
  ],
  [
    'a worker hears nothing from the leader',
    async ({ living, worker }) => {
      worker.links.hold('in')
      await living.advance(40_000)
      worker.links.heal()
    },
  ],
  [
    'the leader hears nothing from a worker',
    async ({ living, worker }) => {
      worker.links.hold('out')
      await living.advance(40_000)
      worker.links.heal()
    },
  ],
  [
    'every session expires',
    async ({ living }) => {
      for (const { toServers } of living.nodes) toServers.hold()
      await living.advance(2 * SESSION_TIMEOUT_MS)
      for (const { toServers } of living.nodes) toServers.heal()
    },
  ],
]

async function survive([, happens]: Fault): Promise<readonly TaskRun[]> {
  await using living = await LivingCluster.start(nodeIds)
  const job = await living.submit(12)
  await living.until(() => job.runs().length === 2, 'two running tasks')
  const leader = await living.leader()
  const worker = living.nodes.find(each => each !== leader)!
  await happens({ living, leader, worker })
  await living.finish(job)
  await living.expectAllToWork()
  await living.expectQuiet()
  expect(living.violations).toEqual([])
  return job.runs()
}

describe('living nodes', () => {
  test.each(leaderFaults)('%s - every task runs once, and then all nodes work', async (...fault) => {
    const runs = await survive(fault)
    expect(runs.map(({ index }) => index).toSorted((a, b) => a - b)).toEqual([...runs.keys()])
  })

  test.each(workerFaults)('%s - every task is recorded once, and then all nodes work', async (...fault) => {
    await survive(fault)
  })
})
