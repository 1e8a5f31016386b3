import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { READ_ACL, shutdownOf } from '@conclave/client'
import { deferred } from '@conclave/core'
import {
  describeServiceProblem,
  readServiceProblems,
  readShardSummaries,
  type ShardLease,
} from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect, onTestFinished } from 'vitest'
import { test } from './both-transports.ts'
import { never, serviceScene, textOf } from './service-scene.ts'

const CI = { tags: ['ci'] }
const FOLDER = '/service-shards/shop'
const POST = { method: 'POST' }

/** Replicas that answer `/KEY` with `ID SHARD`, after `onRequest`. */
async function shardScene(count = 4) {
  const scene = await serviceScene()
  const caller = await scene.connect()
  const loads: { id: string; shard: number; fencingToken: bigint }[] = []
  const hooks = {
    onLoad: (_id: string, _lease: ShardLease): unknown => 0,
    onRequest: (_id: string, _owned, _response): unknown => 0,
  }
  const keys: string[] = []
  const replica = async (id: string, { drainTimeoutMs, ...options }: Record<string, unknown> = {}) => {
    const handle = ({ request, response }) =>
      shards.asOwner(request.url.slice(1), async owned => {
        await hooks.onRequest(id, owned, response)
        return owned.state
      })
    const instance = await scene.instance(id, handle, options)
    const shards = instance.shop.shards(count, async lease => {
      loads.push({ id, shard: lease.shard, fencingToken: lease.fencingToken })
      await hooks.onLoad(id, lease)
      return `${id} ${lease.shard}`
    })
    for (let key = 0; key < 20 * count; key++) keys[shards.shardOf(`k${key}`)] ??= `k${key}`
    const stop = new AbortController()
    const serving = shards.serve({ signal: stop.signal, drainTimeoutMs: drainTimeoutMs as number })
    return { ...instance, shards, serving, stop: () => (stop.abort(), serving) }
  }
  const ask = (shard: number, init = {}) =>
    textOf(caller.service('shop').fetchOwner(keys[shard]!, `/${keys[shard]}`, { ...POST, ...init }))
  const untilShares = (...shares: number[]) =>
    eventually(async () =>
      expect((await readShardSummaries(caller.zk))[0]?.replicas.map(each => each.shards)).toEqual(shares),
    )
  const problems = async () => (await readServiceProblems(caller.zk)).map(describeServiceProblem)
  return { ...scene, caller, loads, hooks, keys, replica, ask, untilShares, problems }
}

test('shards - a caller reaches the owner of each key, also while a replica leaves', async () => {
  const { replica, ask, loads, untilShares } = await shardScene()
  const [a] = [await replica('a'), await replica('b')]
  await untilShares(2, 2)
  const all = () => Promise.all([0, 1, 2, 3].map(shard => ask(shard)))
  expect((await all()).map(answer => answer[0]).sort()).toEqual(['a', 'a', 'b', 'b'])
  const before = loads.length
  const [answers] = await Promise.all([all(), a.cluster.close(), a.serving])
  expect(answers.map(answer => answer[2])).toEqual(['0', '1', '2', '3'])
  expect([await all(), loads.length - before]).toEqual([['b 0', 'b 1', 'b 2', 'b 3'], 2])
  for (const shard of [0, 1, 2, 3]) {
    const tokens = loads.filter(load => load.shard === shard).map(load => load.fencingToken)
    expect(tokens.every((token, index) => token > (tokens[index - 1] ?? 0n))).toBe(true)
  }
})

test('shards - a call waits for the first replica, and a timeout says what is missing', CI, async () => {
  const { caller, replica, ask, problems } = await shardScene(1)
  const shop = caller.service('shop')
  await eventually(() =>
    expect(shop.fetchOwner('k', '/', { timeoutMs: 20 })).rejects.toMatchObject({
      outcome: 'not-applied',
      message: expect.stringContaining('no replica has served its shards yet'),
    }),
  )
  const waiting = textOf(shop.fetchOwner('k', '/k'))
  const a = await replica('a')
  expect([await waiting, await problems()]).toEqual(['a 0', []])
  await a.stop()
  await eventually(() => expect(ask(0, { timeoutMs: 20 })).rejects.toThrow('shard 0 has no owner'))
  expect(await problems()).toEqual(['no shard has an owner, because no replica serves shards'])
  const closed = expect(ask(0)).rejects.toMatchObject({ code: 'CLOSED' })
  await caller.close()
  await closed
})

test('shards - a shard moves only after its admitted requests, which keep their lease', CI, async () => {
  const { replica, ask, hooks, loads, keys, untilShares } = await shardScene(1)
  const [entered, finish] = [deferred<ShardLease>(), deferred()]
  let loadSignal: AbortSignal
  hooks.onLoad = (id, { signal }) => id === 'a' && (loadSignal = signal)
  hooks.onRequest = (id, owned) => id === 'a' && (entered.resolve(owned), finish.promise)
  const a = await replica('a')
  const slow = ask(0, { method: 'GET' })
  const lease = await entered.promise
  const b = await replica('b')
  await untilShares(1, 0)
  const closing = a.cluster.close()
  await untilShares(0, 1)
  const next = ask(0)
  // The second request shows that the first has outlasted the wait for the lock.
  await eventually(() => b.seen.length >= 2)
  await expect(a.shards.asOwner(keys[0]!, () => {})).rejects.toMatchObject({
    code: 'NOT_LEADER',
    statusCode: 503,
  })
  expect([loads.length, loadSignal!.aborted, lease.signal.aborted, lease.isHeld()]).toEqual([
    1,
    true,
    false,
    true,
  ])
  finish.resolve()
  expect([await slow, await next]).toEqual(['a 0', 'b 0'])
  await closing
})

test.each(['moves', 'vanishes'])('shards - event streams end when their owner %s', CI, async fault => {
  const { replica, hooks, caller, untilShares, ask } = await shardScene(1)
  hooks.onRequest = async (id, { moveSignal }, response) => {
    if (id === 'b') return
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: one\n\n')
    await (fault === 'moves' ? once(moveSignal, 'abort') : never())
  }
  const a = await replica('a')
  await untilShares(1)
  const b = await replica('b')
  const shop = caller.service('shop')
  const streams = await Promise.all(Array.from({ length: 12 }, () => shop.fetchOwner('k', '/k')))
  expect(streams[0]!.url).toBe(`${(await shop.findOwner('k')).origin}/k`)
  await (fault === 'moves' ? a.stop() : a.vanish())
  for (const text of await Promise.all(streams.map(stream => stream.text())))
    expect(text).toBe(`data: one\n\n${fault === 'moves' ? 'a 0' : ''}`)
  expect([await ask(0), (await shop.findOwner('k')).port]).toEqual(['b 0', b.registration.instance.port])
  a.http.closeAllConnections()
})

test('shards - an overdue request holds its shard only for drainTimeoutMs', CI, async () => {
  const { replica, ask, hooks, keys } = await shardScene(1)
  const a = await replica('a', { drainTimeoutMs: 20 })
  await ask(0)
  const lease = await new Promise<ShardLease>(
    resolve => void a.shards.asOwner(keys[0]!, owned => (resolve(owned), never())),
  )
  hooks.onLoad = () => expect(lease.isHeld()).toBe(false)
  await replica('b')
  await a.stop()
  expect(await ask(0)).toBe('b 0')
})

test('shards - after an expiry, an idempotent request goes to the next owner', CI, async () => {
  const { replica, ask, hooks, untilShares } = await shardScene(1)
  hooks.onRequest = id => id === 'a' && never()
  const a = await replica('a')
  await untilShares(1)
  await replica('b')
  const answer = ask(0, { method: 'GET' })
  await eventually(() => a.seen.length === 1)
  await a.vanish()
  expect(await answer).toBe('b 0')
  await a.serving
})

test(
  'shards - a replica loads its shards again in a new session, and recreates lost settings',
  CI,
  async () => {
    const { server, caller, replica, ask, loads } = await shardScene(1)
    const a = await replica('a')
    await ask(0)
    server.expireSession(a.cluster.zk.session.sessionId)
    await eventually(() => loads.length > 1)
    await caller.zk.delete(`${FOLDER}/settings`)
    await eventually(
      async () => String((await caller.zk.getData(`${FOLDER}/settings`)).data) === '{"format":1,"count":1}',
    )
    await caller.zk.setData(FOLDER, '["restored-from-a-backup"]')
    await eventually(async () => !String((await caller.zk.getData(FOLDER)).data).includes('restored'))
    expect(await ask(0)).toBe('a 0')
  },
)

test('shards - an unready replica loses its shards, unless it is the last', CI, async () => {
  const { replica, ask, untilShares, caller } = await shardScene(2)
  const failing = new Set<string>()
  for (const id of 'ab') await replica(id, { health: { check: () => !failing.has(id), intervalMs: 20 } })
  await untilShares(1, 1)
  failing.add('a')
  await untilShares(0, 2)
  failing.add('b')
  await eventually(async () =>
    (await readShardSummaries(caller.zk))[0]!.replicas.every(each => each.state === 'unready'),
  )
  expect([await ask(0), await ask(1)]).toEqual(['b 0', 'b 1'])
})

test(
  'shards - a corrupt shard and a slow shard harm no other, and the corrupt one is a problem',
  CI,
  async () => {
    const { replica, ask, hooks, problems, caller, loads } = await shardScene(3)
    const slow = deferred()
    let isCorrupt = true
    hooks.onLoad = (_id, { shard }) => {
      if (shard === 1 && isCorrupt) throw Object.assign(new RangeError('hunter2'), { code: 'E_CORRUPT' })
      return shard === 2 && slow.promise
    }
    const warnings: string[] = []
    const logger = { log: (level: string, message: string) => level === 'warn' && warnings.push(message) }
    await replica('a', { logger })
    const [corrupt, late] = [ask(1), ask(2)]
    await eventually(() => loads.filter(({ shard }) => shard === 1).length > 2)
    expect([await ask(0), warnings]).toEqual(['a 0', ['a shard cannot be loaded']])
    expect(await problems()).toEqual([
      expect.stringMatching(
        /^shard 1 has no owner, because it fails to load in \S+ \(RangeError E_CORRUPT\)$/,
      ),
    ])
    expect(String((await caller.zk.getData(`${FOLDER}/failures/1`)).data)).not.toContain('hunter2')
    expect(await readShardSummaries(caller.zk)).toMatchObject([
      { count: 3, ownerless: 1, replicas: [{ shards: 2 }] },
    ])
    await expect(ask(1, { timeoutMs: 50 })).rejects.toThrow('the owner of shard 1 cannot load it')
    isCorrupt = false
    slow.resolve()
    expect([await corrupt, await late]).toEqual(['a 1', 'a 2'])
    await eventually(async () => expect(await problems()).toEqual([]))
    expect(loads.filter(({ shard }) => shard !== 1)).toHaveLength(2)
  },
)

test('shards - a nested refusal is not repeated', CI, async () => {
  const { replica, ask, hooks } = await shardScene(1)
  const a = await replica('a')
  hooks.onRequest = () => a.shop.asLeader(() => {})
  expect([await ask(0), a.seen.length > 0]).toEqual(['SERVICE_UNAVAILABLE', true])
})

test('shards - a call that a shutdown cuts says that its own process owns no shards', CI, async () => {
  const { replica, ask } = await shardScene(1)
  const a = await replica('a')
  await ask(0)
  await a.stop()
  const cut = expect(a.shop.fetchOwner('k', '/k')).rejects.toThrow('; this process no longer owns shards')
  await Promise.all([a.cluster.close(), cut])
})

test('shards - a replica that shuts down stops waiting for a corrupt shard', CI, async () => {
  const { replica, hooks, loads } = await shardScene(1)
  hooks.onLoad = () => Promise.reject(new Error('corrupt'))
  const a = await replica('a')
  await eventually(() => loads.length > 1)
  await replica('b')
  await eventually(() => loads.some(({ id }) => id === 'b'))
  const shed = expect(a.shop.fetchOwner('k', '/k', POST)).rejects.toMatchObject({
    outcome: 'not-applied',
    message: expect.stringContaining('cannot load it, and this replica is draining'),
  })
  shutdownOf(a.cluster.zk).add('leave', () => shed)
  await Promise.all([a.cluster.close(), shed])
})

test('shards - an owner that answers with malformed HTTP is not called unreachable', CI, async () => {
  const shop = (await (await serviceScene()).connect()).service('shop')
  const server = createTcpServer(socket =>
    socket.on('error', () => {}).once('data', () => socket.end('nonsense\r\n\r\n')),
  )
  onTestFinished(() => void server.close())
  await shop.register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
  void shop.shards(1, () => {}).serve()
  await expect(shop.fetchOwner('k', '/', POST)).rejects.toThrow('has answered with malformed HTTP')
  await expect(shop.fetch('/', POST)).rejects.toThrow('has answered with malformed HTTP')
})

test('shards - one replica serves 1,024 shards', CI, async () => {
  const { replica, ask, loads } = await shardScene(1_024)
  await replica('a')
  expect(await ask(1_023)).toBe('a 1023')
  await eventually(() => loads.length === 1_024)
})

test('shards - wrong use gets a clear error', CI, async () => {
  const { replica, ask, connect, caller } = await shardScene(2)
  const a = await replica('a')
  await ask(0)
  const usage = (message: string) => ({ code: 'USAGE', message: expect.stringContaining(message) })
  const shop = (await connect()).service('shop')
  for (const count of [0, 1_025, 1.5, NaN, '4'])
    expect(() => shop.shards(count as number, () => {})).toThrow('an integer from 1 to 1024')
  expect(() => shop.shards(2, undefined as never)).toThrow('needs a function')
  for (const maxConcurrentLoads of [0, 1.5, NaN, '4', null])
    expect(() => shop.shards(2, () => {}, { maxConcurrentLoads } as never)).toThrow(
      'an integer from 1, or Infinity',
    )
  expect(() => shop.shards(2, () => {}, { unload: true as never })).toThrow('unload must be a function')
  expect(() => shop.shards(2, () => {}, { unLoad() {} } as never)).toThrow('unLoad')
  await expect(shop.findOwner(42 as never)).rejects.toMatchObject(usage('the key of findOwner'))
  await expect(shop.findOwner('k', { timeoutMs: -1 })).rejects.toMatchObject(usage('timeoutMs'))
  const shards = shop.shards(3, () => {})
  expect(() => shop.shards(3, () => {})).toThrow('call shards once')
  await expect(shards.serve()).rejects.toMatchObject(usage('await register before serve'))
  await shop.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  await expect(shards.serve()).rejects.toMatchObject(usage('the service shop has 2 shards, not 3'))
  await expect(shards.serve({ timeout: 1 } as never)).rejects.toMatchObject(usage('timeout'))
  await expect(a.shards.serve()).rejects.toMatchObject(usage('already serves'))
  await expect(a.shop.register(a.http)).rejects.toMatchObject(usage('stop serve'))
  await expect(shop.fetchOwner(42 as never, '/')).rejects.toMatchObject(
    usage('must be a string, but it is number'),
  )
  await expect(shards.asOwner(undefined as never, () => {})).rejects.toMatchObject(
    usage('but it is undefined'),
  )
  expect(() => shards.shardOf(null as never)).toThrow('but it is null')
  await expect(shop.fetchOwner('k', '/', { ...POST, body: new ReadableStream() })).rejects.toMatchObject(
    usage('stream'),
  )
  expect((await caller.zk.getChildren(`${FOLDER}/members`)).children).toHaveLength(1)
})

test('shards - a newer format, corrupt settings and a refused write reject the calls', CI, async () => {
  const { replica, caller, problems } = await shardScene()
  await caller.zk.ensurePath(`${FOLDER}/settings`)
  for (const [data, code] of [
    ['{"format":2,"count":4}', 'NEWER_FORMAT'],
    ['nonsense', 'USAGE'],
  ]) {
    await caller.zk.setData(`${FOLDER}/settings`, data!)
    await expect((await replica(code!)).serving).rejects.toMatchObject({ code })
    await expect(caller.service('shop').fetchOwner('k', '/')).rejects.toMatchObject({ code })
    expect([await problems(), await readShardSummaries(caller.zk)]).toEqual([[], []])
  }
  await caller.zk.delete(`${FOLDER}/settings`)
  await caller.zk.setAcl(FOLDER, READ_ACL)
  await expect((await replica('a')).serving).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('shards - a service outside /services has its own shards', CI, async () => {
  const cluster = await (await serviceScene()).connect()
  const service = cluster.service('/apps/shop')
  const shards = service.shards(1, () => new Map([['k', 7]]))
  await service.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  void shards.serve()
  expect(await eventually(() => shards.asOwner('k', ({ state }) => state.get('k')))).toBe(7)
  expect(await readShardSummaries(cluster.zk)).toMatchObject([
    { service: '/apps/shop', count: 1, ownerless: 0 },
  ])
})
