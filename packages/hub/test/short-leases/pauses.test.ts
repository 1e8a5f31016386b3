// @module-tag ci

import { seededRandom, type RequestHooks, type SimulatedProcess } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { SESSION_MS, suspended, World } from './world.ts'

/** Each fault but the last lasts until `recover`. */
const FAULTS = {
  freeze: (process: SimulatedProcess) => process.freeze(),
  suspend: (process: SimulatedProcess) => (suspended.add(process.platform.clock), process.suspend()),
  'cut off': (process: SimulatedProcess) => process.hold(),
  'late replies': (process: SimulatedProcess) => process.hold('in'),
  'late requests': (process: SimulatedProcess) => process.hold('out'),
  'slow link': (process: SimulatedProcess) => process.delay(1_500),
  'broken connection': (process: SimulatedProcess) => process.cut(),
}

function recover(process: SimulatedProcess): void {
  suspended.delete(process.platform.clock)
  process.heal()
  process.thaw()
}

/** Hooks that strike at one message, counted over requests and replies. */
function atMessage(at: number, strike: () => void): RequestHooks {
  let count = 0
  const onMessage = (): 'pass' => (count++ === at && queueMicrotask(strike), 'pass')
  return { onRequest: onMessage, onReply: onMessage }
}

describe('short leases with a 0.9.0 hub among the three', () => {
  test.each(Object.entries(FAULTS))(
    'the holder, %s at each message - never two holders, and the lock moves on',
    async (_name, strike) => {
      await using world = await World.start({ newHubs: 2 })
      // The messages reach from the first request to the second renewal.
      for (let at = 0; at < 30; at++) {
        const hooks = atMessage(at, () => strike(holder.process))
        const [holder, waiter] = [await world.connect({}, hooks), await world.connect()]
        world.contend(holder)
        await world.pass(10)
        const second = world.contend(waiter)
        await world.pass([5_600, 6_400, 8_000][at % 3]!)
        recover(holder.process)
        await world.pass(1_500)
        await Promise.all([holder.zk.close(), world.pass(3_000)])
        expect(second.lease?.isHeld(), `message ${at}`).toBe(true)
        await waiter.zk.close()
      }
    },
    120_000,
  )
})

describe.each([
  ['three new hubs', 3],
  ['a 0.9.0 hub among the three', 2],
])('short leases with %s', (_, newHubs) => {
  test('random faults of clients, hubs and servers - never two holders, and all recover', async () => {
    let closes = 0
    for (const seed of seeds(2, [1])) {
      const random = seededRandom(seed)
      const pick = <T>(items: readonly T[]): T => items[Math.floor(random.float() * items.length)]!
      let lossRate = 0
      const lose = (): 'cut' | 'pass' => (random.float() < lossRate ? 'cut' : 'pass')
      const hooks = { onRequest: lose, onReply: lose }
      await using world = await World.start({ seed, newHubs, permits: 3, hubHooks: hooks })
      const clients = await Promise.all([0, 1, 2, 3].map(() => world.connect({}, hooks)))
      const contenders = clients.map(client => world.contend(client))
      const contendAgain = (): void => {
        for (const [at, { lease }] of contenders.entries())
          if (lease?.isHeld() === false) contenders[at] = world.contend(clients[at]!)
      }
      lossRate = 0.005
      for (let round = 0; round < 25; round++) {
        const holder = clients[contenders.findIndex(({ lease }) => lease?.isHeld())] ?? pick(clients)
        const victims = [holder, pick([...clients, ...world.hubs])].map(({ process }) => process)
        const follower = pick(world.followers)
        for (const victim of victims) pick(Object.values(FAULTS))(victim)
        if (random.float() < 0.3) follower.hold(pick(['in', 'out'] as const))
        await world.pass(9_000 * random.float())
        victims.forEach(recover)
        follower.heal()
        await world.pass(2_000 * random.float())
        contendAgain()
      }
      lossRate = 0
      for (let round = 0; round < 4; round++) await world.pass(SESSION_MS / 2).then(contendAgain)
      await world.pass(1_000)
      expect(
        contenders.filter(({ lease }) => lease?.isHeld()),
        `seed ${seed}`,
      ).toHaveLength(1)
      closes += world.closed.length
    }
    expect(closes).toBeGreaterThan(0)
  }, 3_600_000)
})
