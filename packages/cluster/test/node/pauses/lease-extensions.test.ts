// @module-tag ci

import { describe, expect, test } from 'vitest'
import { story } from '../../support/pauses/hub/lease-scene.ts'

const KEY = { orderKey: 'k' }

/** Restarts the leading hub after a crash. Until `deferMs` changes, no hub seats a worker that extends its lease. */
async function crashIntoCrowd(world) {
  for (const hub of world.hubs) hub.deferMs = 600_000
  world.hub.crash()
  // The applications of the other hubs lose their tunnels too.
  for (const application of world.applications) application.breakTunnel()
  for (const application of world.applications) application.cutOff()
  await world.sleep(2_000)
  for (const application of world.applications) application.reconnect()
  await world.hub.start()
}

/** `w` holds a key by extensions alone, for longer than a lease. `other` is linked and idle. */
const extending = (tell, options?) =>
  story(async scene => {
    const task = await scene.hang(KEY)
    // Any worker without a link might have the key, so the rival would hold it back too.
    scene.world.applications.at(-1)!.kill()
    await crashIntoCrowd(scene.world)
    await scene.world.sleep(30_000)
    await scene.addWorker('other')
    expect([scene.told, scene.w.connection.seat.isTaken]).toEqual([[], false])
    await tell({ ...scene, task })
  }, options)

describe('lease extensions', () => {
  test.for([1, 3] as const)('keep a task running until the worker is linked again, on %i hubs', hubs =>
    extending(
      async ({ world, w, told, task }) => {
        for (const hub of world.hubs) hub.deferMs = 0
        await world.sleep(60_000)
        expect([told, w.connection.seat.isTaken]).toEqual([[], true])
        await task.cancel()
        await world.sleep(1_000)
        expect(told).toEqual(['hang aborts on w'])
      },
      { hubs },
    ),
  )

  test.for([1, 3] as const)('end on the worker before the task moves, on %i hubs', hubs =>
    extending(
      async ({ world, w, told }) => {
        w.cutOff()
        await world.sleep(17_000)
        expect(told).toEqual(['hang aborts on w', 'hang begins on other'])
      },
      { hubs },
    ),
  )

  test.for(['timers', 'bytes'] as const)('do not revive the lease of a frozen worker: %s first', first =>
    extending(async ({ world, w, told }) => {
      w.freeze()
      await world.sleep(17_000)
      w.thaw(first)
      await world.sleep(1_000)
      expect(told).toEqual(['hang begins on other', 'hang aborts on w'])
    }),
  )

  test('do not delay the goodbye of a worker that closes', () =>
    extending(async ({ world, w, told, cluster }) => {
      await w.cluster.close({ timeoutMs: 0 })
      await world.sleep(1_000)
      expect(told).toEqual(['hang aborts on w', 'hang begins on other'])
      // The killed rival keeps its seat.
      expect((await cluster.status()).workers).toHaveLength(2)
    }))

  test('show in the status, so that nobody declares the worker dead', () =>
    extending(async ({ cluster }) => {
      const { workers } = await cluster.status()
      expect(workers.flatMap(({ unreachable }) => unreachable ?? []).sort()).toEqual([
        expect.stringContaining('it has not connected to this leader'),
        expect.stringContaining('it has started to reconnect, and has renewed its lease'),
      ])
    }))

  test('outlast a second crash', () =>
    extending(async ({ world, told }) => {
      await crashIntoCrowd(world)
      await world.sleep(30_000)
      expect(told).toEqual([])
    }))

  test('keep the key of a cancelled task until the worker has aborted it', () =>
    extending(async ({ world, queue, told, task }) => {
      const next = await queue.add('next', null, KEY)
      const cancelled = task.cancel()
      await world.sleep(20_000)
      expect(told).toEqual([])
      world.hub.deferMs = 0
      await Promise.all([cancelled, next.result()])
      expect(told).toEqual(['hang aborts on w', expect.stringMatching(/^next begins/)])
    }))

  test('end with the seat if the worker never links', () =>
    extending(async ({ world, told }) => {
      await world.sleep(180_000)
      expect(told).toEqual(['hang aborts on w', expect.stringMatching(/^hang begins/)])
    }))

  describe('under the same leader', () => {
    const reconnected = tell =>
      story(async scene => {
        const { world, w, hang } = scene
        await hang({})
        await world.sleep(2_000)
        world.hub.deferMs = 9_000
        w.breakTunnel()
        w.cutOff()
        await world.sleep(300)
        w.reconnect()
        await world.sleep(3_000)
        expect([scene.told, w.connection.seat.isTaken]).toEqual([[], false])
        await tell(scene)
      })

    test('keep a plain task while the seat waits', () =>
      reconnected(async ({ world, w, told }) => {
        await world.sleep(20_000)
        expect([told, w.connection.seat.isTaken]).toEqual([[], true])
      }))

    test('give a plain task up when they stop', () =>
      reconnected(async ({ world, w, told }) => {
        w.cutOff()
        await world.sleep(5_000)
        expect(told).toEqual(['hang begins on rival'])
      }))
  })

  test('a seat that is as short as the lease does not wait', () =>
    story(
      async ({ world, w, told, hang }) => {
        await hang(KEY)
        await crashIntoCrowd(world)
        await world.sleep(30_000)
        expect([told, w.connection.seat.isTaken]).toEqual([[], true])
      },
      { service: { leaseMs: 15_000, seatTimeoutMs: 15_000 } },
    ))

  test('a worker that closes before it has registered again leaves the registry', () =>
    story(async ({ world, w, cluster }) => {
      world.hub.deferMs = 600_000
      await world.hub.stop()
      await world.hub.start()
      await world.sleep(5_000)
      expect(w.connection.seat.isTaken).toBe(true)
      const [{ nodeId }] = (await cluster.status()).workers
      await w.host.run(() => w.connection.requests.ask('worker.unregister', [nodeId]))
      expect((await cluster.status()).workers).toEqual([])
    }))
})
