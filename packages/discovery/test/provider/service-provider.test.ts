import { getEventListeners } from 'node:events'
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ZooKeeper } from '@conclave/client'
import { onNextTurn } from '@conclave/core'
import {
  ServiceRegistry,
  type ProviderStrategy,
  type Registration,
  type ServiceDescription,
  type ServiceProvider,
} from '@conclave/discovery'
import { eventually, SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const firstById: ProviderStrategy = instances => instances.toSorted((a, b) => (a.id < b.id ? -1 : 1))[0]

async function collectGarbage() {
  await new Promise<void>(onNextTurn)
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  setFlagsFromString('--no-expose-gc')
}

let simulated: SimulatedServer
let zk: ZooKeeper
let registry: ServiceRegistry
let provider: ServiceProvider
const servers: Server[] = []

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
  registry = new ServiceRegistry(zk, '/services')
  provider = registry.provider('web', { strategy: firstById })
  await provider.start()
})

afterEach(async () => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections()
    server.close()
  }
  await provider.close()
  await zk.close()
  await simulated.close()
})

describe('pick', () => {
  const register = (id: string, rest: Partial<ServiceDescription> = {}): Promise<Registration<null>> =>
    registry.register({ serviceName: 'web', id, address: '127.0.0.1', ...rest })
  const ids = (): string[] => provider.current.map(({ id }) => id).toSorted()

  test('after many deployments within a minute, only the last instance is chosen', async () => {
    let running = await register('v0')
    for (const id of ['v1', 'v2', 'v3', 'v4', 'v5', 'v6']) {
      const next = await register(id)
      await running.unregister()
      running = next
    }
    await eventually(() => ids().includes('v6') && !ids().includes('v5'))
    expect(ids()).toEqual(['v6'])
  })

  test('only instances that are up and have the tags are chosen', async () => {
    provider = registry.provider('web', { tags: ['v2'] })
    await provider.start()
    await register('a', { tags: ['v2', 'blue'] })
    await register('b', { tags: ['v1'] })
    const c = await register('c', { tags: ['v2'] })
    await c.setStatus('outOfService')
    await simulated.clock.advance(0)
    expect(ids()).toEqual(['a'])
    expect(provider.pick({ except: new Set(['a']) })).toBeUndefined()
  })

  test('all instances vanish - they are used for a minute more', async () => {
    const owner = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
    for (const id of 'abcdef')
      await new ServiceRegistry(owner, '/services').register({ serviceName: 'web', id, address: '127.0.0.1' })
    await simulated.clock.advance(0)
    await owner.detach()
    simulated.server.expireSession(owner.session.sessionId)
    await simulated.clock.advance(59_000)
    expect(ids()).toEqual('abcdef'.split(''))
    await simulated.clock.advance(1_000)
    expect(provider.pick()).toBeUndefined()
  })

  test('an instance that fails - the others are chosen until its pause is over', async () => {
    await register('a')
    await register('b')
    await simulated.clock.advance(0)
    provider.reportFailure(provider.pick()!)
    expect(provider.pick()!.id).toBe('b')
    await simulated.clock.advance(1_000)
    expect(provider.pick()!.id).toBe('a')
  })
})

describe('fetch', () => {
  /** Registers an instance that answers with its id, or as `answer` says. Returns the bodies that it got. */
  async function serve(id: string, answer?: RequestListener): Promise<readonly string[]> {
    const bodies: string[] = []
    const server = createServer((request, response) => {
      let body = ''
      request.on('data', (part: Buffer) => (body += String(part)))
      request.on('end', () => {
        bodies.push(body)
        if (answer === undefined) response.end(id)
        else answer(request, response)
      })
    })
    servers.push(server)
    await registry.register({ serviceName: 'web', id, address: '127.0.0.1', port: await listen(server) })
    await simulated.clock.advance(0)
    return bodies
  }

  async function listen(server: Server): Promise<number> {
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
    return (server.address() as AddressInfo).port
  }

  /** A port on which nobody listens. */
  async function closedPort(): Promise<number> {
    const server = createServer()
    const port = await listen(server)
    server.close()
    return port
  }

  const status =
    (code: number, headers = {}): RequestListener =>
    (_request, response) =>
      response.writeHead(code, headers).end()
  const hangUp: RequestListener = request => request.socket.destroy()
  const POST = { method: 'POST', body: 'order' }

  test('a long-lived signal - keeps nothing of finished requests', async () => {
    const { signal } = new AbortController()
    await serve('a')
    const send = async () => (await provider.fetch('/', { signal })).text()
    const answers = Promise.all(Array.from({ length: 20 }, send))
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    await answers
    servers[0]!.closeAllConnections()
    await eventually(() => collectGarbage().then(() => getEventListeners(signal, 'abort').length === 0))
  })

  test('a long-lived signal - aborts a body after a garbage collection', async () => {
    const controller = new AbortController()
    await serve('a', (_, response) => response.write('part'))
    const text = provider.fetch('/', { signal: controller.signal }).then(async response => {
      await collectGarbage()
      await collectGarbage()
      const reading = response.text()
      controller.abort()
      return reading
    })
    await expect(text).rejects.toMatchObject({ name: 'AbortError' })
  })

  test('an instance that cannot be reached - the next one gets every request', async () => {
    await registry.register({ serviceName: 'web', id: 'a', address: '127.0.0.1', port: await closedPort() })
    await serve('b')
    expect(await (await provider.fetch('/orders', POST)).text()).toBe('b')
    expect(provider.pick()!.id).toBe('b')
  })

  test('an unresponsive instance - gets one trial at a time, however long that takes', async () => {
    let answer = hangUp
    const atA = await serve('a', (request, response) => answer(request, response))
    await serve('b')
    const ask = async (init = {}) => (await provider.fetch('/', init)).text()
    expect(await ask()).toBe('b')
    answer = () => {}
    await simulated.clock.advance(1_000)
    const cancel = new AbortController()
    const trial = ask({ signal: cancel.signal })
    await eventually(() => atA.length === 2)
    answer = (_, response) => response.end('a')
    await simulated.clock.advance(9_000)
    expect(await ask()).toBe('b')
    cancel.abort()
    await expect(trial).rejects.toMatchObject({ name: 'AbortError' })
    expect(await Promise.all([ask(), ask()])).toEqual(['a', 'b'])
    expect(await Promise.all([ask(), ask()])).toEqual(['a', 'a'])
  })

  test('an unresponsive instance - a trial that gets no connection moves on, even a POST', async () => {
    await serve('a', hangUp)
    await serve('b')
    await provider.fetch('/')
    await simulated.clock.advance(1_000)
    // The loopback device cannot lose packets, so this dispatcher leaves the first attempt unconnected.
    let attempts = 0
    const real = globalThis[Symbol.for('undici.globalDispatcher.1')]
    const dispatcher = { dispatch: (...request) => attempts++ === 0 || real.dispatch(...request) }
    const trial = provider.fetch('/', { ...POST, dispatcher } as RequestInit)
    await eventually(() => attempts === 1)
    await simulated.clock.advance(1_500)
    expect(await (await trial).text()).toBe('b')
  })

  test.each([
    ['EHOSTUNREACH', 'b'],
    ['ECONNREFUSED', 'a'],
  ])('an open request - after another request gets %s, %s answers it', async (code, expected) => {
    const responses: ServerResponse[] = []
    await serve('a', (_, response) => responses.push(response))
    await serve('b')
    let attempts = 0
    const cause = Object.assign(new Error(code), { code, syscall: 'connect' })
    provider = registry.provider('web', {
      strategy: firstById,
      fetch: (...request) =>
        ++attempts === 2 ? Promise.reject(new TypeError('fetch failed', { cause })) : fetch(...request),
    })
    await provider.start()
    const open = provider.fetch('/')
    await eventually(() => responses.length === 1)
    await simulated.clock.advance(1)
    await provider.fetch('/')
    await simulated.clock.advance(500)
    responses[0]!.end('a')
    expect(await (await open).text()).toBe(expected)
  })

  test('an instance that fails - another one gets only requests that are idempotent', async () => {
    const atA = await serve('a', hangUp)
    const atB = await serve('b')
    await expect(provider.fetch('/orders', POST)).rejects.toMatchObject({
      code: 'SERVICE_UNAVAILABLE',
      outcome: 'unknown',
    })
    expect([atA.length, atB.length]).toEqual([1, 0])
    await simulated.clock.advance(60_000)
    expect(await (await provider.fetch('/orders')).text()).toBe('b')
    await simulated.clock.advance(60_000)
    const headers = { 'Idempotency-Key': '7' }
    expect(await (await provider.fetch('/orders', { ...POST, headers })).text()).toBe('b')
    expect([atA.length, atB.length]).toEqual([3, 2])
  })

  test('status 503 - another instance may do better', async () => {
    await serve('a', status(503))
    const atB = await serve('b', status(503))
    expect((await provider.fetch('/orders', POST)).status).toBe(503)
    expect(atB).toEqual([])
    expect((await provider.fetch('/')).status).toBe(503)
    await serve('c')
    expect(await (await provider.fetch('/')).text()).toBe('c')
  })

  test('a redirect - a refused connection after it proves nothing', async () => {
    await serve('a', status(307, { location: `http://127.0.0.1:${await closedPort()}/` }))
    const atB = await serve('b')
    expect((await provider.fetch('/orders', POST)).status).toBe(307)
    await expect(provider.fetch('/orders', { ...POST, redirect: 'follow' })).rejects.toMatchObject({
      outcome: 'unknown',
    })
    expect(atB).toEqual([])
  })

  test('a body that is a stream - it is sent only once', async () => {
    await serve('a', hangUp)
    const atB = await serve('b')
    const request = { method: 'PUT', body: new Blob(['order']).stream(), duplex: 'half' } as const
    await expect(provider.fetch('/orders', request)).rejects.toMatchObject({ code: 'SERVICE_UNAVAILABLE' })
    expect(atB).toEqual([])
  })

  test('an instance that hangs - another one gets the request after the time limit', async () => {
    let arrived!: () => void
    const arrival = new Promise<void>(resolve => (arrived = resolve))
    await serve('a', () => arrived())
    await serve('b')
    const response = provider.fetch('/', { attemptTimeoutMs: 1_000 })
    await arrival
    await simulated.clock.advance(1_000)
    expect(await (await response).text()).toBe('b')
  })

  test('an abort - it ends the request, and no other instance gets it', async () => {
    const abort = new AbortController()
    await serve('a', () => abort.abort(new Error('enough')))
    const atB = await serve('b')
    await expect(provider.fetch('/', { signal: abort.signal })).rejects.toThrow('enough')
    expect(atB).toEqual([])
  })

  test('a time limit of the caller - the instance that hangs is avoided afterwards', async () => {
    const late = new AbortController()
    await serve('a', () => late.abort(new DOMException('too late', 'TimeoutError')))
    await serve('b')
    await expect(provider.fetch('/', { signal: late.signal })).rejects.toThrow('too late')
    expect(provider.pick()!.id).toBe('b')
  })

  test('an invalid request - no instance is blamed', async () => {
    await serve('a')
    await serve('b')
    await expect(provider.fetch('/', { method: 'GET', body: 'x' })).rejects.toThrow(TypeError)
    expect(provider.pick()!.id).toBe('a')
  })

  test('no instance - the error names the service', async () => {
    await expect(provider.fetch('/')).rejects.toThrow('no instance of web is up')
    await expect(provider.fetch('//elsewhere')).rejects.toThrow('no instance of web is up')
    await expect(provider.fetch('orders')).rejects.toMatchObject({ code: 'USAGE' })
    await expect(registry.provider('web').fetch('/')).rejects.toThrow('start the provider of web')
  })
})
