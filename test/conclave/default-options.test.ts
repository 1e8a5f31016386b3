// @module-tag quick

import { readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import { agentDefaultsOf } from '@conclave/host/connect/agent-defaults'
import { eventually, freePort, inMemoryServer, temporaryFolder } from '@conclave/testing'
import {
  connectCluster,
  joinCluster,
  startAgent,
  startLocalCluster,
  ZooKeeper,
  type ClusterClient,
} from 'conclave'
import { testCluster } from 'conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { urlOf } from '../releases/data/hub-access.mjs'

async function servers(): Promise<string> {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  return server.connectString
}

function listening(text: string) {
  const server = createServer((_request, response) => response.end(text)).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  return server
}

/** Returns whether a call of the service passes through the global `fetch`. */
async function usesFetch(cluster: ClusterClient, name: string, options?: object): Promise<boolean> {
  const service = cluster.service(name, options)
  await service.register(listening(name), { noticeMs: 0 })
  using spy = vi.spyOn(globalThis, 'fetch')
  expect(await (await service.fetch('/')).text()).toBe(name)
  return spy.mock.calls.length > 0
}

test('defaults - reach the services of a connection, a node and a test cluster', async () => {
  const connect = await servers()
  await using cluster = await connectCluster({ connect })
  await using node = await joinCluster({ connect, slots: 1 })
  await using local = await testCluster()
  const connections = [cluster, node.cluster, local.cluster, ...local.nodes.map(each => each.cluster)]
  for (const [i, each] of connections.entries()) expect(await usesFetch(each, `shop-${i}`)).toBe(false)
})

test('defaults - yield to explicit and conflicting options, and hide no mistake', async () => {
  await using cluster = await connectCluster({ connect: await servers() })
  expect(await usesFetch(cluster, 'explicit', { transport: 'fetch' })).toBe(true)
  expect(await usesFetch(cluster, 'custom', { fetch: (url, init) => fetch(url, init) })).toBe(true)
  expect(cluster.service('shop', { transport: 'http' })).toBe(cluster.service('shop', {}))
  expect(() => cluster.service('shop', { transport: 'fetch' })).toThrow('already has other options')
  expect(() => cluster.service('other', { transprt: 'http' } as never)).toThrow("use 'transport'")
  await expect(cluster.service('shop').lead(undefined, { bogus: 1 } as never)).rejects.toThrow("'bogus'")
  const misspelled = { nodes: 1, command: ['node'], rollbak: false }
  await expect(startAgent(misspelled)).rejects.toThrow("use 'rollback'")
})

test('defaults - keep the signal of a controller that serves as the options', async () => {
  await using cluster = await connectCluster({ connect: await servers() })
  const [shop, stop] = [cluster.service('shop'), new AbortController()]
  await shop.register(listening('a'), { noticeMs: 0 })
  await shop.lead(() => stop.abort(), stop)
  expect(cluster.zk.state).toBe('connected')
})

test('defaults - a prefetched list has the instances that have just registered', async () => {
  const connect = await servers()
  await using first = await connectCluster({ connect })
  await using second = await connectCluster({ connect })
  const [shop, other] = [first.service('shop'), second.service('shop')]
  await shop.register(listening('a'), { noticeMs: 0 })
  await other.register(listening('b'), { noticeMs: 0 })
  expect(await other.fetchAll('/')).toHaveLength(2)
})

test('defaults - an unready leader hands over, and the replicas share the shards and the calls', async () => {
  const connect = await servers()
  let [isHealthy, leader] = [true, '']
  const check = () => {
    if (!isHealthy) throw new Error('the database is away')
  }
  const replica = async (id: string, health?: object) => {
    const cluster = await connectCluster({ connect })
    onTestFinished(() => cluster.close())
    const shop = cluster.service('shop')
    const shards = shop.shards(2, () => id)
    const server = createServer(({ url }, response) => {
      const routes = { '/': async () => id, '/leader': () => shop.asLeader(() => id) }
      const answer = routes[url!]?.() ?? shards.asOwner(url!, ({ state }) => state)
      answer.then(
        text => response.end(text),
        error => response.writeHead(error.statusCode, error.headers).end(),
      )
    })
    await shop.register(server.listen(0, '127.0.0.1'), { noticeMs: 0, health })
    void shards.serve()
    void shop.lead(() => (leader = id))
    await eventually(() => leader !== '')
    return shop
  }
  const textOf = async (response: Promise<Response>) => (await response).text()
  const shops = [await replica('first', { check, intervalMs: 20 }), await replica('second')]
  const ownersOf = shop => Promise.all(['/a', '/d'].map(key => textOf(shop.fetchOwner(key, key))))
  for (const shop of shops) {
    await eventually(async () => (await shop.fetchAll('/')).length === 2)
    await eventually(async () => new Set(await ownersOf(shop)).size === 2)
    expect(await textOf(shop.fetchLeader('/leader'))).toBe('first')
  }
  isHealthy = false
  await eventually(() => leader === 'second')
  for (const shop of shops) expect(await textOf(shop.fetchLeader('/leader'))).toBe('second')
})

test.each([
  [undefined, 'connected\n'],
  [false, 'app'],
] as const)('defaults - an agent with the connectedPath %s answers %j', async (connectedPath, text) => {
  await using home = temporaryFolder()
  vi.stubEnv('XDG_DATA_HOME', home.path)
  onTestFinished(() => void vi.unstubAllEnvs())
  const program = `require('http').createServer((_, response) => response.end('app')).listen(process.env.PORT, '127.0.0.1')`
  const port = await freePort()
  const options = { nodes: 1, command: [process.execPath, '-e', program], listen: { port, connectedPath } }
  await using _agent = await startAgent({ connect: await servers(), ...options })
  const get = () => fetch(`http://127.0.0.1:${port}/.conclave/connected`).catch(() => undefined)
  await eventually(async () => (await (await get())?.text()) === text)
  const files = () => readdirSync(home.path, { recursive: true, encoding: 'utf8' })
  await eventually(() => files().some(name => name.endsWith('.plan')))
})

test.each([
  [{ command: ['node'] }, { rollback: true, startOffline: true }],
  [
    { command: ['node'], outageMs: 1 },
    { rollback: true, startOffline: false },
  ],
  [
    { command: ['node'], rollback: false, startOffline: false },
    { rollback: false, startOffline: false },
  ],
  [{ program: 'app.js' }, { rollback: false, startOffline: false }],
])('defaults - an agent with %j gets %j', (options, expected) => {
  expect(agentDefaultsOf(options)).toEqual(expected)
})

test('defaults - a connection asks for the short lease, unless it sets a timeout or is a plain client', async () => {
  const connect = await servers()
  // Only the option `shortLease` forbids `detach`.
  const asks = (zk: ZooKeeper) =>
    zk.detach().then(
      () => false,
      error => error.message.includes('shortLease'),
    )
  await using plain = await connectCluster({ connect })
  await using node = await joinCluster({ connect, slots: 1 })
  await using timed = await connectCluster({ connect, sessionTimeoutMs: 20_000 })
  await using off = await connectCluster({ connect, shortLease: false })
  await using zk = await ZooKeeper.connect(connect)
  const clients = [plain.zk, node.zk, timed.zk, off.zk, zk]
  expect(await Promise.all(clients.map(asks))).toEqual([true, true, false, false, false])
})

test("defaults - an agent's outageMs still limits its start", async () => {
  await using home = temporaryFolder()
  vi.stubEnv('XDG_DATA_HOME', home.path)
  onTestFinished(() => void vi.unstubAllEnvs())
  const connect = urlOf('setup', [`127.0.0.1:${await freePort()}`])
  const starting = startAgent({ connect, outageMs: 50, nodes: 1, command: [process.execPath] })
  await expect(starting).rejects.toMatchObject({ code: 'CONNECTION_LOSS' })
})

test('retired options - the values of 0.10.0 are accepted', async () => {
  await using home = temporaryFolder()
  vi.stubEnv('XDG_DATA_HOME', home.path)
  onTestFinished(() => void vi.unstubAllEnvs())
  const connect = await servers()
  const retired = { defaults: '0.10', shedLoad: true, closeWebSockets: true, passSignal: true }
  await using cluster = await connectCluster({ connect, ...retired })
  await using _node = await joinCluster({ connect, slots: 1, ...retired })
  await using _zk = await ZooKeeper.connect(connect, retired)
  await using _local = await testCluster({ ...retired, awaitSlowSubscribers: true })
  await using _agent = await startAgent({ connect, nodes: 0, command: [process.execPath], ...retired })
  const shop = cluster.service('shop')
  expect(cluster.service('shop', { prefetch: true, preferReachable: true, rejectOnFailover: true })).toBe(
    shop,
  )
})

test.each([{ defaults: '0.99' }, { shedLoad: false }, { closeWebSockets: false }, { passSignal: false }])(
  'retired options - each entry point refuses %j before it connects',
  async options => {
    const starts = [
      () => connectCluster(options),
      () => joinCluster(options),
      () => testCluster(options),
      () => ZooKeeper.connect(undefined, options),
      () => startAgent({ ...options, nodes: 1, command: ['node'] }),
      () => startLocalCluster({ ...options, tasks: [] }),
    ]
    for (const start of starts)
      await expect(start()).rejects.toThrow(`${Object.keys(options)[0]} is no longer an option, because`)
  },
)

test('retired options - a service and a test cluster refuse false', async () => {
  await using cluster = await connectCluster({ connect: await servers() })
  for (const name of ['prefetch', 'preferReachable', 'rejectOnFailover'])
    expect(() => cluster.service('shop', { [name]: false })).toThrow(
      `${name} is no longer an option, because its behaviour is always on; remove it`,
    )
  await expect(testCluster({ awaitSlowSubscribers: false })).rejects.toThrow('is no longer an option')
})
