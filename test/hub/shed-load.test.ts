// This process is the replica. The test gives the agent's verdicts, and test/deploy/hub-outage.test.ts has a real agent.
// @module-tag ci

import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  acceptAgentLinks,
  AGENT_LINK_VARIABLE,
  AGENT_VERDICTS_VARIABLE,
  agentVerdict,
  awaitAgentVerdict,
  deferred,
  type AgentLinks,
} from '@conclave/core'
import { eventually } from '@conclave/testing'
import { Counter, Semaphore, TtlLocks } from 'conclave'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { hubScene } from './support/scene.ts'

let links: AgentLinks

beforeAll(async () => {
  links = await acceptAgentLinks({ onMessage() {}, onClose() {} })
})
beforeEach(() => {
  vi.stubEnv(AGENT_LINK_VARIABLE, links.address).stubEnv(AGENT_VERDICTS_VARIABLE, '1')
  return setCrowded(false)
})
afterAll(() => {
  vi.unstubAllEnvs()
  return links.close(0)
})

async function setCrowded(isCrowded: boolean): Promise<void> {
  links.publish({ type: 'verdict', verdict: { state: 'ready', isVouched: true, isCrowded } })
  await awaitAgentVerdict()
  await eventually(() => agentVerdict()?.isCrowded === isCrowded)
}

/** Calls the function in the handler of a request, after its body. The request stays open until the function ends it. */
async function inRequest<Result>(handle: (response: ServerResponse) => Result): Promise<Result> {
  const handled = deferred<Result>()
  const server = createServer((request, response) =>
    request.resume().on('end', () => handled.resolve(handle(response))),
  )
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: 'x'.repeat(200_000) }).catch(() => {})
  return handled.promise
}

async function stopHub(scene, ...clusters): Promise<void> {
  await scene.hub.close()
  await eventually(() => clusters.every(({ zk }) => zk.state !== 'connected'))
}

/** Starts one call of each kind. Each resolves with its name and its error. */
function startCalls(cluster): Promise<[string, { message: string; code: string; outcome: string }]>[] {
  const [queue, shop, { zk }] = [cluster.queue('q'), cluster.service('shop'), cluster]
  return Object.entries<Promise<unknown>>({
    add: queue.add('run', 1),
    largeAdd: queue.add('run', 'x'.repeat(1_000_000)),
    addMany: queue.addMany([{ task: 'run' }]),
    send: queue.task('a').send('go'),
    info: queue.task('a').info(),
    stats: queue.stats(),
    list: queue.list(),
    cancelAll: queue.cancelAll({}),
    call: cluster.call('twice', 1),
    durableCall: cluster.call('twice', 1, { durable: true }),
    submit: cluster.submit('twice', [1]),
    status: cluster.status(),
    lock: cluster.lock('a').withLock(() => {}),
    tryLock: cluster.lock('a').tryAcquire(),
    semaphore: new Semaphore(zk, '/permits', { permits: 1 }).acquire(),
    ttlLock: new TtlLocks(zk, '/ttl').acquire('a', { owner: 'me', ttlMs: 60_000 }),
    counter: new Counter(zk, '/counter').get(),
    getConfig: cluster.config('shop').get(),
    setConfig: cluster.config('shop').set({}),
    create: zk.create('/created'),
    fetch: shop.fetch('/'),
    fetchLeader: shop.fetchLeader('/'),
    fetchOwner: shop.fetchOwner('key', '/'),
  }).map(async ([name, call]) => [name, await call.catch(error => error)])
}

test.each([
  ['new', 'was not sent', []],
  ['waiting', 'has stopped waiting', ['cancelAll', 'call', 'durableCall', 'submit']],
])(
  'load shedding - the %s calls of a request fail in a crowded replica, and leave nothing',
  async (age, fate, unknown) => {
    await using scene = await hubScene()
    const cluster = await scene.connect({
      connect: await scene.hub.addSecret({ name: 'admin', scope: 'operate' }),
    })
    await cluster.queue('other').add('run')
    await stopHub(scene, cluster)
    await setCrowded(age === 'new')
    const calls = await inRequest(() => startCalls(cluster))
    await setCrowded(true)
    for (const [name, error] of await Promise.all(calls))
      expect.soft(error, name).toMatchObject({
        message: expect.stringContaining(`${fate}: no coordination server can be reached`),
        code: name.startsWith('fetch') ? 'SERVICE_UNAVAILABLE' : 'CONNECTION_LOSS',
        outcome: unknown.includes(name as never) ? 'unknown' : 'not-applied',
      })

    await scene.start()
    await cluster.queue('q').add('run')
    await eventually(() => cluster.zk.state === 'connected')
    const lookAround = () =>
      Promise.all([
        cluster.queue('q').count(),
        cluster.zk.exists('/created'),
        cluster.config('shop').get(),
        cluster.lock('a').withLock(() => 'free'),
      ])
    expect(await inRequest(lookAround)).toEqual([1, null, null, 'free'])
  },
)

test('load shedding - an add that the hub may have received has an unknown outcome', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  await cluster.queue('q').add('run')
  scene.proxy.hold()
  const [adding] = await inRequest(() => [
    cluster
      .queue('q')
      .add('run')
      .catch(error => error),
  ])
  await setCrowded(true)
  scene.proxy.refuse()
  scene.proxy.cut()
  expect(await adding).toMatchObject({ code: 'CONNECTION_LOSS', outcome: 'unknown' })
})

test('load shedding - spares releases, results, cached reads, and calls outside open requests', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  const server = createServer((_, response) => response.end('served')).listen(0, '127.0.0.1')
  const shop = cluster.service('shop')
  await shop.register(server, { noticeMs: 0 })
  const [queue, locks] = [cluster.queue('q'), new TtlLocks(cluster.zk, '/ttl')]
  const task = await queue.add('run', 1, { id: 'first' })
  const lease = await cluster.lock('a').acquire()
  await locks.acquire('a', { owner: 'me', ttlMs: 600_000 })
  await stopHub(scene, cluster)
  const unawaited = await inRequest(response => [queue.add('run', 2), response.end()])
  await setCrowded(true)

  const essential = await inRequest(() => [
    task.result(),
    queue.task('first').result(),
    locks.release('a', { owner: 'me' }),
    lease.release(),
  ])
  const afterResponse = await inRequest(response => [response.end(), queue.add('run', 4)])
  const spared = Promise.all([...essential, ...afterResponse, ...unawaited, queue.add('run', 5)])
  expect(await (await inRequest(() => shop.fetch('/'))).text()).toBe('served')
  expect(await inRequest(() => shop.fetchAll('/', { includeUnready: true }))).toHaveLength(1)
  // These waits outlast several rounds of evictions.
  await expect(queue.stats({ timeoutMs: 500 })).rejects.toThrow('500')
  await expect(shop.fetchLeader('/', { timeoutMs: 10 })).rejects.toMatchObject({ name: 'TimeoutError' })
  await scene.start()
  await queue.work({ run: input => input })
  expect((await spared).slice(0, 3)).toEqual([1, 1, true])
  await cluster.lock('a').withLock(() => {})
})
