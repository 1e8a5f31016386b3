import { ServiceRegistry } from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { consulFixture, type Served } from './consul-fixture.ts'

const REGISTER = 'agent/service/register'

async function passing(through: Served, name: string, query = ''): Promise<string[]> {
  const { json } = await through.get(`health/service/${name}?passing&consistent${query}`)
  return json.map((entry: { Service: { ID: string } }) => entry.Service.ID)
}

test('consul services - an instance passes while its check does, and not in maintenance', async () => {
  const serve = await consulFixture()
  const [a, b] = [await serve(), await serve()]
  await a.put(REGISTER, { name: 'pg', id: 'pg/p1', port: 5432, tags: ['Master'], check: { ttl: '1h' } })
  expect(await passing(b, 'pg')).toEqual([])
  expect((await b.put('agent/check/pass/service%3Apg/p1')).status).toBe(200)
  expect(await passing(a, 'PG', '&tag=master')).toEqual(['pg/p1'])
  expect(await passing(a, 'pg', '&tag=master&tag=other')).toEqual([])
  expect(await new ServiceRegistry(a.zk, '/services').list('pg')).toMatchObject([
    { address: '127.0.0.1', port: 5432 },
  ])
  await a.put('agent/service/maintenance/pg/p1?enable=true&reason=disk')
  expect(await passing(b, 'pg')).toEqual([])
  expect((await b.get('health/state/critical')).json).toMatchObject([
    { CheckID: '_service_maintenance:pg/p1', Notes: 'disk' },
  ])
  await b.put('agent/service/maintenance/pg/p1?enable=false')
  expect(await passing(a, 'pg')).toEqual(['pg/p1'])
  await a.put('agent/check/warn/service:pg/p1')
  expect(await passing(b, 'pg')).toEqual([])
})

test('consul services - instances of ServiceRegistry are visible, but only their owner can remove them', async () => {
  const a = await (await consulFixture())()
  await using own = await new ServiceRegistry(a.zk, '/services').register({
    serviceName: 'api',
    id: 'one',
    address: '10.0.0.7',
    port: 80,
  })
  expect(own).toBeDefined()
  expect((await a.get('health/service/api?consistent&passing')).json).toMatchObject([
    { Node: { Address: '10.0.0.7' }, Service: { ID: 'one', Address: '10.0.0.7', Port: 80, Tags: [] } },
  ])
  expect((await a.put('agent/service/deregister/one')).status).toBe(400)
})

test('consul services - a removal through another process wakes the blocking queries with a higher index', async () => {
  const serve = await consulFixture()
  const [a, b] = [await serve(), await serve()]
  await b.put(REGISTER, { Name: 'web' })
  const paths = ['health/service/web', 'catalog/service/web', 'catalog/services', 'health/state/any']
  const indexes = await Promise.all(paths.map(async path => (await b.get(path)).index))
  const waiting = Promise.all(paths.map((path, n) => b.get(`${path}?index=${indexes[n]}`)))
  await eventually(() => b.server.waitingQueries === paths.length)
  await a.put('agent/service/deregister/web')
  for (const [n, { json, index }] of (await waiting).entries()) {
    expect(Object.keys(json)).toEqual([])
    expect(index).toBeGreaterThan(indexes[n]!)
  }
})

test('consul services - an id moves to another service, and keeps its other checks unless told otherwise', async () => {
  const a = await (await consulFixture())()
  const checks = async () => Object.keys((await a.get('agent/checks')).json).sort()
  await a.put(REGISTER, { Name: 'old', ID: 'x' })
  await a.put('agent/check/register', { Name: 'extra', ServiceID: 'x', TTL: '1h' })
  await a.put(REGISTER, { Name: 'new', ID: 'x', Check: { TTL: '1h' } })
  expect((await a.get('catalog/services')).json).toEqual({ new: [] })
  expect(await checks()).toEqual(['extra', 'service:x'])
  await a.put(`${REGISTER}?replace-existing-checks=true`, { Name: 'new', ID: 'x', Check: { TTL: '1h' } })
  expect(await checks()).toEqual(['service:x'])
})

test('consul services - Status counts only for a new check, and kept checks count towards the limit', async () => {
  const a = await (await consulFixture())()
  for (const Status of ['passing', 'critical'])
    await a.put(REGISTER, { Name: 'web', Check: { TTL: '1h', Status } })
  await a.put('agent/check/register', {
    Name: 'service:web',
    ServiceID: 'web',
    TTL: '1h',
    Status: 'critical',
  })
  expect(await passing(a, 'web')).toEqual(['web'])
  const withMore = (count: number) =>
    a.put(REGISTER, { Name: 'web', Checks: Array(count).fill({ TTL: '1h' }) })
  expect([(await withMore(16)).status, (await withMore(15)).status]).toEqual([400, 200])
})

test('consul services - what is wrong or not supported is refused, and registers nothing', async () => {
  const a = await (await consulFixture())()
  const bodies: [unknown, string][] = [
    ['{', 'the body is not JSON'],
    [[], 'The body must be a JSON object'],
    [{ Port: 80 }, 'Missing service name'],
    [{ Name: 'a', Port: '80' }, 'Port must be a whole number from 0 to 65535'],
    [{ Name: 'a', Meta: { n: 1 } }, 'Meta must be an object of texts'],
    [{ Name: 'a', Kind: 'connect-proxy' }, 'does not support the field Kind'],
    [{ Name: 'a', Connect: { SidecarService: {} } }, 'Connect.SidecarService is not supported'],
    [{ Name: 'a', Check: { Args: ['true'], Interval: '1s' } }, 'never runs a command'],
    [
      { Name: 'a', Checks: [{ UDP: '127.0.0.1:1', Interval: '1s' }] },
      'does not support the field Checks[0].UDP',
    ],
    [{ Name: 'a', Check: { TTL: 'soon' } }, 'Check.TTL must be a duration'],
    [{ Name: 'a', Check: { TCP: '127.0.0.1:1' } }, 'Check.Interval must be above 0'],
  ]
  for (const [body, text] of bodies) {
    expect(await a.put(REGISTER, body)).toMatchObject({ status: 400, text: expect.stringContaining(text) })
  }
  const reads: [string, number, string][] = [
    ['agent/members?filter=Port==80', 400, 'does not support the parameter "filter"'],
    ['catalog/services?node-meta=a:b', 400, 'does not support the parameter "node-meta"'],
    ['health/service/a?dc=other', 500, 'No path to datacenter'],
    ['health/service/a?index=-1', 400, 'index must be a whole number'],
    ['health/connect/a', 501, "does not support Consul's endpoint /v1/health/connect/a"],
    ['agent/service/deregister/a', 405, 'method GET not allowed'],
  ]
  for (const [path, status, text] of reads) {
    expect(await a.get(path)).toMatchObject({ status, text: expect.stringContaining(text) })
  }
  expect((await a.get('catalog/services?ns=&filter=&dc=dc1&stale=')).json).toEqual({})
})

test('consul - takes a token in each way that its clients use', async () => {
  const tokens = { read: 'Hn5cR8tYw2LqZ7vKx4MbP9dS', write: 'Jq7xT2mWv9KpL4zRb8NcY5hD' }
  const a = await (await consulFixture())({ tokens })
  const statuses = async (token: string) => {
    const replies = [
      await a.put('kv/k', 'v', { 'X-Consul-Token': token }),
      await a.put('kv/k', 'v', { Authorization: `Bearer ${token}` }),
      await a.put(`kv/k?token=${token}`, 'v', {}),
      await a.get('kv/k', { 'X-Consul-Token': token }),
      await a.get('catalog/services', { 'X-Consul-Token': token }),
    ]
    return replies.map(({ status }) => status)
  }
  expect(await statuses(tokens.write)).toEqual([200, 200, 200, 200, 200])
  expect(await statuses(tokens.read)).toEqual([403, 403, 403, 200, 200])
  expect(await statuses('')).toEqual([403, 403, 403, 403, 200])
})

test('consul - without a given token, other users see services, but neither keys nor sessions', async () => {
  const a = await (await consulFixture())({ admitOwner: false })
  const replies = await Promise.all(
    ['catalog/services', 'kv/?keys', 'session/list'].map(path => a.get(path, {})),
  )
  expect(replies.map(({ status }) => status)).toEqual([200, 403, 403])
})
