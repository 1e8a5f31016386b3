import { expect, test } from 'vitest'
import { consulFixture, type Served } from './consul-fixture.ts'

/** A client on this host, behind a load balancer. */
function from(served: Served, address: string) {
  const headers = { 'X-Consul-Token': served.server.token, 'X-Forwarded-For': `${address}, 10.9.9.9` }
  return {
    get: async (path: string) => (await served.get(path, headers)).json,
    register: (ID: string, more = {}) =>
      served.put('agent/service/register', { Name: 'web', ID, Check: { TTL: '1h' }, ...more }, headers),
  }
}

test(
  'consul agent - each host sees only its own services and checks, through any process',
  { tags: ['ci'] },
  async () => {
    const serve = await consulFixture()
    const [a, b] = [await serve(), await serve()]
    await from(a, '10.0.0.1').register('one')
    await from(a, '10.0.0.2').register('two', { Address: '10.0.0.1' })
    await a.put('agent/service/register', { Name: 'web', ID: 'local' })
    await b.server.catalog.sync()
    const seenFrom = async (address: string) =>
      Object.keys({
        ...(await from(b, address).get('agent/services')),
        ...(await from(b, address).get('agent/checks')),
      })
    expect(await seenFrom('10.0.0.1')).toEqual(['one', 'service:one'])
    expect(await seenFrom('10.0.0.2')).toEqual(['two', 'service:two'])
    expect(await seenFrom('10.0.0.3')).toEqual([])
    for (const address of ['::1', 'unknown']) expect(await seenFrom(address)).toEqual(['local'])
    expect(await from(b, '10.0.0.3').get('health/service/web')).toHaveLength(3)
  },
)

test('consul agent - a client on the loopback address of another machine is another host', async () => {
  const a = await (await consulFixture())()
  await a.put('agent/service/register', { Name: 'web' })
  const { data } = await a.zk.getData('/services/web/web')
  await a.zk.setData(
    '/services/web/web',
    String(data).replace(/"127.0.0.1 on [^"]+"/, '"127.0.0.1 on other"'),
  )
  await a.server.catalog.sync()
  expect((await a.get('agent/services')).json).toEqual({})
})

test('consul agent - every name of a node leads to that node', async () => {
  const a = await (await consulFixture())()
  const client = from(a, '10.0.0.1')
  await client.register('one')
  await from(a, '10.0.0.2').register('two')
  const { Config, Member } = await client.get('agent/self')
  expect(Member).toMatchObject({ Name: Config.NodeName, Addr: '10.0.0.1' })
  const nodes: { ID: string; Node: string }[] = await client.get('catalog/nodes')
  expect(nodes).toMatchObject([
    { Node: Member.Name, ID: Config.NodeID },
    { Node: '10.0.0.1' },
    { Node: '10.0.0.2' },
  ])
  for (const [n, node] of nodes.entries()) {
    const id = ['one', 'one', 'two'][n]!
    for (const name of [node.Node.toUpperCase(), node.ID]) {
      const { Node, Services } = await client.get(`catalog/node/${name}`)
      expect([Node, Object.keys(Services)]).toEqual([node, [id]])
    }
    expect(await client.get(`health/node/${node.Node}`)).toMatchObject([
      { Node: node.Node, CheckID: 'serfHealth' },
      { Node: node.Node, ServiceID: id },
    ])
    const { ID } = (await a.put('session/create', { Node: node.Node })).json
    expect(await client.get(`session/node/${node.Node}`)).toMatchObject([{ ID }])
  }
  expect(await client.get('catalog/node/10.0.0.3')).toBeNull()
  expect((await a.put('session/create', { Node: '10.0.0.3' })).status).toBe(400)
})

test("consul agent - the queries of gRPC's resolver and of Nomad work with near", async () => {
  const a = await (await consulFixture())()
  await a.put('agent/service/register', { Name: 'web' })
  for (const path of [
    'health/service/web?near=_agent&passing=1',
    'catalog/service/web?near=_agent&stale=&wait=2000ms',
  ])
    expect((await a.get(path)).json).toHaveLength(1)
})
