import {
  decodeInstance,
  DurableRegistry,
  reachableAddress,
  Registration,
  ServiceCatalog,
  ServiceRegistry,
} from '@conclave/discovery'
import { lifecycleRows, rowsOf, started, type Row } from './row.ts'

export const WEB = { serviceName: 'web', address: '127.0.0.1', port: 80 }
const CHECK = { id: 'check', probe: { kind: 'reported' } } as const
const DURABLE = { ...WEB, id: 'durable', checks: [CHECK] }
const INSTANCE = decodeInstance(
  Buffer.from(JSON.stringify({ name: 'web', id: 'a', address: '127.0.0.1' })),
  'a',
)!

const registry = rowsOf(zk => new ServiceRegistry(zk, '/services'))
const registration = rowsOf(async (zk, own) => {
  const it = await new ServiceRegistry(zk, '/services').register({ ...WEB, payload: 1 })
  own({ close: () => it.unregister() })
  return it
})
const catalog = rowsOf((zk, own) => started(own(new ServiceCatalog(zk, '/services'))))
const durable = rowsOf(
  async zk => {
    const all = await started(new ServiceCatalog(zk, '/services'))
    const it = new DurableRegistry(zk, all)
    await it.register(DURABLE)
    return { it, instance: all.withId(DURABLE.id)[0]! }
  },
  { limits: 'none' },
)

export const DISCOVERY_ROWS: Record<string, Row> = {
  'ServiceRegistry.register': registry((it, limits) =>
    it.register({ ...WEB, health: { check: () => true } }, limits),
  ),
  'ServiceRegistry.list': registry((it, limits) => it.list('web', undefined, limits)),
  'ServiceRegistry.instanceIds': registry((it, limits) => it.instanceIds('web', limits)),
  'ServiceRegistry.serviceNames': registry((it, limits) => it.serviceNames(limits)),
  'ServiceRegistry.setMaintenance': registry((it, limits) =>
    it.setMaintenance('web', 'seeded', true, limits),
  ),
  'ServiceRegistry.importOnce': registry((it, limits) => it.importOnce([WEB], limits)),
  'Registration.start': rowsOf((zk, own) => {
    const it = new Registration(zk, '/services/web/a', { instance: INSTANCE, health: undefined })
    own({ close: () => it.unregister() })
    return it
  })((it, limits) => it.start(limits), { others: 'CLOSED' }),
  'Registration.update': registration((it, limits) => it.update(2, limits), { atClose: 'ok' }),
  'Registration.setStatus': registration((it, limits) => it.setStatus('outOfService', limits), {
    atClose: 'ok',
  }),
  'Registration.unregister': registration(it => it.unregister(), { limits: 'none' }),
  ...lifecycleRows('ServiceCache', zk =>
    new ServiceRegistry(zk, '/services').instances('web', { onlyLeaderWatches: true }),
  ),
  ...lifecycleRows('ServiceProvider', zk => new ServiceRegistry(zk, '/services').provider('web')),
  ...lifecycleRows('ServiceCatalog', zk => new ServiceCatalog(zk, '/services')),
  'ServiceCatalog.sync': catalog(it => it.sync(), { limits: 'none' }),
  'ServiceCatalog.find': catalog(it => it.find(() => undefined), { limits: 'none' }),
  'ServiceCatalog.waitForIndex': rowsOf(async (zk, own) => ({
    zk,
    it: await started(own(new ServiceCatalog(zk, '/services'))),
  }))(({ zk, it }, limits) => {
    zk.delete('/services/web/seeded', { signal: limits.signal }).catch(() => {})
    return it.waitForIndex(it.index, limits)
  }),
  'DurableRegistry.start': durable(({ it }) => it.start()),
  'DurableRegistry.close': durable(({ it }) => it.close()),
  'DurableRegistry.register': durable(({ it }) => it.register({ ...DURABLE, id: 'other' })),
  'DurableRegistry.deregister': durable(({ it, instance }) => it.deregister(instance), { others: 'false' }),
  'DurableRegistry.renew': durable(({ it, instance }) => it.renew(instance)),
  'DurableRegistry.setCheck': durable(({ it, instance }) => it.setCheck(instance, CHECK.id, 'passing')),
  'DurableRegistry.putCheck': durable(({ it, instance }) => it.putCheck(instance, { ...CHECK, id: 'other' })),
  'DurableRegistry.removeCheck': durable(({ it, instance }) => it.removeCheck(instance, CHECK.id), {
    others: 'false',
  }),
  'DurableRegistry.setMaintenance': durable(({ it, instance }) =>
    it.setMaintenance(instance, { reason: 'disk' }),
  ),
  reachableAddress: rowsOf(zk => zk)(zk => reachableAddress(zk), { limits: 'none' }),
}

/** These never talk to a ZooKeeper server, or are marked as internal. */
export const LOCAL_TO_DISCOVERY: readonly string[] = [
  ...['Registration.on', 'ServiceCache.on', 'ServiceRegistry.instances', 'ServiceRegistry.provider'],
  ...['on', 'service', 'withId', 'withCheck', 'catchUp', 'onIndexAbove'].map(
    name => `ServiceCatalog.${name}`,
  ),
  ...['pick', 'reportFailure', 'reportSuccess', 'fetch'].map(name => `ServiceProvider.${name}`),
  ...['commandCheck', 'eventLoopCheck', 'httpCheck', 'tcpCheck', 'timeToLive'],
  ...['consistentHash', 'randomly', 'roundRobin', 'sameZoneFirst', 'sticky', 'weighted'],
]
