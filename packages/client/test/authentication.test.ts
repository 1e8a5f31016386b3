import { describe, expect, test } from 'vitest'
import { OpCode } from '@conclave/protocol'
import { AuthFailedError } from '@conclave/client'
import { settle } from '@conclave/testing'
import { CHALLENGE, knowing } from './support/sasl-server.ts'
import { Simulation } from './support/simulation.ts'

describe('authentication', () => {
  test('credentials - refused ones end the session for good', async () => {
    const simulation = new Simulation()
    simulation.ensemble.acceptsAuth = false
    const auth = [{ scheme: 'digest', auth: 'user:secret' }]
    await expect(simulation.connecting({ auth })).rejects.toBeInstanceOf(AuthFailedError)
    const zk = await simulation.connect()
    await expect(zk.addAuth('digest', 'user:secret')).rejects.toBeInstanceOf(AuthFailedError)
    expect(zk.state).toBe('closed')
    await expect(zk.exists('/a')).rejects.toBeInstanceOf(AuthFailedError)
    await expect(zk.addAuth('digest', 'user:secret')).rejects.toBeInstanceOf(AuthFailedError)
  })

  test('credentials - each connection proves them again, and those added later too', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect({ auth: [{ scheme: 'digest', auth: 'one:1' }] })
    await zk.addAuth('digest', 'two:2')
    expect(simulation.ensemble.received).toEqual([OpCode.auth, OpCode.auth])
    simulation.network.last.cut()
    await settle()
    const third = zk.addAuth('digest', 'three:3')
    await simulation.clock.advance(50)
    await third
    expect(simulation.ensemble.received.slice(2)).toEqual([OpCode.auth, OpCode.auth, OpCode.auth])
    await zk.close()
  })

  test('SASL - nothing goes out before both sides have proven that they know the password', async () => {
    const credentials = { username: 'bob', password: 'secret' }
    const simulation = new Simulation()
    simulation.ensemble.sasl = knowing(credentials)
    const zk = await simulation.connect({ sasl: credentials })
    await zk.exists('/a')
    simulation.network.last.cut()
    const waiting = zk.exists('/b')
    await simulation.clock.advance(50)
    await waiting
    const { sasl, exists } = OpCode
    expect(simulation.ensemble.received).toEqual([sasl, sasl, exists, sasl, sasl, exists])
    await zk.close()
    const wrong = simulation.connecting({ sasl: { ...credentials, password: 'wrong' } })
    await expect(wrong).rejects.toBeInstanceOf(AuthFailedError)
    // A server that accepts any answer does not prove that it knows the password.
    simulation.ensemble.sasl = token => (token === '' ? CHALLENGE : 'rspauth=0')
    await expect(simulation.connecting({ sasl: credentials })).rejects.toBeInstanceOf(AuthFailedError)
  })

  test('SASL - it begins anew on the connection after the one that broke', async () => {
    const sasl = { username: 'bob', password: 'secret' }
    const simulation = new Simulation()
    const answer = knowing(sasl)
    let asked = 0
    simulation.ensemble.sasl = token => {
      // The first connection breaks while the answer is in flight.
      if (++asked === 2) simulation.network.last.cut()
      return answer(token)
    }
    const connecting = simulation.connecting({ sasl })
    await simulation.clock.advance(100)
    const zk = await connecting
    expect(await zk.exists('/a')).toBeNull()
    expect(asked).toBe(4)
    await zk.close()
  })

  test('SASL - an identity that is added meanwhile waits for its end, and is proven once', async () => {
    const sasl = { username: 'bob', password: 'secret' }
    const simulation = new Simulation()
    simulation.ensemble.sasl = knowing(sasl)
    const zk = await simulation.connect({ sasl })
    const adding: Promise<void>[] = []
    zk.on('state', ({ state }) => {
      // The session is confirmed, but the server has not received the identity yet.
      if (state === 'connected') setImmediate(() => adding.push(zk.addAuth('digest', 'ann:1')))
    })
    simulation.ensemble.received.length = 0
    simulation.network.last.cut()
    await simulation.clock.advance(50)
    await Promise.all(adding)
    expect(simulation.ensemble.received).toEqual([OpCode.sasl, OpCode.sasl, OpCode.auth])
    await zk.close()
  })
})
