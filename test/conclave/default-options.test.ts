// @module-tag quick

import { createServer } from 'node:http'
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

const defaults = '0.10'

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
  await using plain = await connectCluster({ connect })
  await using cluster = await connectCluster({ connect, defaults })
  await using node = await joinCluster({ connect, defaults, slots: 1 })
  await using local = await testCluster({ defaults })
  expect(await usesFetch(plain, 'plain')).toBe(true)
  const connections = [cluster, node.cluster, local.cluster, ...local.nodes.map(each => each.cluster)]
  for (const [i, each] of connections.entries()) expect(await usesFetch(each, `shop-${i}`)).toBe(false)
})

test('defaults - yield to explicit and conflicting options, and hide no mistake', async () => {
  await using cluster = await connectCluster({ connect: await servers(), defaults })
  expect(await usesFetch(cluster, 'explicit', { transport: 'fetch' })).toBe(true)
  expect(await usesFetch(cluster, 'custom', { fetch: (url, init) => fetch(url, init) })).toBe(true)
  expect(cluster.service('shop', { prefetch: true })).toBe(cluster.service('shop', {}))
  expect(() => cluster.service('shop', { prefetch: false })).toThrow('already has other options')
  expect(() => cluster.service('other', { prefech: false } as never)).toThrow("use 'prefetch'")
  await expect(cluster.service('shop').lead(undefined, { bogus: 1 } as never)).rejects.toThrow("'bogus'")
  const misspelled = { defaults, nodes: 1, command: ['node'], rollbak: false }
  await expect(startAgent(misspelled)).rejects.toThrow("use 'rollback'")
})

test('defaults - keep the signal of a controller that serves as the options', async () => {
  await using cluster = await connectCluster({ connect: await servers(), defaults })
  const [shop, stop] = [cluster.service('shop'), new AbortController()]
  await shop.register(listening('a'), { noticeMs: 0 })
  await shop.lead(() => stop.abort(), stop)
  expect(cluster.zk.state).toBe('connected')
})

test('defaults - a prefetched list has the instances that have just registered', async () => {
  const connect = await servers()
  await using first = await connectCluster({ connect, defaults })
  await using second = await connectCluster({ connect, defaults })
  const [shop, other] = [first.service('shop'), second.service('shop')]
  await shop.register(listening('a'), { noticeMs: 0 })
  await other.register(listening('b'), { noticeMs: 0 })
  expect(await other.fetchAll('/')).toHaveLength(2)
})

test('defaults - replicas with and without them share the lead, the shards and the calls', async () => {
  const connect = await servers()
  let [isHealthy, leader] = [true, '']
  const check = () => {
    if (!isHealthy) throw new Error('the database is away')
  }
  const replica = async (id: string, options: object, health?: object) => {
    const cluster = await connectCluster({ connect, ...options })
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
  const shops = [await replica('new', { defaults }, { check, intervalMs: 20 }), await replica('old', {})]
  const ownersOf = shop => Promise.all(['/a', '/d'].map(key => textOf(shop.fetchOwner(key, key))))
  for (const shop of shops) {
    await eventually(async () => (await shop.fetchAll('/')).length === 2)
    await eventually(async () => new Set(await ownersOf(shop)).size === 2)
    expect(await textOf(shop.fetchLeader('/leader'))).toBe('new')
  }
  isHealthy = false
  await eventually(() => leader === 'old')
  for (const shop of shops) expect(await textOf(shop.fetchLeader('/leader'))).toBe('old')
})

test("defaults - an agent uses them, and keeps them from its replicas' code", async () => {
  await using home = temporaryFolder()
  vi.stubEnv('XDG_DATA_HOME', home.path)
  onTestFinished(() => void vi.unstubAllEnvs())
  const program = `require('http').createServer((_, response) => response.end(JSON.stringify([process.argv, process.env])))
    .listen(process.env.PORT, '127.0.0.1')`
  const port = await freePort()
  const options = { nodes: 1, command: [process.execPath, '-e', program], listen: { port } }
  await using _agent = await startAgent({ connect: await servers(), defaults, ...options })
  const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`).catch(() => undefined)
  await eventually(async () => (await (await get('/.conclave/connected'))?.text()) === 'connected\n')
  const [argv, env] = await (await get('/'))!.json()
  const added = Object.entries(env).filter(([name, value]) => process.env[name] !== value)
  expect(JSON.stringify([argv, added])).not.toMatch(/defaults|"0\.10"/i)
})

test("defaults - an agent's outageMs still limits its start", async () => {
  await using home = temporaryFolder()
  vi.stubEnv('XDG_DATA_HOME', home.path)
  onTestFinished(() => void vi.unstubAllEnvs())
  const connect = urlOf('setup', [`127.0.0.1:${await freePort()}`])
  const starting = startAgent({ connect, defaults, outageMs: 50, nodes: 1, command: [process.execPath] })
  await expect(starting).rejects.toMatchObject({ code: 'CONNECTION_LOSS' })
})

test('defaults - each entry point refuses an unknown version before it connects', async () => {
  const options = { defaults: '0.99' }
  const starts = [
    () => connectCluster(options),
    () => joinCluster(options),
    () => testCluster(options),
    () => ZooKeeper.connect(undefined, options),
    () => startAgent({ ...options, nodes: 1, command: ['node'] }),
    () => startLocalCluster({ ...options, tasks: [] }),
  ]
  for (const start of starts)
    await expect(start()).rejects.toThrow(
      "defaults is '0.99', but this release of Conclave has only the defaults of '0.10'",
    )
})
