import { expect, test } from 'vitest'
import { agentRecord } from '../../support/agent-records.ts'
import { isEmpty, shareOf, type FleetState, type ListedAgent } from '../../../src/fleet/control/shares.ts'

function agent(host: string, up: number, isNode = false): ListedAgent {
  const nodes = Array.from({ length: up }, (_, place) => host + place)
  const copies = nodes.map((name, place) => ({ name, place, state: 'up' as const, isNode, restarts: 0 }))
  return agentRecord({ agentId: host, host, nodes, copies, runsService: true })
}

function fleet(size: number | null, drained: string[], ...agents: ListedAgent[]): FleetState {
  const target = size === null ? null : { min: size, max: size }
  return { settings: { target, drained }, plan: { agents: {}, empty: [] }, agents, hasCandidates: false }
}

function planned(shares: Record<string, number>, ...agents: ListedAgent[]): FleetState {
  const settings = { target: { min: 0, max: 2 }, drained: [] }
  return { settings, plan: { agents: shares, empty: [] }, agents, hasCandidates: true }
}

const withTasks = { ...fleet(null, ['a'], agent('a', 2, true)), hasCandidates: true }

test.each<[string, FleetState, (number | undefined)[]]>([
  ['no target', fleet(null, ['b'], agent('a', 2), agent('b', 2)), [undefined, 0]],
  ['a smaller target', fleet(3, [], agent('a', 4), agent('b', 4)), [2, 1]],
  ['a new host that is not up yet', fleet(4, [], agent('a', 4), agent('b', 1)), [3, 2]],
  ['a drained host whose successors start', fleet(4, ['a'], agent('a', 2), agent('b', 2)), [2, 4]],
  ['a drained host whose successors are up', fleet(4, ['a'], agent('a', 2), agent('b', 4)), [0, 4]],
  ['the only host drained', fleet(4, ['a'], agent('a', 4)), [0]],
  ['a drained host with tasks', withTasks, [2]],
  ['a drained host after its tasks', { ...withTasks, plan: { agents: {}, empty: ['a'] } }, [0]],
  ['nodes above a new target, without a plan', fleet(1, [], agent('a', 3, true)), [3]],
  [
    'nodes that finish their tasks',
    planned({ a: 3, b: 1 }, agent('a', 3, true), agent('b', 2, true)),
    [3, 1],
  ],
  ['a plan without nodes', planned({ a: 0 }, agent('a', 0)), [0]],
  ['that plan without a leader', { ...planned({ a: 0 }, agent('a', 0)), hasCandidates: false }, [1]],
])('shares - %s', (_, state, shares) => {
  expect(state.agents.map(each => shareOf(each, each.nodes.length, state))).toEqual(shares)
})

test('shares - a host with copies is not empty, although the leader sees no tasks there', () => {
  const state = {
    ...fleet(null, [], agent('a', 1), agent('b', 0)),
    hasCandidates: true,
    plan: { agents: {}, empty: ['a', 'a0', 'b'] },
  }
  expect(['a', 'a0', 'b', 'c'].map(name => isEmpty(name, state))).toEqual([false, false, true, false])
})
