import {
  GroupMembership,
  LeaderElection,
  NodeCache,
  PersistentNode,
  SharedValue,
  TreeCache,
} from '@conclave/recipes'
import { expect, test } from 'vitest'
import { Simulation } from './support/simulation.ts'

const simulation = new Simulation()

/** Overwrites everything that a user can reach. */
function spoil(value: unknown): void {
  if (value instanceof Uint8Array) return void value.fill(0)
  if (value instanceof Map || value instanceof Set) {
    for (const each of value.values()) spoil(each)
    return value.clear()
  }
  if (typeof value !== 'object' || value === null) return
  for (const [key, each] of Object.entries(value)) {
    spoil(each)
    Reflect.set(value, key, null)
  }
}

test.for(['observe', 'observeCandidates', 'observeNext'] as const)(
  '%s - a modified value is not taken for a change',
  async name => {
    const zk = await simulation.connect()
    const election = new LeaderElection(zk, '/r', { data: 'a' })
    const { path } = await election.campaign()
    election.campaign().catch(() => {})
    await simulation.settle()
    const values = name === 'observeNext' ? election.observeNext(1) : election[name]()
    spoil((await values.next()).value)
    const next = values.next()
    // Both writes wake observers, and change nothing for them.
    await zk.setData(path, 'a')
    await zk.create('/r/no-candidate')
    await simulation.settle()
    await zk.close()
    expect((await next).done).toBe(true)
  },
)

test('a group - keeps its members', async () => {
  await using group = new GroupMembership(await simulation.connect(), '/r', { id: 'a', data: 'x' })
  group.on('joined', spoil)
  await group.start()
  spoil(group.members)
  expect(group.members).toEqual(new Map([['a', Buffer.from('x')]]))
})

test('caches and shared values - go on following their znode', async () => {
  const zk = await simulation.connect()
  await zk.create('/r', 'x')
  await using node = new NodeCache(zk, '/r')
  await using tree = new TreeCache(zk, '/r')
  const values = new SharedValue(zk, '/r').observe()
  for (const cache of [node, tree]) {
    cache.on('added', spoil)
    await cache.start()
    spoil(cache.current)
  }
  spoil((await values.next()).value)
  expect(node.current).toMatchObject({ path: '/r', data: Buffer.from('x') })
  // The map of a tree is live, so it shows the modification until the znode changes.
  await zk.setData('/r', 'y')
  await simulation.settle()
  const seen = [node.current, tree.current.get('/r'), (await values.next()).value]
  expect(seen).toMatchObject(Array(3).fill({ data: Buffer.from('y') }))
})

test.for([Buffer.of(1), Uint8Array.of(1)])(
  'a persistent node - writes only what setData was given',
  async data => {
    const zk = await simulation.connect()
    await using node = new PersistentNode(zk, '/r/a', { data })
    await node.start()
    data[0] = 2
    await node.setData(data)
    expect((await zk.getData(node.path)).data).toEqual(Buffer.of(2))
    spoil([data, node.data])
    await zk.delete(node.path)
    await simulation.settle()
    expect((await zk.getData(node.path)).data).toEqual(Buffer.of(2))
  },
)
