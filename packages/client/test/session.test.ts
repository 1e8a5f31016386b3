import { describe, expect, test } from 'vitest'
import { SessionExpiredError, ZooKeeper, type HostProvider } from '@conclave/client'
import { settle } from '@conclave/testing'
import { looseEnd, outcomeOf, recordStates, Simulation } from './support/simulation.ts'

describe('suspended', () => {
  test('reads - they are sent again and answered within the same session', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = recordStates(zk)
    simulation.ensemble.set('/a', 'x')
    simulation.ensemble.mute = true
    const read = looseEnd(zk.getData('/a'))
    await settle()
    simulation.ensemble.mute = false
    simulation.network.last.cut()
    await simulation.clock.advance(50)
    expect((await read).data?.toString()).toBe('x')
    expect(states).toEqual(['suspended:disconnected', 'connected'])
    expect(simulation.ensemble.greetings.map(({ sessionId }) => sessionId)).toEqual([0n, 0x100n])
    await zk.close()
  })

  test('writes - one that was sent has an unknown outcome, one that was not is sent later', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    simulation.ensemble.set('/a', 'x')
    simulation.ensemble.mute = true
    const sent = looseEnd(zk.setData('/a', 'y'))
    await settle()
    simulation.ensemble.mute = false
    simulation.network.last.cut()
    await settle()
    const later = looseEnd(zk.setData('/a', 'z'))
    expect(await outcomeOf(sent)).toBe('ConnectionLossError:unknown')
    expect(await outcomeOf(later)).toBe('pending')
    await simulation.clock.advance(50)
    expect((await later).version).toBe(2)
    await zk.close()
  })

  test('patience - what waits is told when the session could be gone and a further round has failed', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    simulation.network.stop('zk1')
    await settle()
    const read = looseEnd(zk.exists('/a'))
    const write = looseEnd(zk.setData('/a', 'y'))
    await simulation.clock.advance(8_900)
    expect(await outcomeOf(read)).toBe('pending')
    await simulation.clock.advance(1_300)
    expect(await outcomeOf(read)).toBe('ConnectionLossError:not-applied')
    expect(await outcomeOf(write)).toBe('ConnectionLossError:not-applied')
    expect(zk.state).toBe('suspended')
    simulation.network.serve('zk1', simulation.ensemble.accept)
    await simulation.clock.advance(1_300)
    expect(zk.state).toBe('connected')
    await zk.close()
  })

  test('patience - while a host provider does not answer, what waits is told, and it is asked again', async () => {
    const simulation = new Simulation()
    const { platform, network, clock } = simulation
    const searches: AbortSignal[] = []
    let hangs = false
    const provider: HostProvider = {
      resolve: signal => {
        searches.push(signal)
        if (!hangs) return Promise.resolve([{ host: 'zk1', port: 2181 }])
        return new Promise((_, reject) => {
          signal.addEventListener('abort', () => reject(new Error('nobody asks any more')))
        })
      },
    }
    const connecting = ZooKeeper.connect(provider, { sessionTimeoutMs: 9_000, platform })
    await settle()
    const zk = await connecting
    hangs = true
    network.last.cut()
    await settle()
    const read = looseEnd(zk.exists('/a'))
    await clock.advance(8_900)
    expect(await outcomeOf(read)).toBe('pending')
    await clock.advance(1_000)
    expect(await outcomeOf(read)).toBe('ConnectionLossError:not-applied')
    expect(searches.map(({ aborted }) => aborted)).toEqual([true, true, false])
    hangs = false
    await clock.advance(10_000)
    expect(zk.state).toBe('connected')
    await zk.close()
  })

  test('an unreadable answer - its request fails once, the others go on', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect({ maxReplyBytes: 300 })
    simulation.ensemble.set('/big', 'x'.repeat(500))
    simulation.ensemble.set('/small', 'x')
    const big = looseEnd(zk.getData('/big'))
    const small = looseEnd(zk.getData('/small'))
    await simulation.clock.advance(50)
    await expect(big).rejects.toMatchObject({ code: 'UNREADABLE_REPLY', path: '/big' })
    expect((await small).data?.toString()).toBe('x')
    await zk.close()
  })
})

describe('lost', () => {
  test('expiry - requests are told, and a new session takes its place', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = recordStates(zk)
    simulation.ensemble.mute = true
    const write = looseEnd(zk.setData('/a', 'x'))
    const read = looseEnd(zk.exists('/a'))
    await settle()
    simulation.ensemble.mute = false
    simulation.ensemble.expire(zk.session.sessionId)
    await settle()
    const waiting = looseEnd(zk.create('/b'))
    expect(await outcomeOf(write)).toBe('ConnectionLossError:unknown')
    await simulation.clock.advance(100)
    expect(await outcomeOf(read)).toBe('SessionExpiredError:not-applied')
    expect(await outcomeOf(waiting)).toBe('SessionExpiredError:not-applied')
    expect(states).toEqual(['suspended:disconnected', 'lost:expired', 'connecting', 'connected'])
    expect(zk.session.sessionId).toBe(0x101n)
    // A new session has seen no transaction, so any server can accept it.
    expect(simulation.ensemble.greetings.at(-1)).toMatchObject({ sessionId: 0n, lastZxidSeen: 0n })
    await zk.close()
  })

  test('expiry - without renewal the client is closed', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect({ renewSession: false })
    const states = recordStates(zk)
    simulation.ensemble.expire(zk.session.sessionId)
    await simulation.clock.advance(100)
    expect(states).toEqual(['suspended:disconnected', 'lost:expired', 'closed:expired'])
    await expect(zk.exists('/a')).rejects.toBeInstanceOf(SessionExpiredError)
    await zk.close()
  })

  test('last zxid - a reconnect says what was seen', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    simulation.ensemble.set('/a', '0')
    await zk.exists('/a')
    simulation.network.last.cut()
    await simulation.clock.advance(50)
    expect(simulation.ensemble.greetings.at(-1)).toMatchObject({ sessionId: 0x100n, lastZxidSeen: 1n })
    // An error reply also shows the state of the server.
    simulation.ensemble.delete('/a')
    await expect(zk.getData('/a')).rejects.toMatchObject({ code: 'NO_NODE' })
    simulation.network.last.cut()
    await simulation.clock.advance(50)
    expect(simulation.ensemble.greetings.at(-1)).toMatchObject({ sessionId: 0x100n, lastZxidSeen: 2n })
    await zk.close()
  })
})

describe('states', () => {
  test('iteration - it begins with the present state and ends with closed', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const seen = (async () => {
      const states: string[] = []
      for await (const { state } of zk.states()) states.push(state)
      return states
    })()
    simulation.network.last.cut()
    await simulation.clock.advance(50)
    await zk.close()
    expect(await seen).toEqual(['connected', 'suspended', 'connected', 'closed'])
  })

  test('iteration - a consumer that fell behind gets the newest and is told how many it missed', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = zk.states()
    expect((await states.next()).value).toMatchObject({ state: 'connected', missed: 0 })
    for (let i = 0; i < 50; i++) {
      simulation.network.last.cut()
      await simulation.clock.advance(50)
    }
    expect((await states.next()).value).toMatchObject({ missed: 100 - 64 })
    expect((await states.next()).value).toMatchObject({ missed: 0 })
    await states.return!()
    await zk.close()
  })
})
