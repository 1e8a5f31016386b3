import type { ClusterStatus, NodeReport } from '@conclave/cluster'
import { beforeEach, describe, expect, test } from 'vitest'
import { ClusterModel } from '../src/model/cluster-model.ts'

const STARTED_MS = 1_000_000

let model: ClusterModel
let nowMs: number

beforeEach(() => {
  nowMs = STARTED_MS
  model = new ClusterModel(nowMs)
})

function report(nodeId: string, changes: Partial<NodeReport> = {}): void {
  const role = { role: 'worker', fencingToken: null, isLeaving: false } as const
  const work = {
    slots: 2,
    busySlots: 0,
    queuedTasks: 0,
    endedTasks: 0,
    failedTasks: 0,
    recentTasks: [],
    jobs: [],
    labels: [],
    sickWorkers: [],
  }
  const host = { host: 'host-a', pid: 1, uptimeMs: 0, cpu: 0, hostCpu: 0, memoryBytes: 0 }
  model.onReport({ nodeId, ...role, ...work, ...host, ...changes }, nowMs)
}

function status(...candidates: string[]): void {
  const status: ClusterStatus = {
    cluster: 'test',
    leader: null,
    candidates,
    successor: candidates.at(-1),
    workers: [],
    agents: [],
    partitions: [],
    target: null,
    drained: [],
    jobs: [],
  }
  model.onStatus(status, nowMs)
}

function states(): Record<string, string> {
  return Object.fromEntries(model.view(nowMs).nodes.map(({ id, state }) => [id, state]))
}

test('first reports - they are no events', () => {
  status('a', 'b')
  report('a', { role: 'leader' })
  report('b')
  expect(model.view(nowMs)).toMatchObject({
    nodes: [
      { id: 'a', seat: 0, place: 1, isSuccessor: false },
      { id: 'b', seat: 1, place: 2, isSuccessor: true },
    ],
    terms: [{ nodeId: 'a', tookOverInMs: null }],
    events: [],
    failover: null,
  })
})

describe('a cluster of two nodes', () => {
  beforeEach(() => {
    status('a', 'b')
    report('a', { role: 'leader' })
    report('b', { busySlots: 2 })
    nowMs += 60_000
    report('a', { role: 'leader' })
    report('b', { busySlots: 2 })
  })

  test('silence - a frozen and an isolated node are shown as such until they report again', () => {
    model.onIsolated('a', nowMs)
    nowMs += 500
    // This report was on its way.
    report('a', { role: 'leader' })
    nowMs += 3_500
    expect(states()).toEqual({ a: 'isolated', b: 'frozen' })
    report('a')
    report('b')
    expect(states()).toEqual({ a: 'up', b: 'up' })
    const kinds = model.view(nowMs).events.map(({ kind, nodeId }) => `${nodeId} ${kind}`)
    expect(kinds).toEqual(['a isolated', 'b froze', 'a recovered', 'b recovered'])
  })

  test('failover - each step is measured from the death of the leader', () => {
    model.onLost('a', nowMs)
    expect(states()).toEqual({ a: 'dead', b: 'up' })
    nowMs += 2
    status('b')
    nowMs += 10
    report('b', { role: 'leader', busySlots: 2 })
    nowMs += 200
    report('c', { pid: 2 })
    expect(model.view(nowMs)).toMatchObject({
      nodes: [{ id: 'c', seat: 0 }, { id: 'b' }],
      terms: [{ nodeId: 'a' }, { nodeId: 'b', tookOverInMs: 12 }],
      events: [{ kind: 'died', nodeId: 'a', replacedAfterMs: 212 }],
      failover: {
        wasLeader: true,
        steps: [
          { kind: 'died', afterMs: 0 },
          { kind: 'sessionClosed', afterMs: 2 },
          { kind: 'tookOver', afterMs: 12, nodeId: 'b' },
          { kind: 'tasksContinue', tasks: 2 },
          { kind: 'replaced', afterMs: 212, nodeId: 'c' },
        ],
      },
    })
  })

  test('takeover - shows although its report arrives before the news of the death', () => {
    report('b', { role: 'leader' })
    model.onLost('a', nowMs)
    expect(model.view(nowMs).failover!.steps).toMatchObject([
      { kind: 'died' },
      { kind: 'tookOver', nodeId: 'b' },
    ])
  })

  test('silent node - it is frozen after some seconds, and up again with its next report', () => {
    nowMs += 4_000
    report('a', { role: 'leader' })
    expect(states()).toEqual({ a: 'up', b: 'frozen' })
    report('b')
    expect(states()).toEqual({ a: 'up', b: 'up' })
  })

  test('node that leaves in order - it did not die', () => {
    report('b', { isLeaving: true })
    expect(states()).toEqual({ a: 'up', b: 'leaving' })
    status('a')
    model.onLost('b', nowMs)
    expect(model.view(nowMs)).toMatchObject({
      nodes: [{ id: 'a' }],
      events: [{ kind: 'left', nodeId: 'b' }],
      failover: null,
    })
  })

  test('broken connection - the node comes back, and is no new node', () => {
    model.onLost('b', nowMs)
    report('b')
    expect(states()).toEqual({ a: 'up', b: 'up' })
    expect(model.view(nowMs).events.map(({ kind }) => kind)).toEqual(['died', 'recovered'])
  })

  test('figures - rates come from the counters of the nodes', () => {
    nowMs += 1_000
    report('b', { endedTasks: 50, queuedTasks: 3, recentTasks: [4, 8, 6].map(runMs => task(runMs)) })
    const progress = { jobId: 'j', pending: 10, recorded: 20, failed: 1, averageRunMs: 5 }
    report('a', { role: 'leader', jobs: [progress] })
    expect(model.figures(nowMs)).toMatchObject({
      tasksPerSecond: 50,
      medianRunMs: 6,
      queuedTasks: 13,
      jobs: { j: { recorded: 20, failed: 1 } },
    })
  })

  test('history - it forgets what is older than 10 minutes, but not who leads', () => {
    model.onLost('b', nowMs)
    nowMs += 700_000
    report('a', { role: 'leader' })
    const view = model.view(nowMs)
    expect([view.events, view.terms.map(({ nodeId }) => nodeId)]).toEqual([[], ['a']])
  })
})

function task(runMs: number): NodeReport['recentTasks'][number] {
  return { thread: 0, endedAgoMs: 0, runMs, hasFailed: false }
}

test('sick worker - stays sick until the leader no longer reports it', () => {
  const sick = (): string[] => model.view(nowMs).nodes.flatMap(({ id, isSick }) => (isSick ? [id] : []))
  status('a', 'b')
  report('a', { role: 'leader', sickWorkers: ['b'] })
  report('b')
  expect(sick()).toEqual(['b'])
  report('a', { role: 'leader' })
  expect(sick()).toEqual([])
})

test('stand-in - it has a term and reports the jobs, until the leader takes the office back', () => {
  status('a', 'b')
  report('a', { role: 'leader' })
  report('b')
  model.onLost('a', nowMs)
  report('b', {
    isStandIn: true,
    jobs: [{ jobId: 'j', pending: 1, recorded: 7, failed: 0, averageRunMs: 1 }],
  })
  expect(model.figures(nowMs).jobs).toMatchObject({ j: { recorded: 7 } })
  expect(model.view(nowMs).nodes).toMatchObject([{ state: 'dead' }, { isStandIn: true }])
  report('a', { role: 'leader' })
  report('b')
  expect(model.view(nowMs).terms.map(({ nodeId }) => nodeId)).toEqual(['a', 'b', 'a'])
})
