import { ZooKeeper, type ConnectOptions } from '@conclave/client'
import { nodePlatform, tlsNetwork, type TlsOptions } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import { EmbeddedServer } from '@conclave/server'
import { eventually, FaultProxy, temporaryFolder, testCertificates } from '@conclave/testing'
import { expect, test } from 'vitest'
import { describeEachEngine } from '../support/engines.ts'

const SESSION_TIMEOUT_MS = 1_000
/** Long enough for a session without pings to expire. Servers round its timeout up to whole ticks of half a second. */
const BLOCKED_MS = 2_500

/** On a busy machine, the first connection takes longer than such a short session. */
const PATIENT: ConnectOptions = { connectTimeoutMs: 10_000, establishTimeoutMs: 60_000 }

/** Blocks the event loop, like a long computation. */
function block(forMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs)
}

/** Records all changes of state and all stalls. */
function record(zk: ZooKeeper): string[] {
  const told: string[] = []
  zk.on('state', ({ state }) => told.push(state))
  zk.on('stalled', () => told.push('stalled'))
  return told
}

describeEachEngine('a blocked event loop', fixture => {
  const connect = (options: ConnectOptions): Promise<ZooKeeper> =>
    fixture.connect({ sessionTimeoutMs: SESSION_TIMEOUT_MS, ...PATIENT, ...options })

  test('without a thread - a blocked event loop loses the session', async () => {
    const zk = await connect({})
    const told = record(zk)
    block(BLOCKED_MS)
    await eventually(() => told.includes('lost'), { what: 'the loss of the session' })
  })

  test('with a thread - the session and its leases survive a blocked event loop', async () => {
    const zk = await connect({ maxStallMs: 60_000 })
    expect(zk.localAddress).toBe('127.0.0.1')
    const told = record(zk)
    const lease = await new LeaderElection(zk, '/election').campaign()
    block(BLOCKED_MS)
    expect(lease.isHeld()).toBe(true)
    expect(await zk.exists(lease.path)).toMatchObject({ ephemeralOwner: zk.session.sessionId })
    expect([lease.isHeld(), lease.signal.aborted, told]).toEqual([true, false, []])
    await lease.release()
  })

  test('blocked too long - the lease ends and the next candidate leads, although the session lives', async () => {
    const zk = await connect({ sessionTimeoutMs: 8_000, maxStallMs: 500 })
    const told = record(zk)
    const lease = await new LeaderElection(zk, '/election').campaign()
    const next = new LeaderElection(await connect({ sessionTimeoutMs: 8_000 }), '/election').campaign()
    expect(lease.isHeld()).toBe(true)
    block(1_500)
    expect(lease.isHeld()).toBe(false)
    const { fencingToken, release } = await next
    expect(fencingToken).toBeGreaterThan(lease.fencingToken)
    expect([lease.isHeld(), lease.signal.aborted, told]).toEqual([false, true, ['stalled']])
    expect(lease.signal.reason).toMatchObject({ code: 'LEASE_ENDED', reason: 'unproven' })
    await release()
  })

  test('blocked far too long - the pings stop, and the session expires', async () => {
    const maxStallMs = 500
    const zk = await connect({ maxStallMs })
    const told = record(zk)
    const lease = await new LeaderElection(zk, '/election').campaign()
    block(maxStallMs + BLOCKED_MS)
    expect(lease.isHeld()).toBe(false)
    await eventually(() => told.at(-1) === 'connected', { what: 'the next session' })
    expect(told).toEqual(expect.arrayContaining(['stalled', 'lost']))
    expect(lease.signal.aborted).toBe(true)
  })

  test('a slow network - the deadline counts from the sending of a ping, not from its reply', async () => {
    await using proxy = await FaultProxy.start(fixture.server.endpoint)
    const target = fixture.connectString.replace(/^[^/]+/, proxy.connectString)
    const zk = await ZooKeeper.connect(target, { ...PATIENT, sessionTimeoutMs: 2_000, maxStallMs: 60_000 })
    const { negotiatedTimeoutMs } = zk.session
    const delayMs = 100
    proxy.delay(delayMs)
    const deadlines = new Set([zk.sessionDeadlineMs])
    let longestMs = 0
    // The first change may come from a ping that was sent before the network became slow.
    const seesPings = (): boolean => {
      const { sessionDeadlineMs } = zk
      deadlines.add(Math.round(sessionDeadlineMs))
      if (deadlines.size > 2) longestMs = Math.max(longestMs, sessionDeadlineMs - performance.now())
      return deadlines.size > 4
    }
    await eventually(seesPings, { everyMs: 1, what: 'some answered pings' })
    // A ping was sent at least two delays before its reply arrives. Timers may fire a millisecond early.
    expect(longestMs).toBeLessThanOrEqual(negotiatedTimeoutMs - 2 * (delayMs - 1))
    proxy.heal()
    await zk.close()
  })

  test('a broken connection - the thread reconnects within the session', async () => {
    await using proxy = await FaultProxy.start(fixture.server.endpoint)
    const target = fixture.connectString.replace(/^[^/]+/, proxy.connectString)
    const zk = await ZooKeeper.connect(target, { maxStallMs: 60_000 })
    const { sessionId } = zk.session
    await zk.create('/large', Buffer.alloc(1_000_000, 'x'))
    proxy.cut()
    const large = Array.from({ length: 8 }, () => zk.setData('/large', Buffer.alloc(1_000_000, 'y')))
    await Promise.allSettled(large)
    expect((await zk.getData('/large')).data).toHaveLength(1_000_000)
    expect(zk.session.sessionId).toBe(sessionId)
    await zk.close()
  })
})

test('TLS - works in the thread, with certificates on both sides', async () => {
  const { authority, server: certificate, client } = testCertificates()
  const network = tlsNetwork({ ca: authority.cert, ...certificate, clientAuth: 'require' })
  const folder = temporaryFolder()
  const platform = { ...nodePlatform, network }
  const server = await EmbeddedServer.start({ dataDir: folder.path, port: 0, platform })
  const tls = (): TlsOptions => ({ ca: authority.cert, ...client })
  const zk = await ZooKeeper.connect(server.connectString, { tls, maxStallMs: 1_000 })
  await zk.create('/a', 'x'.repeat(100_000))
  expect((await zk.getData('/a')).stat.dataLength).toBe(100_000)
  await zk.close()
  await server.close()
  await folder.remove()
})

test('a custom clock or network - is refused together with maxStallMs', async () => {
  const network = { connect: () => {}, listen: () => {}, lookup: () => {} } as never
  await expect(
    ZooKeeper.connect('127.0.0.1:1', { maxStallMs: 1_000, platform: { network } }),
  ).rejects.toThrow('maxStallMs needs the clock and the network of Node.js')
})
