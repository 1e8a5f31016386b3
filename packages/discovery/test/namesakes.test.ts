import { ZooKeeper } from '@conclave/client'
import { DurableRegistry, ServiceCatalog, ServiceRegistry } from '@conclave/discovery'
import { SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'

const WEB = { serviceName: 'web', id: 'web-1', address: '::1' }
const CHANGES = {
  'a durable registry': ({ registry }, instance) => registry.setMaintenance(instance, { reason: 'repair' }),
  'a service registry': ({ zk }) => new ServiceRegistry(zk, '/services').setMaintenance('web', 'web-1', true),
}

test.each(Object.keys(CHANGES).flatMap(who => [150, 250, 350].map(atMs => [who, atMs] as const)))(
  'namesakes - a slow change by %s keeps the port of an instance that registers anew after %i ms',
  async (who, atMs) => {
    await using simulated = await SimulatedServer.start()
    const connect = async () => {
      const process = simulated.process()
      const zk = await ZooKeeper.connect(simulated.connectString, { platform: process.platform })
      const catalog = new ServiceCatalog(zk, '/services')
      await catalog.start()
      return { process, zk, catalog, registry: new DurableRegistry(zk, catalog) }
    }
    const [slow, owner] = [await connect(), await connect()]
    await owner.registry.register({ ...WEB, port: 1 })
    const [instance] = owner.catalog.withId('web-1')
    slow.process.delay(100, 'out')
    const changing = CHANGES[who](slow, instance)
    await simulated.clock.advance(atMs)
    await owner.registry.deregister(instance!)
    await owner.registry.register({ ...WEB, port: 2 })
    await Promise.all([changing, simulated.clock.advance(2_000)])
    expect(JSON.parse(String((await owner.zk.getData('/services/web/web-1')).data))).toMatchObject({
      port: 2,
    })
  },
)
