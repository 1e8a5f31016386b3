// @module-tag ci

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectSocket } from 'node:net'
import { shutdownOf } from '@conclave/client'
import { ClosedError, deferred } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import { Config, LeaderElection, Lock } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { expect, test as testOnce } from 'vitest'
import { test } from './both-transports.ts'
import { never, serviceScene, textOf } from './service-scene.ts'

const POST = { method: 'POST' }
const asLeader =
  (work: (leadership) => unknown) =>
  ({ shop }) =>
    shop.asLeader(work)

test('one connection - shares its znodes with the recipes', { tags: ['quick'] }, async () => {
  const scene = await serviceScene()
  const { cluster } = await scene.instance('a')
  const { zk } = await scene.connect()
  await cluster.lock('deploy').acquire()
  await cluster.lock('/old').acquire()
  for (const path of ['/locks/deploy', '/old']) expect(await new Lock(zk, path).tryAcquire()).toBeNull()
  await cluster.config('app/limits').set(3)
  expect((await new Config(zk, 'app/limits').get())?.value).toBe(3)
  await cluster.election('billing', { data: 'mine' }).campaign()
  expect(String((await new LeaderElection(zk, '/elections/billing').current())?.data)).toBe('mine')
  expect(await new ServiceRegistry(zk, '/services').instanceIds('shop')).toEqual(['a'])
  expect(cluster.service('/services/shop')).toBe(cluster.service('shop'))
})

testOnce('one connection - refuses bad names and options', { tags: ['quick'] }, async () => {
  const scene = await serviceScene()
  const cluster = await scene.connect()
  for (const method of ['lock', 'election', 'config', 'service']) {
    for (const name of ['', '/', 'a//b', '..', 'a/', 7, undefined])
      expect(() => cluster[method](name)).toThrow(/is not a valid \w+ name: /)
    expect(() => cluster[method]('a', { colour: 1 })).toThrow("has no option 'colour'")
    expect(() => cluster[method]('a', null)).toThrow('must be an object')
  }
  expect(() => cluster.service('a', { transport: 'https' })).toThrow("transport must be 'fetch' or 'http'")
  expect(() => cluster.service('a', { transport: 'http', fetch })).toThrow('pass only one of the two options')
  const shop = cluster.service('shop', { tags: ['a'] })
  expect(() => cluster.service('a/b')).toThrow('only an absolute path')
  expect(() => cluster.service('shop', { tags: ['b'] })).toThrow('already has other options')
  await expect(shop.register(() => {})).rejects.toThrow("Fastify's app.server")
  await expect(shop.lead()).rejects.toThrow('await register before lead')
  await expect(shop.fetchLeader('cart')).rejects.toThrow('must begin with a slash')
  await expect(shop.fetch('/', { timeoutMs: '1s' })).rejects.toThrow('timeoutMs must be')
  await expect(shop.fetchAll('/', { ...POST, body: new ReadableStream() })).rejects.toThrow(
    'instead of a stream',
  )
  await expect(scene.connect({ closeOnSignal: 'yes' })).rejects.toThrow('closeOnSignal must be')
  await expect(scene.connect({ shutdownTimeoutMs: -1 })).rejects.toThrow('shutdownTimeoutMs must be')
})

test('register - refuses a server that never listens', async () => {
  const cluster = await (await serviceScene()).connect()
  await expect(cluster.service('shop').register(createServer())).rejects.toThrow(
    'call listen before register',
  )
})

test('fetchLeader - waits for a leader, and says why it gives up', { tags: ['quick'] }, async () => {
  const scene = await serviceScene()
  const { shop } = await scene.instance(
    'a',
    asLeader(() => 'a'),
  )
  const waiting = shop.fetchLeader('/', POST)
  await expect(shop.fetchLeader('/', { ...POST, timeoutMs: 10 })).rejects.toMatchObject({
    outcome: 'not-applied',
    message: 'the request to shop took longer than 10 ms; it has no leader',
  })
  void shop.lead()
  await expect(shop.lead()).rejects.toThrow('already a candidate')
  await expect(shop.register(createServer())).rejects.toThrow('before you register again')
  expect(await textOf(waiting)).toBe('a')
})

test('fetchLeader - ends with its signal, and with the connection', async () => {
  const cluster = await (await serviceScene()).connect()
  const stop = new AbortController()
  const fates = Promise.all(
    [stop.signal, undefined].map(signal =>
      cluster
        .service('shop')
        .fetchLeader('/', { signal })
        .catch(error => error.name),
    ),
  )
  stop.abort()
  await cluster.close()
  expect(await fates).toEqual(['AbortError', 'ClosedError'])
})

test('service - a closing leader finishes its admitted request, declines others, and resigns before its port drains', async () => {
  const scene = await serviceScene()
  const [admitted, download] = [deferred(), deferred()]
  const order: string[] = []
  const slow = asLeader(async ({ signal }) => {
    await admitted.promise
    order.push('a')
    return `aborted: ${signal.aborted}`
  })
  const a = await scene.instance(
    'a',
    context => (context.request.url === '/download' ? download.promise : slow(context)),
    { noticeMs: 1_000 },
  )
  const background = await a.untilLeading()
  const b = await scene.instance(
    'b',
    asLeader(() => String(order.push('b'))),
  )
  void b.shop.lead()
  const open = [b.shop.fetchLeader('/first', POST), b.shop.fetchLeader('/download', POST)]
  await eventually(() => a.seen.length === 2)
  const closing = a.cluster.close()
  const second = b.shop.fetchLeader('/second', POST)
  await eventually(() => a.seen.includes('POST /second'))
  expect([background.signal.aborted, background.isHeld()]).toEqual([true, true])
  admitted.resolve()
  expect(await textOf(open[0]!)).toBe('aborted: false')
  await second
  expect(order).toEqual(['a', 'b'])
  await eventually(() => !a.http.listening)
  download.resolve()
  expect((await open[1]!).headers.get('connection')).toBe('close')
  await closing
})

test('service - a leader whose request never ends resigns after drainTimeoutMs', async () => {
  const scene = await serviceScene()
  const a = await scene.instance('a', undefined, { drainTimeoutMs: 20 })
  await a.untilLeading()
  let lease
  void a.shop.asLeader(given => (lease = given) && never())
  const b = await scene.instance('b')
  await Promise.all([b.untilLeading(), a.cluster.close()])
  expect(lease.signal.aborted).toBe(true)
})

test('service - lead stops with its signal, rejects with its function, and campaigns again in a new session', async () => {
  const scene = await serviceScene()
  const { shop, cluster } = await scene.instance('a')
  await expect(shop.lead(() => Promise.reject(new Error('no database')))).rejects.toThrow('no database')
  const [tokens, stop] = [[] as bigint[], new AbortController()]
  const leading = shop.lead(({ fencingToken }) => tokens.push(fencingToken), { signal: stop.signal })
  await eventually(() => tokens.length === 1)
  void shop.asLeader(never)
  scene.server.expireSession(cluster.zk.sessionId!)
  await eventually(() => tokens.length === 2)
  expect(await shop.asLeader(({ fencingToken }) => fencingToken)).toBeGreaterThan(tokens[0]!)
  stop.abort()
  await leading
  await expect(shop.asLeader(() => {})).rejects.toMatchObject({ code: 'NOT_LEADER', statusCode: 503 })
})

test('fetchLeader - never repeats a POST that the leader may have processed', async () => {
  const scene = await serviceScene()
  const a = await scene.instance('a', ({ cluster, shop, request, response }) => {
    if (request.url === '/reset') return void request.socket.destroy()
    if (request.url === '/busy') return void response.writeHead(503)
    return shop.asLeader(() => cluster.service('other').asLeader(() => {}))
  })
  await a.untilLeading()
  await expect(a.shop.fetchLeader('/reset', POST)).rejects.toMatchObject({
    code: 'SERVICE_UNAVAILABLE',
    outcome: 'unknown',
  })
  expect((await a.shop.fetchLeader('/busy', POST)).status).toBe(503)
  expect((await a.shop.fetchLeader('/nested', POST)).status).toBe(500)
  await expect(a.shop.fetchLeader('/reset')).rejects.toThrow('the leader of shop cannot be reached')
  expect(a.seen).toEqual(['POST /reset', 'POST /busy', 'POST /nested', ...Array(3).fill('GET /reset')])
})

test("fetchLeader - does not take a relayed refusal for the leader's own", async () => {
  const scene = await serviceScene()
  const follower = await scene.instance(
    'b',
    asLeader(() => 'b'),
  )
  const a = await scene.instance('a', async ({ response }) => {
    const { status, headers } = await fetch(`http://127.0.0.1:${follower.registration.instance.port}`)
    response.writeHead(status, { 'conclave-not-leader': headers.get('conclave-not-leader') })
  })
  await a.untilLeading()
  expect([(await a.shop.fetchLeader('/', POST)).status, a.seen]).toEqual([503, ['POST /']])
})

test('service - only idempotent requests and those to its leader give up on an expired instance, and none on one that has left gracefully', async () => {
  const scene = await serviceScene()
  const thaw = deferred()
  const frozen = await scene.instance('frozen', () => thaw.promise.then(() => 'frozen'))
  const leaving = await scene.instance('leaving', () => thaw.promise.then(() => 'leaving'))
  await new Promise(resolve => void frozen.shop.lead(resolve).catch(() => {}))
  void (await scene.instance('healthy')).shop.lead()
  const strategy = (instances, { key }) => instances.find(({ id }) => id === key) ?? instances[0]
  const shop = (await scene.connect()).service('shop', { strategy })
  const patient = [shop.fetch('/', { key: 'leaving' }), shop.fetch('/', { ...POST, key: 'frozen' })]
  const toLostLeader = shop.fetchLeader('/', POST).catch(error => error.outcome)
  const all = shop.fetchAll('/')
  const moving = [shop.fetch('/', { key: 'frozen' }), shop.fetchLeader('/')]
  await eventually(() => frozen.seen.length === 5 && leaving.seen.length === 2)
  await leaving.registration.unregister()
  await frozen.vanish()
  expect(await Promise.all(moving.map(textOf))).toEqual(['healthy', 'healthy'])
  expect(await toLostLeader).toBe('unknown')
  thaw.resolve()
  expect(await Promise.all(patient.map(textOf))).toEqual(['leaving', 'frozen'])
  expect((await all).find(({ instance }) => instance.id === 'leaving')?.response?.status).toBe(200)
})

test('fetchAll - gathers one response or error for each instance', async () => {
  const scene = await serviceScene()
  await scene.instance('a')
  const [, refusing, frozen] = await Promise.all([
    scene.instance('busy', ({ response }) => void response.writeHead(503)),
    scene.instance('refusing'),
    scene.instance('frozen', never),
  ])
  refusing.http.close()
  // A service loads its list when it is created, and learns of later instances a moment after they register.
  const shop = (await scene.connect()).service('shop')
  const all = shop.fetchAll('/', { timeoutMs: Infinity })
  await eventually(() => frozen.seen.length === 1)
  await frozen.vanish()
  const fates = (await all).map(({ instance, response, error }) => [
    instance.id,
    response?.status ?? error?.outcome,
  ])
  expect(Object.fromEntries(fates)).toEqual({ a: 200, busy: 503, refusing: 'not-applied', frozen: 'unknown' })
})

test('close - ends event streams at once, and lets the events of a POST finish', async () => {
  const scene = await serviceScene()
  const last = deferred<string>()
  const a = await scene.instance('a', ({ response }) => {
    response.setHeader('content-type', 'text/event-stream').write('1')
    return last.promise
  })
  const [subscription, result] = [await a.shop.fetch('/'), await a.shop.fetch('/', POST)]
  const closing = a.cluster.close()
  expect(await subscription.text()).toBe('1')
  last.resolve('2')
  expect(await result.text()).toBe('12')
  await closing
})

test('close - an event stream inside asLeader does not hold up the handover', async () => {
  const stream = response =>
    response.setHeader('content-type', 'text/event-stream').write('1') && once(response, 'close')
  const a = await (
    await serviceScene()
  ).instance('a', ({ shop, response }) => shop.asLeader(() => stream(response)).then(never), {
    drainTimeoutMs: Infinity,
  })
  await a.untilLeading()
  const events = await a.shop.fetchLeader('/')
  await a.cluster.close()
  expect(await events.text()).toBe('1')
})

test('close - a slow client gets its whole response, and a connection without a request holds nothing up', async () => {
  const body = Buffer.alloc(32 << 20)
  const a = await (await serviceScene()).instance('a', () => body, { drainTimeoutMs: Infinity })
  connectSocket(a.registration.instance.port!, '127.0.0.1').resume()
  const response = await a.shop.fetch('/')
  const closing = a.cluster.close()
  await eventually(() => shutdownOf(a.cluster.zk).hasBegun('finish'))
  expect((await response.arrayBuffer()).byteLength).toBe(body.length)
  await closing
})

test('close - cuts an upgraded connection after drainTimeoutMs', async () => {
  const a = await (await serviceScene()).instance('a', undefined, { drainTimeoutMs: 20 })
  const socket = connectSocket(a.registration.instance.port!, '127.0.0.1').resume()
  socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
  await once(a.http, 'upgrade')
  await Promise.all([once(socket, 'close'), a.cluster.close()])
  expect(a.http.listening).toBe(false)
})

test('close - later calls reject with ClosedError', async () => {
  const cluster = await (await serviceScene()).connect()
  await cluster.close()
  const calls = [
    cluster.call('a'),
    cluster.submit('a', []),
    cluster.job('a'),
    cluster.queue('a').work(() => {}),
  ]
  for (const error of await Promise.all(calls.map(call => call.catch(each => each))))
    expect(error).toBeInstanceOf(ClosedError)
})

test('close - a running task reaches the only replica, although its port is closed and others miss it', async () => {
  const scene = await serviceScene()
  const [{ cluster, shop, http }, other] = [await scene.instance('only'), await scene.connect()]
  const [started, gate] = [deferred(), deferred()]
  const answers: string[] = []
  await cluster.queue('q').work(async () => {
    started.resolve()
    await gate.promise
    for (const path of ['/first', '/second']) answers.push(await textOf(shop.fetch(path)))
  })
  await cluster.queue('q').add('ask')
  await started.promise
  const closing = cluster.close()
  await once(http, 'close')
  await expect(other.service('shop').fetch('/')).rejects.toThrow('no instance of shop is up')
  gate.resolve()
  await closing
  expect(answers).toEqual(['only', 'only'])
})

test("close - a running task's fetchLeader says why the only replica does not answer, and reaches a successor", async () => {
  const scene = await serviceScene()
  const { cluster, shop, http, untilLeading } = await scene.instance('only')
  await untilLeading()
  const [started, gate] = [deferred(), deferred()]
  await cluster.queue('q').work(() => (started.resolve(), gate.promise))
  await cluster.queue('q').add('hold')
  await started.promise
  const closing = cluster.close()
  await once(http, 'close')
  await expect(shop.fetchLeader('/', { ...POST, timeoutMs: 50 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    outcome: 'not-applied',
    message: expect.stringMatching(/; this process no longer campaigns during its shutdown/),
  })
  const waiting = shop.fetchLeader('/', POST)
  const successor = await scene.instance('next')
  await successor.untilLeading()
  expect(await textOf(waiting)).toBe('next')
  await successor.cluster.close()
  const cut = expect(shop.fetchLeader('/', POST)).rejects.toThrow(/closed; this process no longer campaigns/)
  gate.resolve()
  await Promise.all([closing, cut])
})

test.for(['service', 'election'])('close - ends each event loop of a leader: %s', async kind => {
  const scene = await serviceScene()
  const { cluster, shop } = await scene.instance('only')
  const [queue, reading] = [cluster.queue('q'), deferred()]
  const ended: string[] = []
  await queue.work(() => {})
  const candidate = kind === 'service' ? shop : cluster.election('reports')
  const leading = candidate.lead(async () => {
    const events = queue.events()
    await queue.add('t')
    for await (const _ of events) reading.resolve()
    ended.push('first')
    for await (const _ of queue.events());
    // This add fails if only the end of the connection has ended the loops.
    await queue.add('t')
    ended.push('second')
  })
  await reading.promise
  await Promise.all([cluster.close(), leading.catch(() => {})])
  expect(ended).toEqual(['first', 'second'])
})
