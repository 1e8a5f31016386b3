import { expect, test } from 'vitest'
import { agentRecord } from '../../support/agent-records.ts'
import { decodePlan } from '../../../src/fleet/records/fleet-records.ts'
import type { BacklogSpec } from '../../../src/dispatch/backlog.ts'
import { WorkerLoad } from '../../../src/dispatch/worker-load.ts'
import { ProgramPlanner } from '../../../src/fleet/control/program-planner.ts'
import { shareOf, type ListedAgent } from '../../../src/fleet/control/shares.ts'

const RANGE = { min: 2, max: 8 }

function agent(agentId: string, count: number, more: Partial<ListedAgent> = {}): ListedAgent {
  const nodes = Array.from({ length: count }, (_, place) => agentId + place)
  const isNode = more.onlyServes !== true
  const copies = nodes.map((name, place) => ({ name, place, state: 'up' as const, isNode, restarts: 0 }))
  return { ...agentRecord({ agentId, host: agentId, nodes, copies }), ...more }
}

test.each([
  ['its first join', RANGE, false],
  ['a fixed target', { min: 6, max: 6 }, true],
])('planner - after %s, a spared agent keeps its copies until it has a share', (_, target, onlyServes) => {
  const planner = new ProgramPlanner(0)
  const workers = agent('workers', 6)
  planner.setSettings({ target: RANGE, drained: [] }, new Map(), 0)
  planner.setAgents([workers, agent('web', 2, { onlyServes: true })], 0)
  planner.sample({ workers: [], backlogs: [], demand: () => 0 }, new Set(), 0)
  expect(planner.plan!.agents).toEqual({ workers: 6, web: 0 })

  const web = agent('web', 2, { onlyServes })
  const state = { settings: { target, drained: [] }, agents: [workers, web], hasCandidates: true }
  const share = () =>
    shareOf(web, 2, { ...state, plan: decodePlan(Buffer.from(JSON.stringify(planner.plan))) })
  expect(share()).toBe(2)
  planner.setSettings(state.settings, new Map(), 1)
  planner.setAgents(state.agents, 1)
  expect(share()).toBe(3)
})

test.each([
  [8, { min: 1, max: 8 }, '7+1'],
  [12, { min: 1, max: 8 }, '8+4'],
  [8, { min: 4, max: 8 }, '4+4'],
  [8, { min: 3, max: 3 }, '5+3'],
])(
  'planner - two programs share a demand of %d, the second with %j, and settle at %s',
  (demand, target, sizes) => {
    const planner = new ProgramPlanner(0)
    const serves = { queues: ['q'], tasks: ['work'] }
    const records = { b: { target, serves }, a: { target: { min: 1, max: 8 }, serves } }
    planner.setSettings({ target: null, drained: [] }, new Map(Object.entries(records)), 0)
    const backlogs = [{ id: 'q', queue: 'q', task: 'work', needs: [] } as unknown as BacklogSpec]
    const profile = { incarnation: '1', slots: 1, tasks: ['work'], labels: [], isSelf: false }
    const seen = new Set<string>()
    for (let nowMs = 0; nowMs < 900_000; nowMs += 1_000) {
      const agents = ['a', 'b'].map(program =>
        agent(program, planner.plan?.agents[program] ?? 1, { program }),
      )
      const workers = agents.flatMap(({ nodes }) =>
        nodes.map(workerId => new WorkerLoad({ ...profile, workerId })),
      )
      planner.setAgents(agents, nowMs)
      planner.sample({ workers, backlogs, demand: () => demand }, new Set(), nowMs)
      if (nowMs > 120_000) seen.add(agents.map(({ nodes }) => nodes.length).join('+'))
    }
    expect([...seen]).toEqual([sizes])
  },
)
