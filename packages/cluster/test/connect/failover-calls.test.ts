// @module-tag ci

import { once } from 'node:events'
import { createServer } from 'node:net'
import { deferred } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'
import { eventually } from '@conclave/testing'
import { expect, onTestFinished, test as testOnce } from 'vitest'
import { test } from './both-transports.ts'
import { never, serviceScene, textOf } from './service-scene.ts'

/** The timeout is shorter than the 10 s after which Node.js gives up a connection. */
const POST = { method: 'POST', timeoutMs: 9_000 }

const CALLS = {
  fetchLeader: (shop, init) => shop.fetchLeader('/', init),
  fetchOwner: (shop, init) => shop.fetchOwner('k', '/', init),
}

/** Makes the service a candidate for the leadership and for the only shard. Resolves when it has both. */
function holdTerms(shop, signal?: AbortSignal): Promise<unknown> {
  const [leading, loaded] = [deferred(), deferred()]
  shop.lead(() => leading.resolve(), { signal }).catch(() => {})
  shop
    .shards(1, () => loaded.resolve())
    .serve({ signal })
    .catch(() => {})
  return Promise.all([leading.promise, loaded.promise])
}

test.for(Object.entries({ ...CALLS, fetch: (shop, init) => shop.fetch('/', init) }))(
  '%s - sends an unsent POST to the successor of a lost machine',
  async ([, call]) => {
    const scene = await serviceScene()
    // A TLS handshake with this server never ends, like a connection to a machine without power.
    const silent = createServer(socket => onTestFinished(() => void socket.destroy()))
    onTestFinished(() => void silent.close())
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    const lost = await scene.connect()
    const [zk, service] = [lost.zk, lost.service('shop')]
    await service.register(silent, { id: 'lost', sslPort: silent.address()!['port'], noticeMs: 0 })
    await holdTerms(service)
    const next = await scene.instance('next')
    const strategy = instances => instances.find(({ id }) => id === 'lost') ?? instances[0]
    const shop = (await scene.connect()).service('shop', { strategy })
    const dialled = once(silent, 'connection')
    const answer = textOf(call(shop, POST))
    await dialled
    const { sessionId } = zk.session
    await zk.detach()
    scene.server.expireSession(sessionId)
    void holdTerms(next.shop)
    expect([await answer, next.seen]).toEqual(['next', ['POST /']])
  },
)

/** The holder has received a POST, and answers it after `thaw`. */
async function pendingPost(call, options: object, health?) {
  const scene = await serviceScene()
  const [thaw, stop] = [deferred(), new AbortController()]
  const old = await scene.instance(
    'old',
    ({ request }) => (request.url === '/ping' ? '' : thaw.promise.then(() => 'old')),
    { health },
  )
  await holdTerms(old.shop, stop.signal)
  const next = await scene.instance('next', ({ request }) => (request.url === '/hang' ? never() : 'next'))
  const caller = await scene.connect()
  const shop = caller.service('shop', options)
  // The caller must know the holder's instance before that instance disappears.
  await eventually(async () => (await shop.fetchAll('/ping', { includeUnready: true })).length === 2)
  old.seen.length = next.seen.length = 0
  const post = textOf(call(shop, POST)).catch(error => error)
  await eventually(() => old.seen.length === 1)
  return {
    ...{ old, next, caller, shop, post, thaw: thaw.resolve, resign: () => stop.abort() },
    /** Resolves when a GET to the old holder is on its way. */
    async startGet() {
      const get = textOf(call(shop, {}))
      await eventually(() => old.seen.length === 2)
      return { get }
    },
  }
}

test.for(Object.entries(CALLS))(
  '%s - rejects a sent POST whose holder is lost, and never repeats it',
  async ([, call]) => {
    const { old, next, post } = await pendingPost(call, {})
    await old.vanish()
    void holdTerms(next.shop)
    expect(await post).toMatchObject({
      code: 'SERVICE_UNAVAILABLE',
      outcome: 'unknown',
      message: expect.stringContaining('was lost before it answered'),
    })
    expect(next.seen).toEqual([])
  },
)

const ENDS = {
  'only resigns': [{}, ({ resign }) => resign()],
  'leaves gracefully': [{}, ({ old, resign }) => old.registration.unregister().then(resign)],
  'leaves gracefully, unseen by the caller': [
    { keepLostMs: 0, onlyLeaderWatches: true },
    ({ old, resign }) => old.registration.unregister().then(resign),
  ],
  'fails its health check': [
    {},
    async ({ resign, caller, fail }) => {
      fail()
      const registry = new ServiceRegistry(caller.zk, '/services')
      await eventually(async () => !(await registry.instanceIds('shop')).includes('old'))
      resign()
    },
  ],
} as const

testOnce.for([...Object.keys(ENDS).map(title => ['fetchLeader', title]), ['fetchOwner', 'only resigns']])(
  '%s - a sent POST waits for a holder that %s',
  async ([name, title]) => {
    const [call, [options, end]] = [CALLS[name!], ENDS[title!]]
    let isHealthy = true
    const scene = await pendingPost(call, options, { check: () => isHealthy, intervalMs: 20 })
    const { get } = await scene.startGet()
    await end({ ...scene, fail: () => (isHealthy = false) })
    void holdTerms(scene.next.shop)
    expect(await get).toBe('next')
    // The GET has moved after two checks for a loss. This call lasts for one more check.
    await scene.shop.fetch('/hang', { timeoutMs: 300 }).catch(() => {})
    scene.thaw()
    expect(await scene.post).toBe('old')
  },
)
