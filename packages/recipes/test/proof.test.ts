import { ZooKeeper } from '@conclave/client'
import { LeaderElection, Lock, type Lease } from '@conclave/recipes'
import { SimulatedServer, type SimulatedFollower, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

/** The shortest timeout that the followers' ticks allow. */
const TIMEOUT_MS = 4_000

let simulated: SimulatedServer
let follower: SimulatedFollower
let clients: ZooKeeper[]

interface Client {
  readonly zk: ZooKeeper
  readonly process: SimulatedProcess
  /** The operations that the client has sent. */
  readonly sent: string[]
}

beforeEach(async () => {
  simulated = await SimulatedServer.start({ expiryStepMs: 1 })
  follower = simulated.follower({ tickMs: TIMEOUT_MS / 2 })
  clients = []
})

afterEach(async () => {
  await Promise.all(clients.map(zk => zk.detach()))
  await simulated.close()
})

async function connect({ connectString }: { connectString: string }): Promise<Client> {
  const sent: string[] = []
  const process = simulated.process({ onRequest: ({ operation }) => (sent.push(operation), 'pass') })
  const options = { platform: process.platform, sessionTimeoutMs: TIMEOUT_MS }
  const zk = await ZooKeeper.connect(connectString, options)
  clients.push(zk)
  return { zk, process, sent }
}

function pass(forMs: number, onStep?: () => void): Promise<void> {
  return simulated.clock.advance(forMs, onStep)
}

/** Begins to wait for the lock. */
function contend({ zk }: Client): { lease?: Lease } {
  const contender: { lease?: Lease } = {}
  new Lock(zk, '/right').acquire().then(
    lease => (contender.lease = lease),
    () => {},
  )
  return contender
}

function count(sent: readonly string[], operation: string): number {
  return sent.filter(each => each === operation).length
}

describe('on a follower', () => {
  const CUTS = {
    'both directions': [],
    'the way from the leader': ['in'],
    'the way to the leader': ['out'],
  } as const

  test.each(Object.entries(CUTS))(
    '%s cut at any time - never two holders',
    { tags: ['ci'] },
    async (_, directions) => {
      const other = await connect(simulated)
      for (let cutAfterMs = 0; cutAfterMs < TIMEOUT_MS / 2; cutAfterMs += 131) {
        const client = await connect(follower)
        const first = await new Lock(client.zk, '/right').acquire()
        await pass(cutAfterMs)
        const second = contend(other)
        follower.hold(...directions)
        await pass(1.5 * TIMEOUT_MS, () => expect(first.isHeld() && second.lease?.isHeld()).not.toBe(true))
        expect(first.signal.reason).toMatchObject({ reason: 'unproven' })
        await client.zk.detach()
        follower.heal()
        await pass(2 * TIMEOUT_MS)
        expect(second.lease!.isHeld()).toBe(true)
        await second.lease!.release()
      }
    },
  )

  test('healthy - many leases share about eight writes per timeout, and have most of it left', async () => {
    const { zk, sent } = await connect(follower)
    const leases = await Promise.all(['/a', '/b', '/c'].map(path => new Lock(zk, path).acquire()))
    follower.delay(3)
    let leastMs = Infinity
    await pass(10 * TIMEOUT_MS, () => {
      leastMs = Math.min(leastMs, zk.sessionDeadlineMs - simulated.clock.nowMs())
    })
    expect(leases.map(lease => lease.isHeld())).toEqual([true, true, true])
    expect(leastMs).toBeGreaterThan(0.59 * TIMEOUT_MS)
    expect(count(sent, 'multi')).toBeGreaterThan(70)
    expect(count(sent, 'multi')).toBeLessThan(90)
  })

  test('without leases or contenders - the session sends only pings', async () => {
    const { zk, sent } = await connect(follower)
    await (await new Lock(zk, '/right').acquire()).release()
    // The client verifies its watches once after the last write.
    await pass(10_000)
    sent.length = 0
    await pass(3 * TIMEOUT_MS)
    expect(new Set(sent)).toEqual(new Set(['ping']))
  })

  test('a free lock - a new or an idle session gets it without waiting for a timer', async () => {
    const client = await connect(follower)
    for (let idleMs = 0; idleMs < 2 * TIMEOUT_MS; idleMs += 331) {
      await pass(idleMs)
      const lease = await new Lock(client.zk, '/right').acquire()
      expect(lease.isHeld()).toBe(true)
      await lease.release()
    }
  })

  test('a hand-over - the next holder needs no further proof', async () => {
    const [first, second] = [await connect(follower), await connect(follower)]
    const leadership = await new LeaderElection(first.zk, '/leader').campaign()
    const next = new LeaderElection(second.zk, '/leader').campaign()
    await pass(2.3 * TIMEOUT_MS)
    second.sent.length = 0
    await leadership.release()
    expect((await next).isHeld()).toBe(true)
    expect([count(second.sent, 'sync'), count(second.sent, 'multi')]).toEqual([0, 1])
  })

  test('a late reply - it grants nothing to a session that has expired', async () => {
    const [holder, waiter] = [await connect(simulated), await connect(follower)]
    const first = await new Lock(holder.zk, '/right').acquire()
    const second = contend(waiter)
    await pass(TIMEOUT_MS)
    follower.delay(0.2 * TIMEOUT_MS, 'in')
    await first.release()
    await pass(0.25 * TIMEOUT_MS)
    const third = contend(holder)
    follower.hold('out')
    await pass(2 * TIMEOUT_MS, () => expect(second.lease?.isHeld() && third.lease?.isHeld()).not.toBe(true))
    expect(third.lease!.isHeld()).toBe(true)
  })

  test('cut off, but another server can be reached - the client moves, and keeps its lease', async () => {
    const followers = [follower, simulated.follower()]
    const { zk } = await connect({ connectString: followers.map(each => each.connectString).join() })
    const lease = await new Lock(zk, '/right').acquire()
    for (let round = 0; round < 8; round++) {
      await pass(TIMEOUT_MS + 97 * round)
      const cut = followers.find(each => each.connectString.startsWith(zk.endpoint!.host))!
      cut.hold()
      await pass(TIMEOUT_MS)
      expect(lease.isHeld()).toBe(true)
      cut.close()
      followers.splice(followers.indexOf(cut), 1, simulated.follower())
      zk.updateServers(followers.map(each => each.connectString).join())
    }
  })
})

test('on a standalone server - leases cost two reads per connection, and no write', async () => {
  const { zk, sent } = await connect(simulated)
  await zk.create('/right')
  await pass(2 * TIMEOUT_MS)
  sent.length = 0
  for (let i = 0; i < 2; i++) await (await new Lock(zk, '/right').acquire()).release()
  const cycle = ['create2', 'getChildren2', 'delete']
  // One read proves the session, and the other looks for an offset of the fencing tokens.
  expect(sent).toEqual(['exists', 'exists', ...cycle, ...cycle])
  const lease = await new Lock(zk, '/right').acquire()
  zk.reconnect()
  await pass(3 * TIMEOUT_MS)
  expect([lease.isHeld(), count(sent, 'sync'), count(sent, 'multi')]).toEqual([true, 0, 0])
})

describe.each(['a standalone server', 'a follower'])('a suspended machine with %s', server => {
  async function suspendHolder(forMs: number): Promise<{ client: Client; lease: Lease }> {
    const client = await connect(server === 'a follower' ? follower : simulated)
    const lease = await new Lock(client.zk, '/right').acquire()
    await pass(TIMEOUT_MS)
    client.process.suspend()
    await pass(forMs)
    return { client, lease }
  }

  test('beyond the deadline - isHeld is false at once', async () => {
    const { client, lease } = await suspendHolder(TIMEOUT_MS)
    client.process.hold()
    client.process.thaw()
    expect(lease.isHeld()).toBe(false)
  })

  test('beyond the deadline - the signal aborts without the network, long before its timer', async () => {
    const { client, lease } = await suspendHolder(TIMEOUT_MS)
    const { signal } = lease
    client.process.hold()
    client.process.thaw()
    await pass(600)
    expect(signal.reason).toMatchObject({ reason: 'unproven' })
  })

  test('briefly - the lease goes on', async () => {
    const { client, lease } = await suspendHolder(0.2 * TIMEOUT_MS)
    client.process.thaw()
    await pass(3 * TIMEOUT_MS)
    expect(lease.isHeld()).toBe(true)
  })

  test('afterwards - the next session gets leases', async () => {
    const { client } = await suspendHolder(10 * TIMEOUT_MS)
    client.process.thaw()
    const contender = contend(client)
    await pass(3 * TIMEOUT_MS)
    expect(contender.lease?.isHeld()).toBe(true)
  })
})
