import { describe, expect, test } from 'vitest'
import { UsageError } from '@conclave/core'
import { ConnectionLossError, SessionExpiredError, ZooKeeper } from '@conclave/client'
import { settle } from '@conclave/testing'
import { FakeEnsemble } from './support/fake-ensemble.ts'
import { outcomeOf, recordStates, Simulation } from './support/simulation.ts'

describe('connecting', () => {
  test('session - it is confirmed before connect resolves', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    expect(zk.state).toBe('connected')
    expect(zk.session).toMatchObject({ sessionId: 0x100n, negotiatedTimeoutMs: 9_000 })
    await zk.close()
    expect(simulation.ensemble.sessions.size).toBe(0)
    expect(simulation.clock.timers).toBe(0)
  })

  test('servers - each of a round is tried, the silent ones for the connect timeout', async () => {
    const simulation = new Simulation()
    simulation.network.serve('zk2', 'silent')
    simulation.network.serve('zk3', 'silent')
    const connecting = simulation.connecting({ connectTimeoutMs: 1_000 }, 'zk2,zk3,zk4,zk1')
    await simulation.clock.advance(2_000)
    const zk = await connecting
    expect(new Set(simulation.network.dialed).has('zk1')).toBe(true)
    await zk.close()
  })

  test('nobody there - connect rejects after its time with what the last attempt came to', async () => {
    const simulation = new Simulation()
    const connecting = simulation.connecting({ establishTimeoutMs: 5_000 }, 'nowhere')
    await simulation.clock.advance(4_999)
    expect(await outcomeOf(connecting)).toBe('pending')
    await simulation.clock.advance(1)
    await expect(connecting).rejects.toThrow('no ZooKeeper server could be reached: refused')
    await expect(connecting).rejects.toBeInstanceOf(ConnectionLossError)
    expect(simulation.clock.timers).toBe(0)
  })

  test('waitForServer: false - connect resolves at once, and requests wait for the first connection', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connecting({ waitForServer: false })
    expect(zk.state).toBe('connecting')
    expect(await zk.exists('/missing')).toBeNull()
    expect(zk.state).toBe('connected')
    await zk.close()
    expect(simulation.clock.timers).toBe(0)
  })

  test('backing off - rounds come at growing intervals, below an eighth of the session timeout', async () => {
    const simulation = new Simulation()
    const connecting = simulation.connecting({ establishTimeoutMs: 60_000 }, 'nowhere')
    await simulation.clock.advance(25 + 50 + 100 + 200 + 400 - 1)
    expect(simulation.network.dialed).toHaveLength(5)
    await simulation.clock.advance(1)
    expect(simulation.network.dialed).toHaveLength(6)
    await simulation.clock.advance(9_000)
    expect(simulation.network.dialed.length).toBeGreaterThan(6 + 9_000 / 1_125)
    await simulation.clock.advance(60_000)
    await expect(connecting).rejects.toBeInstanceOf(ConnectionLossError)
  })

  test('names - every address is tried, and looked up again in each round', async () => {
    const simulation = new Simulation()
    const lookups: string[] = []
    simulation.network.lookup = host => {
      lookups.push(host)
      return Promise.resolve(lookups.length === 1 ? ['10.0.0.1', '10.0.0.2'] : ['zk1'])
    }
    const connecting = simulation.connecting({}, 'ensemble.local')
    await simulation.clock.advance(100)
    const zk = await connecting
    expect(new Set(simulation.network.dialed)).toEqual(new Set(['10.0.0.1', '10.0.0.2', 'zk1']))
    expect(lookups).toEqual(['ensemble.local', 'ensemble.local'])
    await zk.close()
  })

  test('abort - connect rejects at once and nothing is left', async () => {
    const simulation = new Simulation()
    const controller = new AbortController()
    const connecting = simulation.connecting({ signal: controller.signal }, 'nowhere')
    await settle()
    controller.abort(new Error('enough'))
    await expect(connecting).rejects.toMatchObject({ code: 'ABORTED', cause: { message: 'enough' } })
    expect(simulation.clock.timers).toBe(0)
  })

  test('host provider - one that cannot be used ends connect at once, one that fails is asked again', async () => {
    const simulation = new Simulation()
    const unusable = { resolve: () => Promise.reject(new UsageError('no such way to find servers')) }
    const { platform } = simulation
    await expect(ZooKeeper.connect(unusable, { platform })).rejects.toThrow('no such way to find servers')
    expect(simulation.clock.timers).toBe(0)
    let asked = 0
    const failing = {
      resolve: () =>
        asked++ === 0 ? Promise.reject(new Error('not now')) : Promise.resolve([{ host: 'zk1', port: 2181 }]),
    }
    const connecting = ZooKeeper.connect(failing, { platform })
    await simulation.clock.advance(1_000)
    await (await connecting).close()
    expect(asked).toBe(2)
  })

  test('read-only server - it is passed over unless asked for', async () => {
    const simulation = new Simulation()
    simulation.ensemble.readOnly = true
    const zk = await simulation.connect({ allowReadOnly: true })
    expect(zk.state).toBe('readOnly')
    const refused = simulation.connecting({ establishTimeoutMs: 1_000 })
    await simulation.clock.advance(1_000)
    await expect(refused).rejects.toThrow('only reads')
    await zk.close()
    await settle()
    expect([simulation.clock.timers, simulation.network.connections.size]).toEqual([0, 0])
  })

  test('read-only server - one that writes is looked for, and its session is a new one', async () => {
    const simulation = new Simulation()
    const writing = new FakeEnsemble()
    simulation.ensemble.readOnly = true
    const zk = await simulation.connect({ allowReadOnly: true }, 'zk1,zk2')
    const states = recordStates(zk)
    await simulation.clock.advance(5_000)
    expect([zk.state, states]).toEqual(['readOnly', []])
    simulation.network.serve('zk2', writing.accept)
    await simulation.clock.advance(60_000)
    expect(states).toEqual(['suspended:moving', 'connected'])
    expect(zk.endpoint?.host).toBe('zk2')
    expect(writing.greetings[0]).toMatchObject({ sessionId: 0n, readOnly: true })
    await zk.close()
    await settle()
    expect([simulation.clock.timers, simulation.network.connections.size]).toEqual([0, 0])
  })

  test('attaching - a session goes on by its id and password; one that is gone is an error', async () => {
    const simulation = new Simulation()
    const first = await simulation.connect()
    const { session } = first
    await first.detach()
    expect(first.state).toBe('closed')
    const second = await simulation.connect({ session })
    expect(second.session.sessionId).toBe(session.sessionId)
    await second.close()
    const third = simulation.connecting({ session })
    await expect(third).rejects.toBeInstanceOf(SessionExpiredError)
  })
})
