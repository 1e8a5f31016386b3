import { expect, test } from 'vitest'
import { replicasOf, workerProblemsOf } from '../src/overview/replicas.ts'

const copy = (condition: string, more = {}) => ({ name: 'web-0', host: 'a', state: 'up', condition, ...more })

test('replicas - the old and the new replica of a restart keep their own ports and shards', () => {
  const copies = [copy('up'), copy('trial')]
  const reports = [copy('trial', { port: 2, pid: 20 }), copy('up', { port: 1, pid: 10, childPids: [11] })]
  const replicas = replicasOf(copies, {
    view: { nodes: [], programs: [{ copies }] },
    fleet: { drained: [], agents: [{ copies: reports }] },
    shards: [{ service: 'web', replicas: [{ process: 'a:11', shards: 8 }] }],
  })
  expect(replicas).toMatchObject([
    { port: 1, shards: [{ service: 'web', count: 8 }] },
    { port: 2, shards: [] },
  ])
})

test('replicas - a replica has its further nodes, but not the dead node of its predecessor', () => {
  const copies = [copy('up')]
  const nodes = [
    { id: 'web-0', state: 'up' },
    { id: 'further', state: 'up' },
    { id: 'old', state: 'dead' },
  ]
  const replicaNames = Object.fromEntries(nodes.map(({ id }) => [id, { name: 'web.0 on a' }]))
  const [replica] = replicasOf(copies, { view: { nodes, programs: [{ copies }], replicaNames } })
  expect(replica!.nodes).toEqual(nodes.slice(0, 2))
})

test.each([
  [{ queues: [{ state: 'working' }] }, []],
  [{ state: 'leaving', queues: [{ state: 'closing' }] }, []],
  [{ state: 'dead' }, ['dead']],
  [{ state: 'frozen' }, ['frozen']],
  [{ state: 'isolated' }, ['isolated']],
  [{ state: 'dead', absence: {} }, ['absent']],
  [{ isSick: true }, ['unhealthy']],
  [{ loadError: 'no module' }, ['unhealthy']],
  [{ healthProblem: 'full', queues: [{ state: 'blocked' }] }, ['unhealthy', 'blocked']],
])('replicas - names the problems of the worker %j', (node, problems) => {
  expect(workerProblemsOf({ state: 'up', isSick: false, ...node })).toEqual(problems)
})
