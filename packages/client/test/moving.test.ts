import { describe, expect, test } from 'vitest'
import { ZooKeeper } from '@conclave/client'
import { recordStates, Simulation } from './support/simulation.ts'

describe('moving', () => {
  test('reconnect - what was sent is answered first, what comes meanwhile goes to the next server', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    simulation.ensemble.set('/a', 'x')
    const states = recordStates(zk)
    const write = zk.setData('/a', 'y')
    zk.reconnect()
    const later = zk.setData('/a', 'z')
    await simulation.clock.advance(0)
    expect([(await write).version, (await later).version]).toEqual([1, 2])
    expect(states).toEqual(['suspended:moving', 'connected'])
    expect(simulation.ensemble.sessions.size).toBe(1)
    await zk.close()
  })

  test('reconnect - it does not wait for requests that were made later', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = recordStates(zk)
    simulation.process.delay(10)
    // At any time, at least one request has no reply yet.
    const requests: Promise<unknown>[] = []
    for (let i = 0; i < 20; i++) {
      requests.push(zk.exists('/a'))
      if (i === 3) zk.reconnect()
      await simulation.clock.advance(10)
    }
    expect(states).toEqual(['suspended:moving', 'connected'])
    simulation.process.heal()
    await Promise.all(requests)
    await zk.close()
  })

  test('servers - a client whose server is no longer in the list goes to one that is', async () => {
    const simulation = new Simulation()
    simulation.network.serve('zk2', simulation.ensemble.accept)
    const zk = await simulation.connect()
    expect(zk.endpoint?.host).toBe('zk1')
    zk.updateServers('zk2,zk1')
    zk.updateServers('zk2')
    await simulation.clock.advance(0)
    expect(zk.endpoint?.host).toBe('zk2')
    expect(simulation.ensemble.sessions.size).toBe(1)
    await zk.close()
  })

  test('servers - a client stays where the list still names its server, whatever the address', async () => {
    const simulation = new Simulation()
    const { network, ensemble } = simulation
    network.lookup = name => Promise.resolve([`address of ${name}`])
    for (const name of ['zk1', 'zk2']) network.serve(`address of ${name}`, ensemble.accept)
    const zk = await simulation.connect()
    const states = recordStates(zk)
    zk.updateServers('zk1')
    await simulation.clock.advance(100)
    expect(states).toEqual([])
    zk.updateServers('zk2')
    await simulation.clock.advance(100)
    expect([states, zk.endpoint?.host]).toEqual([['suspended:moving', 'connected'], 'address of zk2'])
    await zk.close()
  })

  test('servers - what a provider of the caller finds cannot be updated', async () => {
    const simulation = new Simulation()
    const hosts = { resolve: () => Promise.resolve([{ host: 'zk1', port: 2181 }]) }
    const zk = await ZooKeeper.connect(hosts, { platform: simulation.platform })
    expect(() => zk.updateServers('zk2')).toThrow('only a list of servers')
    await zk.close()
  })
})
