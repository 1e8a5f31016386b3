import { ZooKeeper } from '@conclave/client'
import { Barrier, DoubleBarrier } from '@conclave/recipes'
import { seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

let simulated: SimulatedServer
let processes: SimulatedProcess[]
let clients: ZooKeeper[]

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  processes = [simulated.process(), simulated.process(), simulated.process()]
  const { connectString } = simulated
  clients = await Promise.all(
    processes.map(({ platform }) => ZooKeeper.connect(connectString, { platform, sessionTimeoutMs: 4_000 })),
  )
})

afterEach(async () => {
  for (const process of processes) process.heal()
  const closing = Promise.all(clients.map(each => each.close()))
  await simulated.clock.advance(10_000)
  await closing
  await simulated.close()
  expect(simulated.clock.timers).toBe(0)
})

/** Whether a promise has settled so far. */
function follow(promise: Promise<unknown>): { isSettled: boolean } {
  const state = { isSettled: false }
  const settle = (): void => void (state.isSettled = true)
  promise.then(settle, settle)
  return state
}

describe('barrier', () => {
  test('set - all wait until it is removed, also after a lost session', async () => {
    const barriers = clients.map(zk => new Barrier(zk, '/a/barrier'))
    expect(await barriers[0]!.isSet()).toBe(false)
    await barriers[0]!.wait()
    await barriers[0]!.set()
    await barriers[1]!.set()
    const waiting = [barriers[1]!.wait(), barriers[2]!.wait()]
    const states = waiting.map(follow)
    processes[2]!.cut()
    processes[2]!.hold()
    await simulated.clock.advance(10_000)
    expect(states.map(({ isSettled }) => isSettled)).toEqual([false, false])
    await barriers[0]!.remove()
    await barriers[0]!.remove()
    await simulated.clock.advance(1_000)
    expect(states.map(({ isSettled }) => isSettled)).toEqual([true, false])
    processes[2]!.heal()
    await simulated.clock.advance(5_000)
    await Promise.all(waiting)
  })

  test('ended wait - it leaves no watcher', async () => {
    const [zk] = clients
    const barrier = new Barrier(zk!, '/barrier')
    // With a persistent watch at a path, the client itself knows its one-shot watches there.
    await using _ = await zk!.watch('/barrier')
    await barrier.wait()
    await expect(zk!.checkWatches('/barrier', 'any')).rejects.toMatchObject({ code: 'NO_WATCHER' })
    await barrier.set()
    const ended = expect(barrier.wait({ timeoutMs: 100 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await simulated.clock.advance(100)
    await ended
    await expect(zk!.checkWatches('/barrier', 'any')).rejects.toMatchObject({ code: 'NO_WATCHER' })
  })

  test('ended wait - at its deadline, by its signal, and with the client', async () => {
    const [zk] = clients
    const barrier = new Barrier(zk!, '/barrier')
    await barrier.set()
    const controller = new AbortController()
    const ends = Promise.allSettled([
      barrier.wait({ timeoutMs: 100 }),
      barrier.wait({ signal: controller.signal }),
      barrier.wait(),
    ])
    await simulated.clock.advance(200)
    controller.abort()
    await zk!.close()
    expect(await ends).toMatchObject([
      { reason: { code: 'TIMEOUT' } },
      { reason: { code: 'ABORTED' } },
      { reason: { code: 'CLIENT_CLOSED' } },
    ])
  })
})

describe('double barrier', () => {
  test.each(Array.from({ length: 6 }, (_, seed) => seed))(
    'rounds - all start together and end together, however late their messages are (seed %d)',
    { tags: ['ci'] },
    async seed => {
      const random = seededRandom(seed)
      const { clock } = simulated
      /** How often each member has started and ended its work. */
      const started = clients.map(() => 0)
      const ended = clients.map(() => 0)
      const rounds = clients.map(async (zk, i) => {
        const barrier = new DoubleBarrier(zk, '/barrier', clients.length)
        for (let round = 1; round <= 5; round++) {
          started[i] = round
          await barrier.enter()
          expect(Math.min(...started)).toBe(round)
          processes[i]!.delay(random.float() * 200)
          ended[i] = round
          await barrier.leave()
          expect(Math.min(...ended)).toBe(round)
        }
      })
      const done = Promise.all(rounds)
      const state = follow(done)
      for (let i = 0; i < 200 && !state.isSettled; i++) await clock.advance(500)
      expect(state.isSettled).toBe(true)
      await done
      for (const process of processes) process.heal()
      expect((await clients[0]!.getChildren('/barrier')).children).toEqual([])
    },
  )

  test('lost session - a waiting member enters again; one that works counts as gone', async () => {
    const { clock } = simulated
    const barriers = clients.slice(0, 2).map(zk => new DoubleBarrier(zk, '/barrier', 2))
    const loseSession = async (): Promise<void> => {
      processes[0]!.cut()
      processes[0]!.hold()
      await clock.advance(10_000)
    }
    const first = barriers[0]!.enter()
    await clock.advance(10)
    await loseSession()
    const second = barriers[1]!.enter()
    const state = follow(second)
    await clock.advance(1_000)
    expect(state.isSettled).toBe(false)
    processes[0]!.heal()
    await clock.advance(10_000)
    await Promise.all([first, second])
    await loseSession()
    await barriers[1]!.leave()
    processes[0]!.heal()
    await clock.advance(10_000)
    await barriers[0]!.leave()
  })

  test('znode of an ended session - it counts for the use in which it was created, and never for the next one', async () => {
    const { clock, connectString } = simulated
    const expiring = simulated.process({ onResume: () => 'expire' })
    const options = { platform: expiring.platform, sessionTimeoutMs: 4_000 }
    const zk = await ZooKeeper.connect(connectString, options)
    processes.push(expiring)
    clients.push(zk)
    const [first, second] = [zk, clients[0]!].map(each => new DoubleBarrier(each, '/barrier', 2))
    const entering = [first!.enter(), second!.enter()]
    await clock.advance(10)
    await Promise.all(entering)
    const { sessionId } = zk.session
    expiring.cut()
    await clock.advance(1_000)
    expect(zk.session.sessionId).not.toBe(sessionId)
    await first!.leave()
    const again = first!.enter()
    const leaving = second!.leave()
    const states = [again, leaving].map(follow)
    await clock.advance(1_000)
    expect(states.map(({ isSettled }) => isSettled)).toEqual([false, false])
    await clock.advance(5_000)
    expect(states.map(({ isSettled }) => isSettled)).toEqual([false, true])
    await Promise.all([leaving, again, second!.enter()])
  })

  test('all members dead - the next use starts anew', async () => {
    const { clock } = simulated
    await new DoubleBarrier(clients[0]!, '/barrier', 1).enter()
    await clients[0]!.close()
    expect((await clients[1]!.getChildren('/barrier')).children).toEqual(['ready'])
    const entering = new DoubleBarrier(clients[1]!, '/barrier', 2).enter({ timeoutMs: 1_000 })
    const ended = expect(entering).rejects.toMatchObject({ code: 'TIMEOUT' })
    await clock.advance(2_000)
    await ended
    expect((await clients[1]!.getChildren('/barrier')).children).toEqual([])
  })

  test('members killed inside - a new member does not start alone', async () => {
    const { clock } = simulated
    const entering = clients.slice(0, 2).map(zk => new DoubleBarrier(zk, '/barrier', 2).enter())
    await clock.advance(10)
    await Promise.all(entering)
    for (const process of processes.slice(0, 2)) process.hold()
    const restarted = new DoubleBarrier(clients[2]!, '/barrier', 2).enter()
    const state = follow(restarted)
    await clock.advance(10_000)
    expect(state.isSettled).toBe(false)
    processes[0]!.heal()
    await clock.advance(5_000)
    await Promise.all([restarted, new DoubleBarrier(clients[0]!, '/barrier', 2).enter()])
  })

  test('member of kazoo - it removes `ready` at once, and the others start nevertheless', async () => {
    const entering = new DoubleBarrier(clients[0]!, '/barrier', 2).enter()
    await simulated.clock.advance(10)
    const path = '/barrier/ready'
    await clients[1]!.multi([
      { op: 'create', path },
      { op: 'delete', path },
    ])
    await simulated.clock.advance(10)
    await entering
  })

  test('wrong use - a sentence says what is wrong', async () => {
    const barrier = new DoubleBarrier(clients[0]!, '/barrier', 1)
    await expect(barrier.leave()).rejects.toMatchObject({ code: 'USAGE' })
    await barrier.enter()
    await expect(barrier.enter()).rejects.toMatchObject({ code: 'USAGE' })
    expect(() => new DoubleBarrier(clients[0]!, '/barrier', 0)).toThrow('a whole number of members')
  })
})

test('double barrier - a member that leaves late spares the next use', async () => {
  const [late, next] = clients.map(zk => new DoubleBarrier(zk, '/stage', 1))
  await late!.enter()
  processes[0]!.delay(100, 'out')
  const leaving = late!.leave()
  // Its own znode is gone, and the end of its use is on the way.
  await simulated.clock.advance(250)
  await next!.enter()
  await simulated.clock.advance(100)
  await leaving
  expect(await clients[1]!.exists('/stage/ready')).not.toBeNull()
})
