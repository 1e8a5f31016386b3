import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ZooKeeper } from '@conclave/client'
import { ServiceRegistry } from '@conclave/discovery'
import { SimulatedServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'

const WEB = { serviceName: 'web', address: '127.0.0.1' }

async function start() {
  const simulated = await SimulatedServer.start()
  onTestFinished(() => simulated.close())
  const connect = async () => {
    const zk = await ZooKeeper.connect(simulated.connectString, {
      platform: simulated.process().platform,
      drainTimeoutMs: 2_000,
    })
    return { zk, registry: new ServiceRegistry(zk, '/services') }
  }
  const provider = (await connect()).registry.provider('web')
  await provider.start()
  return { clock: simulated.clock, connect, provider }
}

test.for(['unregister', 'close', 'both at once'])(
  '%s - a provider never offers the instance again',
  async how => {
    const { clock, connect, provider } = await start()
    const owners = [await connect(), await connect(), await connect()]
    const registrations = await Promise.all(owners.map(({ registry }) => registry.register(WEB)))
    await clock.advance(0)
    for (const [i, { zk }] of owners.entries()) {
      await Promise.all([
        how !== 'close' && registrations[i]!.unregister(),
        how !== 'unregister' && zk.close(),
      ])
      await clock.advance(20_000)
      expect(provider.current).toHaveLength(2 - i)
    }
  },
)

test('close - the server listens during the notice, and loses an endless request at the limit', async () => {
  const { clock, connect, provider } = await start()
  const { zk, registry } = await connect()
  const server = createServer((_request, response) => response.write('endless')).listen(0, WEB.address)
  await once(server, 'listening')
  await registry.register({ ...WEB, port: (server.address() as AddressInfo).port }, { server })
  await clock.advance(0)
  const response = await provider.fetch('/')
  void zk.close()
  await clock.advance(999)
  expect([provider.current, server.listening]).toEqual([[], true])
  await expect(registry.register(WEB)).rejects.toMatchObject({ code: 'CLIENT_CLOSED' })
  await clock.advance(2_000)
  expect([zk.state, server.listening]).toEqual(['connected', false])
  await clock.advance(1)
  expect(zk.state).toBe('closed')
  await expect(response.text()).rejects.toThrow('terminated')
})

test('register - refuses a server that it could not close', async () => {
  const { registry } = await (await start()).connect()
  await expect(registry.register(WEB, { server: {} as never })).rejects.toThrow('must have a method close')
})
