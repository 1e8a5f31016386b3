import { ZooKeeper } from '@conclave/client'
import { DurableRegistry, ServiceCatalog, ServiceRegistry, type Registration } from '@conclave/discovery'
import { SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'

let simulated: SimulatedServer
let process: SimulatedProcess
let zk: ZooKeeper
/** The registry as other processes see it. */
let others: ServiceRegistry
let other: ZooKeeper

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  process = simulated.process()
  const { connectString } = simulated
  zk = await ZooKeeper.connect(connectString, { platform: process.platform, sessionTimeoutMs: 4_000 })
  other = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
  others = new ServiceRegistry(other, '/services')
})

afterEach(async () => {
  process.heal()
  const closing = Promise.all([zk, other].map(each => each.close()))
  await simulated.clock.advance(10_000)
  await closing
  await simulated.close()
  // The checks end with the client.
  expect(simulated.clock.timers).toBe(0)
})

const statuses = async (): Promise<string> => (await others.list('web')).map(({ status }) => status).join()

let isHealthy: boolean
/** Checks once per second. */
async function register(): Promise<Registration<null>> {
  const health = { check: () => isHealthy, intervalMs: 1_000 }
  const description = { serviceName: 'web', id: 'a', address: '127.0.0.1', health }
  return new ServiceRegistry(zk, '/services').register(description)
}

test('health - an instance is listed while it is healthy', async () => {
  isHealthy = false
  const registration = await register()
  const told: (string | undefined)[] = []
  registration.on('health', ({ problem }) => told.push(problem))
  expect(await statuses()).toBe('')
  isHealthy = true
  // The checks are half a second away from the end of each wait.
  await simulated.clock.advance(1_500)
  expect(await statuses()).toBe('up')
  isHealthy = false
  await simulated.clock.advance(3_000)
  expect(await statuses()).toBe('')
  isHealthy = true
  await simulated.clock.advance(2_000)
  expect(await statuses()).toBe('up')
  expect(told).toEqual([undefined, 'the health check returned false', undefined])
  await registration.unregister()
  expect(await others.serviceNames()).toEqual(['web'])
  await simulated.clock.advance(120_000)
  expect(await others.serviceNames()).toEqual([])
})

test('health - it changes while the process is cut off, and the registry follows after the reconnect', async () => {
  isHealthy = true
  await register()
  process.hold()
  isHealthy = false
  await simulated.clock.advance(3_000)
  isHealthy = true
  await simulated.clock.advance(20_000)
  expect(await statuses()).toBe('')
  process.heal()
  await simulated.clock.advance(10_000)
  expect(await statuses()).toBe('up')
  expect((await other.exists('/services/web/a'))!.ephemeralOwner).toBe(zk.session.sessionId)
})

test('maintenance - it survives changes by the owner, bad health and lost sessions', async () => {
  isHealthy = true
  const registration = await register()
  expect(await others.setMaintenance('web', 'a', true)).toBe(true)
  await registration.setStatus('up')
  expect([await statuses(), registration.instance.status]).toEqual(['outOfService', 'outOfService'])
  process.hold()
  await simulated.clock.advance(10_000)
  expect(await statuses()).toBe('')
  process.heal()
  await simulated.clock.advance(10_000)
  expect(await statuses()).toBe('outOfService')
  isHealthy = false
  await simulated.clock.advance(3_000)
  isHealthy = true
  await simulated.clock.advance(2_000)
  expect(await statuses()).toBe('outOfService')
  expect(await others.setMaintenance('web', 'a', false)).toBe(true)
  await simulated.clock.advance(1_000)
  expect([await statuses(), registration.instance.status]).toEqual(['up', 'up'])
  expect(await others.setMaintenance('web', 'b', true)).toBe(false)
})

test('maintenance - its end leaves the status that the owner has chosen', async () => {
  isHealthy = true
  const registration = await register()
  await registration.setStatus('outOfService')
  await others.setMaintenance('web', 'a', true)
  await simulated.clock.advance(1_000)
  await others.setMaintenance('web', 'a', false)
  await simulated.clock.advance(1_000)
  expect(await statuses()).toBe('outOfService')
})

test('maintenance - it ends and begins while the instance fails its checks', async () => {
  isHealthy = true
  await register()
  await others.setMaintenance('web', 'a', true)
  for (const status of ['up', 'outOfService']) {
    isHealthy = false
    await simulated.clock.advance(5_000)
    expect(await others.setMaintenance('web', 'a', status !== 'up')).toBe(true)
    expect(await statuses()).toBe('')
    isHealthy = true
    await simulated.clock.advance(5_000)
    expect(await statuses()).toBe(status)
  }
})

test.each([false, true])(
  'provider - it keeps expired instances, but none that has left (shared list: %s)',
  async onlyLeaderWatches => {
    const registry = new ServiceRegistry(zk, '/services')
    const all = await Promise.all(
      ['a', 'b', 'c', 'd'].map(id => registry.register({ serviceName: 'web', id, address: '127.0.0.1' })),
    )
    await using provider = others.provider('web', { onlyLeaderWatches })
    await provider.start()
    await Promise.all(all.slice(0, 3).map(each => each.unregister()))
    process.hold()
    await simulated.clock.advance(10_000)
    expect([await statuses(), provider.current.map(({ id }) => id)]).toEqual(['', ['d']])
    process.heal()
    await simulated.clock.advance(10_000)
    await all[3]!.unregister()
    await simulated.clock.advance(1_000)
    expect(provider.current).toEqual([])
  },
)

test('instances - a user may modify them', async () => {
  isHealthy = true
  const registration = await register()
  await using provider = others.provider('web')
  await using cache = others.instances('web')
  await using catalog = new ServiceCatalog(other, '/services')
  await using careless = others.provider('web', {
    strategy: ([first]) => Object.assign(first!, { tags: ['chosen'] }),
  })
  await Promise.all([provider, cache, catalog, careless].map(each => each.start()))
  expect(careless.pick()!.tags).toEqual([])
  for (const get of [
    () => registration.instance,
    () => provider.pick()!,
    () => cache.current[0]!,
    () => catalog.service('web').instances[0]!,
  ]) {
    Object.assign(get().tags, ['modified'])
    expect(get().tags).toEqual([])
    expect(get()).toBe(get())
  }
})

test('provider - it does not keep a durable instance that was deregistered', async () => {
  await using catalog = new ServiceCatalog(zk, '/services')
  await catalog.start()
  const durable = new DurableRegistry(zk, catalog)
  await durable.register({ serviceName: 'web', id: 'a/1', address: '127.0.0.1' })
  await using provider = others.provider('web')
  await provider.start()
  expect(provider.current).toHaveLength(1)
  await durable.deregister(catalog.withId('a/1')[0]!)
  await simulated.clock.advance(1_000)
  expect(provider.current).toEqual([])
})
