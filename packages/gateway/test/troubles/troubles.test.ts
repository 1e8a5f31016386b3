import type { ProblemFacts } from '@conclave/cluster'
import { expect, test } from 'vitest'
import type { Server } from '../../src/contract/servers.ts'
import { troublesOf } from '../../src/troubles/troubles.ts'
import { queueStats, taskStats } from '../support/queues.ts'
import { job, node } from '../support/views.ts'

const leader = node('a', { role: 'leader' })
const deadLeader = node('a', { role: 'leader', state: 'dead' })
const servers = (...states: Server['state'][]) => states.map((state, i) => ({ address: `zk${i}`, state }))
const HEALTHY: ProblemFacts = {
  nodes: [leader, node('b'), node('c', { state: 'leaving' })],
  jobs: [job('j')],
  connection: 'connected',
  servers: servers('serving', 'serving', 'serving'),
  deadlocks: [],
  mayBeUnused: true,
  versionProblems: [],
}
const worker = (changes: Parameters<typeof node>[1]) => ({ nodes: [leader, node('b', changes)] })
const FULL = { check: 'disk', cause: 'it is full', remedy: 'free it' } as const
const hub = (name: string, ...problems: (typeof FULL)[]) => ({ name, state: 'serving', problems }) as const
const AT_RISK = { survivesLoss: false, members: [hub('a'), hub('b', FULL), hub('c', FULL)] }
const NO_SPARE = 'The cluster may not survive the loss of one more machine'
const cycle = [
  { waiter: 'ann', holder: 'bob', lock: '/a' },
  { waiter: 'bob', holder: 'ann', lock: '/b' },
]

test.each<[string, Partial<ProblemFacts>, string[]]>([
  ['a healthy cluster', {}, []],
  ['a single hub', { hubs: { survivesLoss: false, members: [hub('hub')] } }, []],
  [
    'a single hub in trouble',
    { hubs: { survivesLoss: false, members: [hub('hub', FULL)] } },
    ['The hub has a problem'],
  ],
  ['three hubs in trouble', { hubs: AT_RISK }, [NO_SPARE, 'b and c have problems']],
  [
    'a hub that knows why it has no quorum',
    { hubs: AT_RISK, connection: 'suspended', servers: [] },
    ['The servers cannot be reached', NO_SPARE, 'b and c have problems'],
  ],
  ['no nodes yet', { nodes: [], jobs: [] }, []],
  ['queues without any node', { nodes: [], jobs: [], queues: null }, ['No node leads']],
  ['a leader that has not reported yet', { nodes: [node('b')], leader: { nodeId: 'a' } }, []],
  ['a busy queue', { queues: [queueStats('q', { waiting: 9, bytes: 899, failed: 3 })] }, []],
  [
    'queues in trouble',
    {
      queues: [
        queueStats('p', { dead: 2, bytes: 900 }),
        queueStats('q', { dead: 1, tasks: [taskStats('t', { stalled: 'why' })] }),
      ],
    },
    ['p is full, or almost full', 'No node can run some tasks of q', '3 dead letters in p and q'],
  ],
  [
    'a store in trouble',
    {
      store: {
        problems: [
          { nodeId: 'a', refusesToLead: false, reason: 'why' },
          { nodeId: 'b', refusesToLead: false, reason: 'why' },
          { nodeId: 'c', refusesToLead: true, reason: 'why' },
        ],
      },
    },
    ['The store is slow or down for a and b', 'The store keeps c from leading'],
  ],
  ['a leader without queues', { queues: null }, ['The leader does not answer for the queues']],
  ['no leader explains silent queues', { queues: null, nodes: [node('b')] }, ['No node leads']],
  [
    'no quorum hides its consequences',
    {
      connection: 'suspended',
      servers: servers('notServing', 'unreachable', 'unreachable'),
      nodes: [node('a')],
    },
    ['The ensemble has lost its quorum'],
  ],
  ['a read-only server', { connection: 'readOnly', servers: [] }, ['The ensemble has lost its quorum']],
  [
    'no server answers',
    { connection: 'lost', servers: servers('unreachable') },
    ['The servers cannot be reached'],
  ],
  [
    'only the session is missing',
    { connection: 'suspended' },
    ['The dashboard has no session on the servers'],
  ],
  ['one server is down', { servers: servers('serving', 'unreachable', 'serving') }, ['zk1 is down']],
  ['a dead leader', { nodes: [deadLeader, node('b')] }, ['No node leads', 'a has died']],
  [
    'a stand-in',
    { nodes: [deadLeader, node('b', { isStandIn: true })] },
    ['b stands in for the leader', 'a has died'],
  ],
  ['a frozen node', worker({ state: 'frozen' }), ['b is frozen']],
  ['a sick node', worker({ isSick: true }), ['b is sick']],
  [
    'a failed health check',
    worker({ healthProblem: 'disk full' }),
    ['b fails a health check, and gets no tasks'],
  ],
  ['a load error', worker({ loadError: 'no module' }), ['b has threads that cannot load the tasks']],
  [
    'two reasons count a node once',
    {
      ...worker({ state: 'isolated' }),
      workers: [
        { nodeId: 'b', address: 'h', port: 1, unreachable: 'timeout' },
        { nodeId: 'c', address: 'h', port: 1, unreachable: 'timeout' },
      ],
    },
    ['b and c cannot be reached'],
  ],
  [
    'a damaged record',
    { damage: [{ path: '/p', problem: 'is missing', lost: '1 task' }] },
    ['Stored records are damaged'],
  ],
  ['a newer record', { versionProblems: ['too new'] }, ['The cluster contains another version of Conclave']],
  ['a deadlock', { deadlocks: [cycle] }, ['There is a deadlock']],
  ['a stalled job', { jobs: [job('j', { stalled: 'no gpu' })] }, ['No node can run a job of resize']],
  ['an abandoned job', { jobs: [job('j', { state: 'failed', reason: 'corrupt' })] }, ['1 job failed']],
])('troubles - %s', (_name, changes, titles) => {
  expect(troublesOf({ ...HEALTHY, ...changes }).map(({ title }) => title)).toEqual(titles)
})

test('troubles - any number of cases is one entry, which leads to the newest', () => {
  const jobs = Array.from({ length: 2_200 }, (_, i) => job(`j${i}`, { failed: 2 }))
  expect(troublesOf({ ...HEALTHY, jobs })).toMatchObject([
    {
      kind: 'tasksFailed',
      title: '4,400 tasks failed in 2,200 jobs',
      count: 2_200,
      view: 'jobs',
      subject: 'j0',
    },
  ])
})
