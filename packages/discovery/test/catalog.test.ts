import { CREATOR_ALL_ACL, OPEN_ACL, ZooKeeper } from '@conclave/client'
import {
  DurableRegistry,
  ServiceCatalog,
  ServiceRegistry,
  type CheckDescription,
  type Registration,
} from '@conclave/discovery'
import { SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'

let simulated: SimulatedServer
const opened: (() => Promise<void>)[] = []

beforeEach(async () => {
  simulated = await SimulatedServer.start()
})

afterEach(async () => {
  for (const close of opened.splice(0)) await close()
  await simulated.close()
})

/** A process with a catalogue and a registry. */
async function start(options = {}) {
  const process = simulated.process()
  const zk = await ZooKeeper.connect(simulated.connectString, {
    platform: process.platform,
    sessionTimeoutMs: 4_000,
  })
  const catalog = new ServiceCatalog(zk, '/services')
  await catalog.start()
  const registry = new DurableRegistry(zk, catalog, options)
  registry.start()
  const close = async () => {
    process.heal()
    registry.close()
    await catalog.close()
    await zk.close()
  }
  opened.push(close)
  const the = (id = 'a') => catalog.withId(id)[0]!
  return { process, zk, catalog, registry, close, the, native: new ServiceRegistry(zk, '/services') }
}

const web = (id = 'a', more = {}) => ({ serviceName: 'web', id, address: '10.0.0.1', port: 80, ...more })
const ttl = (more = {}): CheckDescription => ({ id: 'alive', probe: { kind: 'ttl', ttlMs: 10_000 }, ...more })
const pass = (ms: number) => simulated.clock.advance(ms)

test('catalogue - each change raises the index of its service, and a later process finds the same indexes', async () => {
  const { catalog, registry, native, the, zk } = await start()
  await registry.register({ ...web('d'), serviceName: 'db' })
  const db = catalog.service('db')
  let registration: Registration
  const steps = [
    () => registry.register(web('a')),
    async () => (registration = await native.register(web('b'))),
    () => registry.setMaintenance(the('b'), { reason: '' }),
    () => registry.register(web('a', { port: 81 })),
    () => registration.unregister(),
    () => registry.deregister(the('a')),
    () => zk.deleteRecursive('/services/web'),
  ]
  for (const step of steps) {
    const { index } = catalog.service('WEB')
    const woken = catalog.waitForIndex(index, { serviceName: 'Web' })
    await step()
    await woken
    const later = await start()
    await catalog.sync()
    expect(catalog.service('web').index).toBeGreaterThan(index)
    expect(later.catalog.current).toEqual(catalog.current)
    expect(later.catalog.service('web')).toEqual(catalog.service('web'))
  }
  expect(catalog.service('db')).toBe(db)
})

test('catalogue - a state contains every change up to its index, while many writers race', async () => {
  const { catalog, process } = await start()
  const { zk, native } = await start()
  const ids = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const id of ids) await native.register(web(id))
  await catalog.sync()
  const writes: { id: string; zxid: number }[] = []
  const states = new Set<ReturnType<typeof catalog.service>>()
  catalog.on('instance', () => states.add(catalog.service('web')))
  const data = await Promise.all(ids.map(id => zk.getData(`/services/web/${id}`)))
  for (let i = 0; i < 60; i++) {
    // Held reads are answered after later writes.
    if (i % 4 === 0) process.hold('out')
    if (i % 4 === 3) process.heal()
    const at = (i * i + (i >> 2)) % ids.length
    const { mzxid } = await zk.setData(`/services/web/${ids[at]}`, data[at]!.data)
    writes.push({ id: ids[at]!, zxid: Number(mzxid) })
  }
  await catalog.sync()
  expect(states.size).toBeGreaterThan(10)
  for (const { index, instances } of states) {
    const missed = writes.filter(
      ({ id, zxid }) => zxid <= index && instances.find(each => each.id === id)!.modifyIndex < zxid,
    )
    expect(missed).toEqual([])
  }
  expect(catalog.service('web').index).toBe(writes.at(-1)!.zxid)
})

test('catalogue - without a server it keeps its state and says so, writes fail, and it catches up in a new session', async () => {
  const { catalog, registry, process } = await start()
  const other = await start()
  await registry.register(web('a'))
  process.hold('out')
  await other.registry.register(web('b'))
  await pass(10_000)
  expect([catalog.isStale, catalog.size]).toEqual([true, 1])
  const refused = registry.register(web('c')).catch((error: Error) => error)
  await pass(3_000)
  expect(await refused).toMatchObject({ code: 'CONNECTION_LOSS', outcome: 'not-applied', message: /quorum/ })
  process.heal()
  await pass(20_000)
  expect([catalog.isStale, catalog.staleForMs]).toEqual([false, 0])
  expect(catalog.service('web').instances.map(({ id }) => id)).toEqual(['a', 'b'])
})

test('catalogue - it is stale while an access list hides the services, and then catches up', async () => {
  const { catalog, process } = await start()
  const { zk, registry } = await start()
  await zk.addAuth('digest', 'admin:secret')
  process.hold('out')
  await registry.register(web('a'))
  await zk.setAcl('/services', CREATOR_ALL_ACL)
  process.heal()
  await pass(100)
  expect([catalog.isStale, catalog.size]).toEqual([true, 0])
  await zk.setAcl('/services', OPEN_ACL)
  await pass(1_100)
  expect([catalog.isStale, catalog.size]).toEqual([false, 1])
})

test('durable - an instance outlives its process, is renewed through another, and expires on time', async () => {
  const first = await start()
  const { registry, catalog, the } = await start()
  await first.registry.register(web('a', { ttlMs: 10_000 }))
  await first.close()
  const { index } = catalog
  for (let i = 0; i < 3; i++) {
    await pass(9_900)
    expect(await registry.renew(the())).toBe(true)
  }
  const instance = the()
  await pass(9_900)
  expect([catalog.size, catalog.index]).toEqual([1, index])
  await pass(200)
  expect(catalog.size).toBe(0)
  expect(await registry.renew(instance)).toBe(false)
})

test('durable - the time without a server does not count', async () => {
  const { registry, catalog, process } = await start()
  await registry.register(web('a', { ttlMs: 30_000 }))
  process.hold('out')
  await pass(60_000)
  process.heal()
  await pass(29_000)
  expect([catalog.isStale, catalog.size]).toEqual([false, 1])
  await pass(20_000)
  expect(catalog.size).toBe(0)
})

test('durable - a process that has missed a renewal cannot expire the instance', async () => {
  const late = await start()
  const { registry, catalog, the } = await start()
  await registry.register(web('a', { ttlMs: 1_000 }))
  await pass(900)
  late.process.hold('in')
  await registry.renew(the())
  await pass(200)
  late.process.heal()
  await pass(700)
  expect(catalog.size).toBe(1)
})

test('durable - a check begins critical, passes when renewed, fails after its time, and then removes the instance', async () => {
  const { registry, native, the, catalog, zk } = await start()
  await using provider = native.provider('web')
  await provider.start()
  const seen = async () => {
    await pass(1)
    return [the().health, provider.current.length]
  }
  await registry.register(web('a', { checks: [ttl({ removeAfterCriticalMs: 60_000 })] }))
  expect(await seen()).toEqual(['critical', 0])
  expect(await native.list('web')).toMatchObject([{ status: 'outOfService', isFailing: true }])
  await pass(50_000)
  await registry.setCheck(the(), 'alive', 'warning', 'slow')
  await pass(9_900)
  expect(await seen()).toEqual(['warning', 1])
  await pass(200)
  expect(await seen()).toEqual(['critical', 0])
  await native.setMaintenance('web', 'a', false)
  expect(await seen()).toEqual(['critical', 0])
  // Earlier releases enable an instance when they end its maintenance.
  const { data } = await zk.getData(the().path)
  await zk.setData(the().path, String(data).replace('"enabled":false', '"enabled":true'))
  expect(await seen()).toEqual(['critical', 0])
  await pass(59_000)
  expect(the().checks).toMatchObject([{ output: 'TTL expired' }])
  await pass(1_100)
  expect(catalog.size).toBe(0)
  expect(await zk.getAllChildrenNumber('/services.renewals')).toBeLessThan(2)
})

test('durable - registering again keeps maintenance and results, and raises no index', async () => {
  const { registry, the, catalog } = await start()
  const description = web('a', { checks: [ttl()], meta: { v: '1' }, tags: ['x'], extras: { some: [1] } })
  await registry.register(description)
  await registry.setCheck(the(), 'alive', 'passing')
  await registry.setMaintenance(the(), { reason: 'backup' })
  const { index } = catalog
  await registry.register(description)
  expect(catalog.index).toBe(index)
  expect(the()).toMatchObject({
    ...description,
    checks: [{ status: 'passing' }],
    maintenance: { reason: 'backup' },
  })
})

test('durable - any text can be an id', async () => {
  const { registry, catalog, native } = await start()
  const ids = ['pg/p1', 'pg%2Fp1', '.', '..', 'a b', 'ü', '😀', '\u0000', '__proto__']
  for (const id of ids) await registry.register(web(id))
  expect(catalog.service('web').instances.map(({ id }) => id)).toEqual(ids.toSorted())
  expect(await native.list('web')).toHaveLength(ids.length)
  await native.setMaintenance('web', 'pg/p1', true)
  await catalog.sync()
  expect(ids.filter(id => catalog.withId(id)[0]!.maintenance)).toEqual(['pg/p1'])
})

test('durable - a renewal that somebody has deleted comes back', async () => {
  const { registry, the, zk, catalog } = await start()
  await registry.register(web('a', { ttlMs: 10_000 }))
  await zk.deleteRecursive('/services.renewals')
  await pass(9_000)
  expect(await registry.renew(the())).toBe(true)
  await pass(9_000)
  expect(catalog.size).toBe(1)
  await pass(1_100)
  expect(catalog.size).toBe(0)
})

test('durable - it refuses instances of others, wrong descriptions, and more than its limit', async () => {
  const { registry, native, catalog, the } = await start({ maxInstances: 3 })
  await native.register(web('a'))
  await catalog.sync()
  await expect(registry.deregister(the())).rejects.toThrow('belongs to a ZooKeeper client')
  await expect(registry.register(web('a'))).rejects.toThrow('belongs to a ZooKeeper client')
  await expect(registry.register(web('b', { ttlMs: 0 }))).rejects.toThrow('the time to live of b must be')
  await expect(registry.register(web('b', { checks: [ttl(), ttl()] }))).rejects.toThrow('the same id')
  const results = await Promise.allSettled(['b', 'c', 'd'].map(id => registry.register(web(id))))
  expect(results).toMatchObject([{}, {}, { reason: { code: 'REGISTRY_FULL' } }])
  await registry.register(web('b', { port: 81 }))
  expect(catalog.size).toBe(3)
})

test('durable - all instances together stay below maxBytes, and a full registry still takes results', async () => {
  const { registry, catalog, the } = await start({ maxBytes: 23_000 })
  const large = (id: string, length = 10_000) =>
    web(id, { meta: { text: 'x'.repeat(length) }, checks: [ttl()] })
  const full = { code: 'REGISTRY_FULL' }
  const results = await Promise.allSettled(['a', 'b', 'c'].map(id => registry.register(large(id))))
  expect(results).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }, { reason: full }])
  const { bytes } = catalog
  await registry.register(large('a'))
  expect(catalog.bytes).toBe(bytes)
  await expect(registry.register(large('a', 20_000))).rejects.toMatchObject(full)
  const long = 'y'.repeat(4_000)
  await expect(registry.putCheck(the(), { ...ttl(), id: 'more', notes: long })).rejects.toMatchObject(full)
  await registry.setCheck(the(), ttl().id, 'warning', long)
  await registry.setMaintenance(the(), { reason: long })
  expect(the()).toMatchObject({ checks: [{ status: 'warning', output: '' }], maintenance: { reason: '' } })
  await registry.deregister(the())
  await registry.register(large('c'))
  expect(catalog.bytes).toBe(bytes)
})

test('durable - it refuses an address with a port, but no IPv6 address', async () => {
  const { registry, catalog } = await start()
  for (const address of ['10.0.0.3:80', 'web.example:8080', '[::1]:80', 'http://web:80/'])
    await expect(registry.register(web('a', { address }))).rejects.toThrow('give the port in its own field')
  for (const address of ['::1', 'fd00::80', '[fd00::1]', 'web.example'])
    await registry.register(web(address, { address }))
  expect(catalog.size).toBe(4)
})

test(
  'durable - six hours of instances that expire or leave, each of a new service, leave no znode and no timer',
  { tags: ['ci'] },
  async () => {
    const zk = await ZooKeeper.connect(simulated.connectString, {
      platform: simulated.process().platform,
      sessionTimeoutMs: 40_000,
    })
    const catalog = new ServiceCatalog(zk, '/services')
    await catalog.start()
    const registry = new DurableRegistry(zk, catalog)
    registry.start()
    const left = async () => {
      await pass(600_000)
      const znodes = await Promise.all(['/services', '/services.renewals'].map(path => zk.getChildren(path)))
      return {
        znodes: znodes.flatMap(({ children }) => children),
        timers: simulated.clock.timers,
        bytes: catalog.bytes,
      }
    }
    await registry.register(web('steady', { checks: [ttl()] }))
    const before = await left()
    for (let n = 0; n < 72; n++) {
      const lifetime = n % 3 === 0 ? { ttlMs: 90_000 } : { checks: [ttl({ removeAfterCriticalMs: 60_000 })] }
      await registry.register(web('a', { serviceName: `build-${n}`, ...lifetime }))
      if (n % 3 === 2) await registry.deregister(catalog.withId('a')[0]!)
      await pass(300_000)
    }
    expect(await left()).toEqual(before)
    registry.close()
    await catalog.close()
    await zk.close()
  },
)
