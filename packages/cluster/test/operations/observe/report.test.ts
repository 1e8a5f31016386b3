import { nodePlatform, silentLogger, type Clock } from '@conclave/core'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  ClusterObserver,
  type ClusterObserverEvents,
} from '../../../src/operations/observe/cluster-observer.ts'
import type { NodeReport } from '../../../src/base/members/node-report.ts'
import { NodeReporter, type NodeState } from '../../../src/operations/observe/node-reporter.ts'
import { ClusterNetwork } from '../../../src/base/secret/cluster-network.ts'
import { electLeader, submit } from '../../support/elected-leader.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const state: NodeState = {
  nodeId: 'n',
  role: 'worker',
  fencingToken: null,
  isLeaving: false,
  slots: 2,
  busySlots: 0,
  queuedTasks: 0,
  jobs: [],
  labels: [],
  sickWorkers: [],
}

const outcome = { index: 0, attempt: 1, runMs: 5, json: 'null' }

test('reports - every observer gets each finished task once', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { clock } = coordination.simulated
  const reporter = new NodeReporter(clock, () => state)
  const reports: [observer: string, ended: number, recent: number][] = []
  const observe = (name: string): (() => void) =>
    reporter.observe(({ endedTasks, recentTasks }) => reports.push([name, endedTasks, recentTasks.length]))
  const leaveA = observe('a')
  reporter.count(0, [
    { ...outcome, end: 'succeeded' },
    { ...outcome, end: 'failed' },
  ])
  const leaveB = observe('b')
  await clock.advance(1_000)
  leaveA()
  await clock.advance(1_000)
  leaveB()
  expect(reports).toEqual([
    ['a', 0, 0],
    ['b', 2, 0],
    ['a', 2, 2],
    ['b', 2, 2],
    ['b', 2, 0],
  ])
  const timers = clock.timers
  await clock.advance(5_000)
  expect([reports.length, clock.timers]).toEqual([5, timers])
})

/** Makes the process idle until `fromMs` on this clock, and then busy on half a core. */
function useHalfACore(clock: Clock, fromMs: number): void {
  const usage = vi
    .spyOn(process, 'cpuUsage')
    .mockImplementation(() => ({ user: 500 * Math.max(0, clock.nowMs() - fromMs), system: 0 }))
  onTestFinished(() => usage.mockRestore())
}

function firstCpuOf(reporter: NodeReporter): number | undefined {
  let first: number | undefined
  reporter.observe(({ cpu }) => (first ??= cpu))()
  return first
}

test.for([0, 50, 200, 700])(
  'reports - an observer that arrives %i ms after a report sees the CPU usage',
  async delayMs => {
    await using coordination = await SimulatedCoordination.start()
    const { clock } = coordination.simulated
    useHalfACore(clock, clock.nowMs())
    const reporter = new NodeReporter(clock, () => state)
    const leave = reporter.observe(() => {})
    await clock.advance(3_000 + delayMs)
    expect(firstCpuOf(reporter)).toBeCloseTo(0.5)
    leave()
  },
)

test('reports - the first CPU figure of a busy node leaves out an earlier idle period', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { clock } = coordination.simulated
  useHalfACore(clock, clock.nowMs() + 600_000)
  const reporter = new NodeReporter(clock, () => state)
  await clock.advance(600_000)
  reporter.count(0, [{ ...outcome, end: 'succeeded' }])
  await clock.advance(2_000)
  expect(firstCpuOf(reporter)).toBeCloseTo(0.5)
})

test('observer - reports nodes and jobs from the servers, and creates nothing', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const platform = {
    ...nodePlatform,
    clock: zk.platform.clock,
    keyedNetwork: () => coordination.simulated.network,
  }
  const source = { zk, layout, platform, logger: silentLogger }
  const observer = new ClusterObserver({ ...source, cluster: 'test', network: new ClusterNetwork(source) })
  const seen: ClusterObserverEvents['status'][] = []
  observer.on('status', status => seen.push(status))
  await coordination.passing(observer.start())
  expect(seen).toMatchObject([{ leader: null, candidates: [], jobs: [] }])
  expect(await zk.exists(layout.secret)).toBeNull()
  const { id } = await submit(coordination, 3)
  await coordination.until(
    () => seen.at(-1)!.jobs.some(job => job.id === id && job.state === 'submitted'),
    'the job',
  )
  const { events } = zk.metrics
  await zk.create(layout.queues.root)
  await zk.create(layout.queues.log)
  expect(zk.metrics.events, 'the queues wake no observer').toBe(events)
  await coordination.passing(observer.close())
})

test('observer - receives the reports of a node, and learns of its end', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout, simulated } = coordination
  const { zk } = await coordination.connect()
  const platform = { ...nodePlatform, clock: zk.platform.clock, keyedNetwork: () => simulated.network }
  const source = { zk, layout, platform, logger: silentLogger }
  const observer = new ClusterObserver({ ...source, cluster: 'test', network: new ClusterNetwork(source) })
  const reports: NodeReport[] = []
  const lost: string[] = []
  observer.on('report', report => reports.push(report))
  observer.on('lost', ({ nodeId }) => lost.push(nodeId))
  await coordination.passing(observer.start())
  const { self } = await electLeader(coordination)
  const candidate = { nodeId: self.id, pid: 1, endpoint: self.endpoint }
  await zk.create(`${layout.election}/latch-9999999999`, JSON.stringify(candidate), { mode: 'ephemeral' })
  await coordination.until(() => reports.length > 0, 'a report')
  self.link!.close()
  await coordination.until(() => lost.length > 0, 'the end of the link')
  expect([reports[0]!.nodeId, lost]).toEqual([self.id, [self.id]])
  await coordination.passing(observer.close())
})

test('reports - a node in a crowd announces its pauses, and reports a change within five seconds', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { clock } = coordination.simulated
  const reporter = new NodeReporter(clock, () => state)
  const reports: string[] = []
  const leave = reporter.observe(
    ({ uptimeMs, nextReportMs = 1_000 }) => reports.push(`${uptimeMs / 1_000}+${nextReportMs / 1_000}`),
    true,
  )
  await clock.advance(22_000)
  reporter.count(0, [{ ...outcome, end: 'succeeded' }])
  await clock.advance(10_000)
  leave()
  expect(reports).toEqual(['0+1', '1+5', '6+15', '21+15', '26+5', '31+15'])
})
