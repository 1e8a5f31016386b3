// What applications store on a hub, and what a restore must make of it.

import { createHash } from 'node:crypto'
import { ZooKeeper } from 'conclave/client'
import { Config, Counter, LeaderElection, Lock, TtlLocks } from 'conclave/recipes'
import { serveRegistry } from 'conclave/registry'
import { expect } from 'vitest'

const HOUR_MS = 3_600_000
const OWNER = {
  auth: [{ scheme: 'digest', auth: 'ann:secret' }],
  acl: [
    { perms: 31, scheme: 'digest', id: `ann:${createHash('sha1').update('ann:secret').digest('base64')}` },
  ],
}

export async function consulOn(url: string) {
  const zk = await ZooKeeper.connect(url)
  const server = await serveRegistry(zk, { consul: 0 })
  const send = async (method: string, path: string, body?: unknown) => {
    const response = await fetch(`http://127.0.0.1:${server.endpoints.consul!.port}/v1/${path}`, {
      method,
      headers: { 'X-Consul-Token': server.token },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
    const { status, headers } = response
    return { status, text: await response.text(), index: Number(headers.get('x-consul-index')) }
  }
  return {
    get: (path: string) => send('GET', path),
    put: (path: string, body?: unknown) => send('PUT', path, body),
    [Symbol.asyncDispose]: () => server.close().then(() => zk.close()),
  }
}

/** One token of each kind of right. */
export async function takeTokens(url: string): Promise<bigint[]> {
  await using zk = await ZooKeeper.connect(url)
  await using lease = await new Lock(zk, '/locks/plain').acquire()
  await using office = await new LeaderElection(zk, '/locks/election').campaign()
  // After a restore, an acquisition waits for its time to live.
  const brief = await new TtlLocks(zk, '/locks').acquire('brief', { owner: 'a', ttlMs: 1 })
  await new TtlLocks(zk, '/locks').release('brief', { owner: 'a' })
  return [lease.fencingToken, office.fencingToken, brief.fencingToken]
}

export async function storeData(url: string): Promise<void> {
  await using zk = await ZooKeeper.connect(url)
  await using owner = await ZooKeeper.connect(url, OWNER)
  await using consul = await consulOn(url)
  // The versions must be above the zxids that new servers reach during a restore.
  await zk.create('/app', 'root')
  await Promise.all(Array.from({ length: 1_000 }, () => zk.setData('/app', 'root')))
  for (const max of [1, 2, 3]) await new Config(zk, 'limits', { author: `author-${max}` }).set({ max })
  await new Config(zk, 'gone').set('last')
  await new Config(zk, 'gone').delete()
  await new Config(zk, '/app/foreign').set(1)
  await zk.setData('/app/foreign', '2')
  await new Config(owner, 'keys').set('hidden')
  await owner.create('/app/private', Buffer.from([0, 255]))
  await owner.create('/app/private/empty', '')
  await zk.create('/app/passing', null, { mode: 'ephemeral' })
  // Three hubs of 0.5.0 added this entry to `CREATOR_ALL_ACL`.
  await zk.create('/shared', 'x', { acl: [...OWNER.acl, { perms: 31, scheme: 'sasl', id: 'hub' }] })
  await zk.create('/orders')
  for (let count = 0; count < 3; count++)
    await zk.delete((await zk.create('/orders/n-', null, { mode: 'persistentSequential' })).path)
  await new Counter(zk, '/visits').add(41)
  await new TtlLocks(zk, '/locks').acquire('cart', { owner: 'a', ttlMs: HOUR_MS })
  await consul.put('agent/service/register', { Name: 'db', Port: 5432 })
  await consul.put('kv/color', 'red')
  const { ID } = JSON.parse((await consul.put('session/create', { TTL: '1h' })).text)
  await consul.put(`kv/leader?acquire=${ID}`, 'a')
}

/** Returns what the applications remember of the time after the backup. */
export async function goOn(url: string) {
  await using zk = await ZooKeeper.connect(url)
  await using consul = await consulOn(url)
  await new Config(zk, 'limits').set({ max: 4 })
  await new TtlLocks(zk, '/locks').release('cart', { owner: 'a' })
  await new TtlLocks(zk, '/locks').acquire('cart', { owner: 'b', ttlMs: HOUR_MS })
  await new TtlLocks(zk, '/later').acquire('order', { owner: 'b', ttlMs: HOUR_MS })
  await consul.put('agent/service/register', { Name: 'db', Port: 6543 })
  await consul.put('kv/color', 'blue')
  await consul.put('kv/later', 'x')
  await consul.put('session/create', {})
  const indexes: Record<string, number> = {}
  for (const path of ['kv/color', 'kv/later', 'session/list', 'catalog/service/db'])
    indexes[path] = (await consul.get(path)).index
  return { indexes, tokens: await takeTokens(url) }
}

export async function expectData(url: string, { indexes, tokens }: Awaited<ReturnType<typeof goOn>>) {
  await using zk = await ZooKeeper.connect(url)
  await using owner = await ZooKeeper.connect(url, OWNER)
  await using consul = await consulOn(url)
  const limits = new Config(zk, 'limits', { author: 'new' })
  const current = (await limits.get())!
  expect(current).toMatchObject({ value: { max: 3 }, author: 'author-3' })
  await limits.set({ max: 5 }, { expectedVersion: current.version })
  const history = await limits.history()
  expect(history.map(({ value, author }) => [value, author])).toEqual([
    [{ max: 5 }, 'new'],
    ...[3, 2, 1].map(max => [{ max }, `author-${max}`]),
  ])
  expect((await limits.rollback(history[3]!.version)).value).toEqual({ max: 1 })
  expect(await new Config(zk, 'gone').get()).toBe(null)
  expect((await new Config(zk, 'gone').rollback()).value).toBe('last')
  expect((await new Config(zk, '/app/foreign').history()).map(({ value }) => value)).toEqual([2, 1])
  expect(await new Config(owner, 'keys').history()).toMatchObject([{ value: 'hidden' }])
  await expect(new Config(zk, 'keys').get()).rejects.toMatchObject({ code: 'NO_AUTH' })

  expect((await zk.getChildren('/app')).children.toSorted()).toEqual(['foreign', 'private'])
  await expect(zk.getData('/app/private')).rejects.toMatchObject({ code: 'NO_AUTH' })
  expect([...(await owner.getData('/app/private')).data!]).toEqual([0, 255])
  expect((await owner.getData('/app/private/empty')).data).toHaveLength(0)
  expect((await owner.getAcl('/app/private')).acl).toMatchObject([{ id: expect.stringMatching(/^ann:/) }])
  expect((await zk.create('/orders/n-', null, { mode: 'persistentSequential' })).path).toBe(
    '/orders/n-0000000003',
  )
  expect((await owner.getAcl('/shared')).acl).toHaveLength(2)
  expect(await new Counter(zk, '/visits').add()).toBe(42n)

  // A query that blocks would outlast the test.
  const since = (path: string) => consul.get(`${path}?index=${indexes[path] ?? 1}&wait=10m`)
  expect(atob(JSON.parse((await since('kv/color')).text)[0].Value)).toBe('red')
  expect((await since('kv/later')).status).toBe(404)
  expect(JSON.parse((await since('catalog/service/db')).text)).toMatchObject([{ ServicePort: 5432 }])
  const [session, ...others] = JSON.parse((await since('session/list')).text)
  expect(others).toEqual([])
  expect((await consul.put(`kv/color?cas=${indexes['kv/color'] ?? 1}`, 'stale')).text).toContain('false')
  expect((await consul.put(`session/renew/${session.ID}`)).status).toBe(200)
  expect((await consul.put(`kv/leader?release=${session.ID}`, 'free')).text).toContain('true')

  for (const token of await takeTokens(url)) expect(tokens.filter(earlier => earlier >= token)).toEqual([])
  // The owner `b` still believes that it holds the lock.
  for (const other of ['a', 'c'])
    expect(await new TtlLocks(zk, '/locks').tryAcquire('cart', { owner: other, ttlMs: 1 })).toBe(null)
  // No backup knows this lock.
  expect(await new TtlLocks(zk, '/later').tryAcquire('order', { owner: 'c', ttlMs: HOUR_MS })).toBe(null)
}
