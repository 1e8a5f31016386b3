import { expect, test } from 'vitest'
import { decodeReports } from '../../../src/fleet/records/agent-reports.ts'
import { trafficOf, trafficWarningOf } from '../../../src/fleet/control/traffic.ts'

const IDLE = {
  spanMs: 20_000,
  hasRequests: true,
  tallies: {},
  latencies: {},
  succeededAtMs: {},
  failedAgainAtMs: {},
}
const agentsWith = (...hosts: object[]) =>
  hosts.map((traffic, index) => ({
    host: `host-${index}`,
    reports: decodeReports({ traffic: { ...IDLE, ...traffic } }),
  })) as never
const requests = (failures: number, count: number) => ({ tallies: { requests: { count, failures } } })

test('traffic - adds the rates and the histograms of all hosts', () => {
  const hosts = [
    { ...requests(1, 180), latencies: { 20: 180 } },
    { ...requests(4, 20), latencies: { 40: 20 }, spanMs: 2_000 },
  ]
  expect(trafficOf(agentsWith(...hosts))).toEqual({
    requestsPerSecond: 19,
    errorRatio: 0.025,
    medianMs: 3.2,
    p99Ms: 100,
    failureRatio: 0.025,
    shedPerSecond: 0,
    unansweredPerSecond: 0,
  })
  expect([trafficOf(agentsWith({})), trafficOf(agentsWith({ hasRequests: false }))]).toEqual([
    { requestsPerSecond: 0 },
    undefined,
  ])
})

test('traffic - adds shed and unanswered requests beside the responses, also with a host that sends no tally of them', () => {
  const full = { ...requests(0, 20), requests: { count: 180, failures: 160, shed: 120, unanswered: 40 } }
  const agents = agentsWith(full, requests(0, 20))
  expect([trafficOf(agents), trafficWarningOf(agents)]).toEqual([
    { requestsPerSecond: 2, errorRatio: 0, failureRatio: 0.8, shedPerSecond: 6, unansweredPerSecond: 2 },
    '80 % (160 of 200) of the requests have failed in the last 20 s',
  ])
})

test.each([
  [[requests(9, 9)], undefined],
  [[requests(10, 20)], undefined],
  [[requests(10, 19)], '52.6 % (10 of 19) of the requests have failed in the last 20 s'],
  [[requests(5, 5), requests(5, 5)], '100 % (10 of 10) of the requests have failed in the last 20 s'],
  [
    [requests(0, 90), requests(10, 10)],
    'on host-1, 100 % (10 of 10) of the requests have failed in the last 20 s',
  ],
])('traffic - the warning for %j is %s', (hosts, warning) =>
  expect(trafficWarningOf(agentsWith(...hosts))).toBe(warning),
)

test('traffic - warns of a task that keeps failing, unless its queue has had a success on any host', () => {
  const warning = (succeededAtMs: object) =>
    trafficWarningOf(agentsWith({ failedAgainAtMs: { 'queue:mail': 50_000 } }, { succeededAtMs }))
  const stall = 'tasks of the queue mail keep failing, and none succeeds'
  expect([{}, { 'queue:other': 50_000 }, { 'queue:mail': 30_000 }].map(warning)).toEqual([
    stall,
    stall,
    stall,
  ])
  expect([{ 'queue:mail': 30_001 }, { 'queue:mail': 90_000 }].map(warning)).toEqual([undefined, undefined])
})

test.each([
  { spanMs: 0 },
  { tallies: [] },
  requests(2, 1),
  { latencies: { x: 1 } },
  { requests: { count: 1, failures: 1 } },
  { succeededAtMs: { a: 'b' } },
])('traffic - a malformed report is left out: %j', traffic =>
  expect(trafficOf(agentsWith(traffic))).toBeUndefined(),
)
