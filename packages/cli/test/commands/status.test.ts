import { expect, test } from 'vitest'
import { describeForTerminal, MAX_CONCERNS } from '../../src/commands/status/for-terminal.ts'
import { describeForPipe } from '../../src/commands/status/for-pipe.ts'
import { MAX_ROWS } from '../../src/commands/status/replica-table.ts'
import { leaderNameOf } from '../../src/commands/up/tell-of-leaders.ts'

const NOW_MS = 1e9
const LISTS = [
  'candidates',
  'workers',
  'agents',
  'partitions',
  'drained',
  'jobs',
  'mixedCode',
  'releases',
  'queues',
  'reports',
  'silent',
]
const EMPTY = {
  ...Object.fromEntries(LISTS.map(name => [name, []])),
  cluster: 'default',
  leader: null,
  target: null,
  nowMs: NOW_MS,
}

const replica = (place: number, more = {}) => ({
  name: `id-${place}`,
  place,
  state: 'up',
  pid: 100 + place,
  port: 61_000 + place,
  restarts: 0,
  startedAtMs: NOW_MS - 3_500_000,
  release: { folder: 'v1' },
  ...more,
})
const shop = (copies: object[], program = {}, host = 'a') => ({
  agents: [{ program: 'shop', host, runsService: true, copies, memoryByPid: { 100: 2 ** 30, 101: 2 ** 30 } }],
  programs: [{ name: 'shop', target: null, ready: copies.length, desired: copies.length, ...program }],
})
const ELECTION = {
  path: '/elections/shop',
  leader: { id: 'a:100' },
  sinceMs: NOW_MS - 5_000,
  next: { id: 'a:101' },
}
const CRASHED = { restarts: 1, lastCrash: { atMs: NOW_MS - 3_500_000, cause: 'exit code 3' } }
const ALL_DRAINED = [
  '1 warning: shop has 0 of 0 replicas ready',
  '  warning: shop: nothing serves it, because its replicas or hosts are drained',
]
const linesOf = (status: object): string[] =>
  describeForTerminal({ ...EMPTY, ...status }, 100).escaped.split('\n')

test('status - has the verdict, a row for each replica, and what each leader leads', () => {
  expect(
    linesOf({
      ...shop([replica(0, { leads: ['/elections/shop'] }), replica(1, { isNode: true, ...CRASHED })], {
        addresses: ['http://a:3000'],
      }),
      leader: { nodeId: 'id-1', fencingToken: 255n },
      workers: [{ nodeId: 'id-1', host: 'a', pid: 101 }],
      elections: [ELECTION],
      shards: [{ service: 'shop', count: 8, ownerless: 0, replicas: [{ process: 'a:100', shards: 8 }] }],
    }),
  ).toEqual([
    'Healthy: shop has 2 of 2 replicas ready',
    '',
    'REPLICA      STATE  ROLE          SHARDS  RELEASE   PORT      UP  RESTARTS     CRASHED   MEMORY',
    'shop.0 on a  up     leads shop         8  v1       61000  58 min         0              1024 MB',
    'shop.1 on a  up     leads queues          v1       61001  58 min         1  58 min ago  1024 MB',
    '',
    'program  shop at http://a:3000: 2 of 2 ready',
    '         shop.1 on a crashed 58 min ago: exit code 3',
    'leader   shop.0 on a has led shop for 5 s; shop.1 on a is next',
    'leader   shop.1 on a leads the queues and jobs, with 1 worker (fencing token 0xff)',
    'shards   shop has 8 shards on 1 replica',
    'cluster  default, agents on 1 host',
  ])
})

test.each<[object, string[]]>([
  [
    shop([replica(0, { state: 'down' })], {
      ready: 0,
      problem: 'on a, replica 0 is in a crash loop: \u001b[2J',
    }),
    [
      '1 problem: shop has 0 of 1 replica ready',
      expect.stringMatching(/^ {2}problem: shop: shop\.0 on a is in a crash loop: [ -~]+$/),
    ],
  ],
  [
    shop([replica(0, { state: 'starting' })], { ready: 0 }),
    ['1 warning: shop has 0 of 1 replica ready', '  warning: shop: 1 of 1 replica not ready'],
  ],
  [
    shop([], {
      problem: 'on a, replica 0 fails',
      allProblems: 'on a, replica 0 fails; on b, replica 1 fails',
    }),
    [expect.stringContaining('1 problem'), '  problem: shop: shop.0 on a fails; shop.1 on b fails'],
  ],
  [shop([], { isStopped: true }), ['Healthy: shop is stopped', '']],
  [
    {},
    [
      '1 problem: cluster default has 0 nodes',
      '  problem: no node leads the queues and jobs, so no task starts',
    ],
  ],
  [{ elections: [ELECTION] }, ['Healthy: shop has a leader', '']],
  [
    { elections: [ELECTION], candidates: ['hub'], leader: { nodeId: 'hub', fencingToken: 1n } },
    ['Healthy: shop has a leader', ''],
  ],
  [shop([replica(0, { state: 'drained' })], { ready: 0, desired: 0 }), ALL_DRAINED],
  [{ ...shop([]), drained: [{ name: 'a' }] }, ALL_DRAINED],
  [{ ...shop([]), drained: [{ name: 'b' }] }, ['Healthy: shop has 0 of 0 replicas ready', '']],
])('status - opens with the verdict: %#', (status, lines) => {
  expect(linesOf(status).slice(0, 2)).toEqual(lines)
})

test.each([
  ['a', '  warning: all workers are drained, so no task starts', 'waits for another node to lead the queues'],
  ['b', '', 'its tasks are finishing'],
])('status - says what the drain of host a waits for, with a second worker on %s', (host, concern, wait) => {
  const lines = linesOf({
    leader: { nodeId: 'id-0', fencingToken: 1n },
    workers: [
      { nodeId: 'id-0', host: 'a' },
      { nodeId: 'id-1', host },
    ],
    drained: [{ name: 'a', isEmpty: false }],
  })
  expect(lines[1]).toBe(concern)
  expect(lines).toContain(`drained  a: ${wait}`)
})

test.each([
  ['another host', { reports: [{ nodeId: 'id-0', host: 'b' }] }, false, 'its tasks are finishing'],
  [
    'that host',
    { reports: [{ nodeId: 'id-0', host: 'a' }] },
    true,
    'waits for another node to lead the queues',
  ],
  [
    'a hub',
    { leader: { nodeId: 'hub', fencingToken: 1n }, reports: [{ nodeId: 'hub', host: 'b', hubs: {} }] },
    true,
    'its tasks are finishing',
  ],
  ['an unknown host', { silent: ['id-0'] }, false, 'its tasks are finishing'],
])('status - the only listed worker is on a drained host, and the leader on %s', (_, live, warns, wait) => {
  const lines = linesOf({
    leader: { nodeId: 'id-0', fencingToken: 1n, endpoint: { host: 'b', port: 1 } },
    workers: [{ nodeId: 'id-1', host: 'a' }],
    drained: [{ name: 'a', isEmpty: false }],
    ...live,
  })
  expect(lines.includes('  warning: all workers are drained, so no task starts')).toBe(warns)
  expect(lines).toContain(`drained  a: ${wait}`)
})

test('status - names the replica that a job, a queue or the store waits for, except in a pipe', () => {
  const absence = { workerId: 'id-0', sinceMs: 0 }
  const status = {
    ...shop([replica(0)], { restarts: 0 }),
    jobs: [{ id: 'j', task: 't', phase: 'running', taskCount: 1, absence }],
    queues: [{ name: 'q', tasks: [], settings: {}, waits: [{ message: 'a key is busy', absence }] }],
    store: { problems: [{ nodeId: 'id-0', reason: 'timeout' }] },
  }
  const detailsIn = (lines: string[]) => lines.filter(line => /^ +it (waits|is slow)/.test(line))
  const naming = (name: string) => Array(3).fill(expect.stringContaining(name))
  expect(detailsIn(linesOf(status))).toEqual(naming('shop.0 on a'))
  const piped = describeForPipe(
    { ...EMPTY, ...status, agents: [{ ...status.agents[0], nodes: [] }] },
    [],
    true,
  )
  expect(detailsIn(piped.escaped.split('\n'))).toEqual(naming('id-0'))
})

test('status - a service without an agent needs no leader, unless it has queues', () => {
  const verdicts = [{}, { queues: null }].map(more => linesOf({ elections: [ELECTION], ...more })[0])
  expect(verdicts).toEqual(['Healthy: shop has a leader', '1 problem: shop has a leader'])
})

test('status - counts no hub as a worker', () => {
  const hub = { nodeId: 'hub@b:7000', host: 'b', isHub: true }
  const status = { leader: { nodeId: 'hub@a:7000', fencingToken: 1n }, workers: [hub], hubs: { members: [] } }
  const text = linesOf(status).join('\n')
  expect(text).toContain('with 0 workers')
  expect(text).not.toContain(hub.nodeId)
  expect(describeForPipe({ ...EMPTY, ...status }, [], true).escaped).toContain('workers  0\nagents')
})

test('status - keeps every column within 100 cells, whatever the names', () => {
  const long = {
    leads: ['/elections/注文注文注文注文'],
    release: { folder: '2030-01-01-120000-abcdef' },
    ...CRASHED,
  }
  const host = 'ip-10-0-1-23.eu-west-1.compute.internal'
  const lines = linesOf({
    ...shop([replica(0, long), replica(1, { state: 'stopping' })], {}, host),
    shards: [{ service: 'shop', count: 8, ownerless: 0, replicas: [{ process: `${host}:100`, shards: 8 }] }],
  })
  expect(lines[2]).toMatch(/^REPLICA +STATE +ROLE +SHARDS +RELEASE +PORT +UP +RESTARTS +CRASHED +MEMORY$/)
  expect(lines[3]).toMatch(/^shop\.0 on .*….* 1024 MB$/)
  expect(lines.filter(line => line.replaceAll(/[注文]/g, 'xx').length > 100)).toEqual([])
})

test('status - summarises a large fleet, and keeps the replicas that need attention', () => {
  const copies = Array.from({ length: 500 }, (_, place) =>
    replica(place, place >= 485 && { problem: 'no database' }),
  )
  const lines = linesOf(shop(copies))
  expect(lines[MAX_CONCERNS + 1]).toContain('and 5 more')
  expect(lines.filter(line => line.startsWith('shop.'))).toHaveLength(MAX_ROWS)
  expect(lines.filter(line => /^shop\.\d+ on a +unready/.test(line))).toHaveLength(15)
  expect(lines).toContain("and 480 more on 1 host: 480 up; 'conclave nodes' lists all")
})

test("up - names the leader once its agent has published the replica's node", () => {
  const nameWith = (more: object) =>
    leaderNameOf({ ...shop([replica(0, more)]), workers: [], leader: { nodeId: 'node-1', pid: 100 } })
  expect([{}, { name: 'node-1', isNode: true }, { pid: 7 }].map(nameWith)).toEqual([
    undefined,
    'shop.0 on a',
    'node-1',
  ])
})
