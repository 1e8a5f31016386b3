import { describe, expect, test } from 'vitest'
import { OpCode } from '@conclave/protocol'
import { recordStates, Simulation } from './support/simulation.ts'

describe('heartbeat', () => {
  test('pings - one for each third of the session timeout without a request', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    await simulation.clock.advance(2_999)
    expect(simulation.ensemble.received).toEqual([])
    await simulation.clock.advance(1)
    expect(simulation.ensemble.received).toEqual([OpCode.ping])
    await simulation.clock.advance(6_000)
    expect(simulation.ensemble.received).toEqual([OpCode.ping, OpCode.ping, OpCode.ping])
    await zk.close()
  })

  test('deadline - it counts from the sending of what was answered last: greeting, request or ping', async () => {
    const simulation = new Simulation()
    const { clock, process, ensemble } = simulation
    process.delay(400)
    const connecting = simulation.connecting()
    await clock.advance(400)
    const greetedMs = clock.nowMs()
    await clock.advance(800)
    const zk = await connecting
    expect(zk.sessionDeadlineMs).toBe(greetedMs + 9_000)
    const askedMs = clock.nowMs()
    const read = zk.exists('/a')
    await clock.advance(799)
    expect(zk.sessionDeadlineMs).toBe(greetedMs + 9_000)
    await clock.advance(1)
    await read
    expect(zk.sessionDeadlineMs).toBe(askedMs + 9_000)
    // After a third of the session timeout, the client pings, and the server answers.
    await clock.advance(2_200 + 800)
    expect(ensemble.received.at(-1)).toBe(OpCode.ping)
    expect(zk.sessionDeadlineMs).toBe(askedMs + 3_000 + 9_000)
    ensemble.mute = true
    await clock.advance(4_000)
    expect(zk.sessionDeadlineMs).toBe(askedMs + 3_000 + 9_000)
    await zk.detach()
  })

  test('deadline - a broken connection leaves it, and one that is being made does not move it', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const { clock, process } = simulation
    await clock.advance(1_000)
    await zk.exists('/a')
    const deadlineMs = clock.nowMs() + 9_000
    await clock.advance(500)
    process.cut()
    await clock.advance(0)
    expect(zk.state).toBe('suspended')
    process.hold()
    for (let i = 0; i < 10; i++) {
      await clock.advance(500)
      expect(zk.sessionDeadlineMs).toBe(deadlineMs)
    }
    await zk.detach()
  })

  test('silence - after two thirds of the session timeout the connection is given up and another made', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = recordStates(zk)
    simulation.network.isSilent = true
    await simulation.clock.advance(5_999)
    expect(states).toEqual([])
    await simulation.clock.advance(1)
    expect(states).toEqual(['suspended:silent'])
    simulation.network.isSilent = false
    await simulation.clock.advance(3_100)
    expect(states).toEqual(['suspended:silent', 'connected'])
    expect(simulation.ensemble.sessions.size).toBe(1)
    await zk.close()
  })

  test('blocked event loop - answers that wait unread are read before the server is called silent', async () => {
    const simulation = new Simulation()
    const zk = await simulation.connect()
    const states = recordStates(zk)
    await simulation.clock.advance(2_900)
    // The ping is sent late, and its reply arrives while the event loop is blocked.
    simulation.clock.block(7_000)
    await simulation.clock.advance(10)
    expect(states).toEqual([])
    await zk.close()
  })
})
