// @module-tag ci

import { expect, test } from 'vitest'
import { withHub, type HubWorld } from '../../support/pauses/hub/hub-world.ts'

/** Starts a producer, and a worker that doubles numbers. */
async function doubling(world: HubWorld) {
  const [producer, worker] = [await world.connect('producer'), await world.connect('worker')]
  await worker.queue().work({ double: (input: number) => 2 * input })
  const double = async (input: number) => (await producer.queue().add('double', input)).result()
  expect(await double(1)).toBe(2)
  return { worker, double }
}

test.each([
  [1, 'stop'],
  [1, 'crash'],
  [3, 'stop'],
  [3, 'crash'],
] as const)('simulated hubs - %i of them serve again after a %s', (hubs, end) =>
  withHub(
    async world => {
      const { double } = await doubling(world)
      await world.hub[end]()
      await world.sleep(2_000)
      await world.hub.start()
      expect(await double(2)).toBe(4)
    },
    { hubs },
  ),
)

test.each(['freeze', 'cutOff'] as const)(
  'simulated hubs - another hub leads after a %s of the leader',
  fault =>
    withHub(
      async world => {
        const { double } = await doubling(world)
        world.hub[fault]()
        expect(await double(2)).toBe(4)
        expect(world.hubs[1]!.hasOffice).toBe(true)
      },
      { hubs: 3 },
    ),
)

test.each(['breakLink', 'breakTunnel'] as const)('simulated hubs - a worker links again after %s', fault =>
  withHub(async world => {
    const { worker, double } = await doubling(world)
    const links = () => world.logged('linked to the leader').filter(({ process }) => process === 'worker')
    worker[fault]()
    expect(await double(2)).toBe(4)
    expect(links()).toHaveLength(2)
  }),
)

test('simulated hubs - an add waits while the writes are held', () =>
  withHub(async world => {
    const { double } = await doubling(world)
    world.hub.holdWrites()
    const doubled = double(2)
    expect(await Promise.race([doubled, world.sleep(3_000)])).toBeUndefined()
    world.hub.releaseWrites()
    expect(await doubled).toBe(4)
  }))

test('simulated hubs - nobody can prove the death of a worker', () =>
  withHub(async world => {
    const [first, second] = [await world.connect('first'), await world.connect('second')]
    await first.queue().work(() => new Promise(() => {}))
    const task = await second.queue().add('hang', 1, { orderKey: 'key' })
    await world.sleep(100)
    await second.queue().work(() => 'moved')
    first.kill()
    expect(await Promise.race([task.result(), world.sleep(10_000)])).toBeUndefined()
    expect(await task.result()).toBe('moved')
  }))

test.each([1, 2])(
  'simulated hubs - hub %i sends its applications away while it cannot reach the leader',
  cut =>
    withHub(
      async world => {
        // The applications begin on that hub, because no other hub is within their reach.
        const [producer, worker] = [await world.connect('producer'), await world.connect('worker')]
        const others = world.hubs.filter((_, i) => i !== cut)
        for (const { host } of [producer, worker]) for (const { name } of others) host.partedFrom.add(name)
        await worker.queue().work({ double: (input: number) => 2 * input })
        const double = async (input: number) => (await producer.queue().add('double', input)).result()
        expect(await double(1)).toBe(2)
        for (const { host } of [producer, worker]) host.reconnect()

        world.hubs[cut]!.host.partedFrom.add(world.hub.name)
        await world.sleep(5_000)
        expect(await Promise.race([double(2), world.sleep(25_000)])).toBe(4)
        expect(world.hubs.map(hub => hub.isReady)).toEqual([0, 1, 2].map(hub => hub !== cut))
        world.hubs[cut]!.reconnect()
        await world.sleep(3_000)
        expect(world.hubs.map(hub => hub.isReady)).toEqual([true, true, true])
      },
      { hubs: 3 },
    ),
)

test.each(['crash', 'freeze', 'cutOff'] as const)(
  'simulated hubs - a %s of the leader leaves the others ready',
  fault =>
    withHub(
      async world => {
        await world.sleep(2_000)
        world.hub[fault]()
        await world.sleep(40_000)
        const away = world.logged('this hub is not ready, and sends its applications away')
        expect(away.filter(({ process }) => process !== world.hub.name)).toEqual([])
      },
      { hubs: 3 },
    ),
)
