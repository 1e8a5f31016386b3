// @module-tag ci

import { SHORT_LEASE_SETTINGS_PATH, SHORT_LEASES_PATH } from '@conclave/protocol'
import { LeaderElection, Lock } from '@conclave/recipes'
import type { RequestHooks } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { HOLD_OFF_MS, OVERLOAD_MS } from '../../src/short-leases/expiry-machine.ts'
import { offerShortLeases } from '../../src/short-leases/lease-folder.ts'
import { SESSION_MS, World, type Client } from './world.ts'

/** A holder of the lock, and a waiter behind it. */
async function queueIn(world: World, hooks?: RequestHooks) {
  const [holder, waiter] = [await world.connect({}, hooks), await world.connect()]
  const first = world.contend(holder)
  await world.pass(100)
  const second = world.contend(waiter)
  await world.pass(1_900)
  return { holder, waiter, first, second }
}

async function heartbeatOf({ zk }: Client): Promise<string> {
  const { children } = await zk.getChildren(SHORT_LEASES_PATH)
  return `${SHORT_LEASES_PATH}/${children.find(name => name.includes(zk.sessionId!.toString(16)))}`
}

describe('short leases', () => {
  test.each([3, 1])('with %i new hubs, the lock of a frozen holder moves after 6.5 s', async newHubs => {
    await using world = await World.start({ newHubs })
    const { holder, first, second } = await queueIn(world)
    holder.process.freeze()
    await world.pass(5_300)
    expect([first.lease!.isHeld(), second.lease]).toEqual([true, undefined])
    await world.pass(1_400)
    expect([second.lease?.isHeld(), world.closed]).toEqual([true, [holder.zk.sessionId]])
    holder.process.thaw()
    const third = world.contend(holder)
    await second.lease!.release()
    await world.pass(5_000)
    expect([third.lease?.isHeld(), holder.zk.hasShortLease]).toEqual([true, true])
  })

  test('a leadership moves too, also below a chroot', async () => {
    await using world = await World.start()
    await (await world.connect()).zk.create('/app')
    const [leader, next] = [await world.connect({ chroot: '/app' }), await world.connect({ chroot: '/app' })]
    await new LeaderElection(leader.zk, '/leader').campaign()
    const campaign = new LeaderElection(next.zk, '/leader').campaign()
    await world.pass(1_000)
    leader.process.hold()
    await world.pass(6_700)
    expect((await campaign).isHeld()).toBe(true)
  })

  test('beyond the bound, the server refuses, and a session keeps its timeout', async () => {
    await using world = await World.start({ permits: 3 })
    const clients = await Promise.all([0, 1, 2, 3, 4].map(() => world.connect()))
    const leases = await Promise.all(clients.map(({ zk }, at) => new Lock(zk, `/own-${at}`).acquire()))
    await world.pass(1_000)
    const short = clients.map(({ zk }) => zk.hasShortLease)
    expect(short.filter(Boolean)).toHaveLength(3)
    for (const { process } of clients) process.hold()
    await world.pass(10_000)
    expect(leases.map(lease => !lease.isHeld())).toEqual(short)
    expect(world.closed).toHaveLength(3)
    const late = await world.connect()
    world.contend(late)
    await world.pass(100)
    expect(late.zk.hasShortLease).toBe(true)
  })

  test('after a lost reply to the create, the lease is short and goes on', async () => {
    await using world = await World.start()
    let creates = 0
    const { holder, first } = await queueIn(world, {
      onReply: ({ operation }) => (operation === 'multi' && creates++ === 0 ? 'cut' : 'pass'),
    })
    await world.pass(SESSION_MS)
    expect([holder.zk.hasShortLease, first.lease?.isHeld(), world.closed]).toEqual([true, true, []])
  })

  test('after a lost create, the deadline is short, and the client starts a new session', async () => {
    await using world = await World.start()
    let creates = 0
    const client = await world.connect(
      {},
      { onRequest: ({ operation }) => (operation === 'multi' && creates++ === 0 ? 'cut' : 'pass') },
    )
    const { zk } = client
    const { sessionId } = zk
    const first = world.contend(client)
    await world.pass(4_000)
    expect([zk.hasShortLease, first.lease?.isHeld()]).toEqual([true, true])
    await world.pass(6_000)
    expect(first.lease!.signal.reason).toMatchObject({ reason: 'unproven' })
    expect([zk.state, zk.sessionId === sessionId, world.closed]).toEqual(['connected', false, []])
  })

  test.each([
    ['an outage', (world: World) => void (world.hasQuorum = false)],
    ['a slow write', (world: World) => world.hubs[0]!.expiry.onProbed(OVERLOAD_MS + 1)],
    ['a stall', (world: World) => world.hubs[0]!.process.freeze()],
  ])('after %s, a hub closes nothing for 10 s', async (_, strike) => {
    await using world = await World.start({ newHubs: 1 })
    const { holder, second } = await queueIn(world)
    holder.process.freeze()
    strike(world)
    await world.pass(OVERLOAD_MS + 1)
    world.hasQuorum = true
    world.hubs[0]!.process.thaw()
    await world.pass(HOLD_OFF_MS - OVERLOAD_MS - 100)
    expect(world.closed).toEqual([])
    await world.pass(OVERLOAD_MS + 300)
    expect(second.lease?.isHeld()).toBe(true)
  })

  test('an election ends no healthy lease, and does not delay the close', async () => {
    await using world = await World.start()
    const { holder, second } = await queueIn(world)
    const healthy = await new Lock((await world.connect()).zk, '/other').acquire()
    for (const follower of world.followers) follower.hold('in')
    await world.pass(500)
    holder.process.freeze()
    await world.pass(2_000)
    for (const follower of world.followers) follower.heal()
    await world.pass(4_700)
    expect([healthy.isHeld(), second.lease?.isHeld()]).toEqual([true, true])
  })

  test('an application cannot end the session of another through the folder', async () => {
    await using world = await World.start()
    const { holder, waiter, first } = await queueIn(world)
    const { zk } = waiter
    const heartbeat = await heartbeatOf(holder)
    const attempts = [
      zk.delete(heartbeat),
      zk.setAcl(heartbeat, zk.acl),
      zk.setAcl(SHORT_LEASES_PATH, zk.acl),
      zk.delete(SHORT_LEASE_SETTINGS_PATH),
      zk.setData(SHORT_LEASE_SETTINGS_PATH, '{}'),
    ]
    for (const attempt of attempts) await expect(attempt).rejects.toMatchObject({ code: 'NO_AUTH' })
    await zk.create(`${heartbeat}-twin`, null, { mode: 'ephemeral' })
    await zk.create(`${heartbeat}-lasting`)
    await zk.setData(heartbeat, 'x')
    await world.pass(SESSION_MS)
    expect([first.lease!.isHeld(), world.closed]).toEqual([true, []])
  })

  test("hubs leave an application's folder of that name alone", async () => {
    await using world = await World.start({ newHubs: 0 })
    const { zk } = await world.connect()
    await zk.create(SHORT_LEASES_PATH)
    await expect(offerShortLeases(zk, 100)).rejects.toThrow('belongs to an application')
    await new Lock(zk, '/right').acquire()
    await world.pass(1_000)
    expect([zk.hasShortLease, (await zk.getAcl(SHORT_LEASES_PATH)).acl]).toEqual([false, zk.acl])
  })

  test('a plain ensemble, a standalone server, an idle session and a client without the option have none', async () => {
    await using plain = await World.start({ newHubs: 0 })
    await using world = await World.start()
    const contenders = [
      await plain.connect(),
      await world.connect({}, undefined, world.simulated.connectString),
      await world.connect({ shortLease: false }),
    ]
    const idle = await world.connect()
    await Promise.all(contenders.map(({ zk }, at) => new Lock(zk, `/own-${at}`).acquire()))
    await Promise.all([plain.pass(1_000), world.pass(1_000)])
    expect([...contenders, idle].map(({ zk }) => zk.hasShortLease)).toEqual([false, false, false, false])
  })

  test('the option excludes detach and session, and must be a boolean', async () => {
    await using world = await World.start({ newHubs: 0 })
    const { zk } = await world.connect()
    await expect(zk.detach()).rejects.toThrow('shortLease excludes detach')
    await expect(world.connect({ session: zk.session })).rejects.toThrow(
      'shortLease excludes the option session',
    )
    await expect(world.connect({ shortLease: 1 as never })).rejects.toThrow(
      'shortLease must be true or false',
    )
  })
})
