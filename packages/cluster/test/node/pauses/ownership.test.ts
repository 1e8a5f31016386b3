// @module-tag ci

import { sleep } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { story } from '../../support/pauses/hub/lease-scene.ts'

const KEY = { orderKey: 'k' }

test('a silent worker - gets tasks again once it speaks', () =>
  story(async ({ world, queue, w }) => {
    w.freeze()
    await world.sleep(4_000)
    const task = await queue.add('next', null, { attempts: 1 })
    await world.sleep(1_000)
    w.thaw()
    expect(await task.result()).toBe('w 1')
  }))

test.for([
  ['in', 1],
  ['in', 3],
  ['out', 1],
] as const)('a worker whose traffic "%s" is cut, with %i hubs - gets no tasks meanwhile', ([way, hubs]) =>
  story(
    async ({ world, queue, w, told, addWorker }) => {
      const rival = await addWorker('rival')
      await world.sleep(1_000)
      w.host.blocked = way
      await world.sleep(4_200)
      await queue.addMany(Array(30).fill({ task: 'next', input: null, attempts: 1 }))
      await world.sleep(500)
      expect(told).toEqual(Array(30).fill('next begins on rival'))
      w.reconnect()
      await rival.worker.close()
      expect(await (await queue.add('next', null)).result()).toBe('w 1')
    },
    { hubs },
  ),
)

describe('a task with a deadline', () => {
  const UNKNOWN = { outcome: 'unknown', error: { name: 'WorkerLostError' } }

  test('moves from a dead worker to the next slot that a busy worker frees', () =>
    story(async ({ world, w, cluster }) => {
      const queue = cluster.queue('slow')
      const rival = await world.connect('rival')
      await w.queue('slow').work(() => world.sleep(60_000))
      const task = await queue.add('run', null, { expiresInMs: 8_000 })
      await rival.queue('slow').work(() => world.sleep(730).then(() => 'rival'))
      await queue.addMany(Array(30).fill({ task: 'run', input: null }))
      await world.sleep(1_000)
      w.kill()
      expect(await task.result()).toBe('rival')
    }))

  test('does not start after a suspension that follows its arrival', () =>
    story(async ({ world, w, cluster }) => {
      let starts = 0
      // The first task suspends the machine. The code behind it sees only the wall clock advance.
      const suspend = () => {
        starts++
        const resumesAtMs = world.clock.wallMs() + 5_000
        w.host.platform.clock.wallMs = () => Math.max(resumesAtMs, world.clock.wallMs())
        void w.host.suspend(() => world.sleep(5_000))
      }
      const queue = cluster.queue('codes')
      const add = () => queue.add('send', null, { expiresInMs: 3_000 })
      const [, second] = [await add(), await add()]
      await w.queue('codes').work(suspend, { concurrency: 2 })
      await expect(second.result()).rejects.toMatchObject({ error: { code: 'TASK_EXPIRED' } })
      expect(starts).toBe(1)
    }))

  test('has an unknown outcome if its start was never reported', () =>
    story(async ({ world, queue, w, told, addWorker }) => {
      await world.sleep(1_000)
      w.host.blocked = 'out'
      const task = await queue.add('next', null, { expiresInMs: 2_000 })
      await addWorker('rival')
      await expect(task.result()).rejects.toMatchObject(UNKNOWN)
      expect(told).toEqual(['next begins on w'])
      expect((await task.info()).history).toMatchObject([{ state: 'lost' }])
    }))

  test.for([
    ['its session ends', { expiresInMs: 2_000 }],
    ['its retry finds no worker', { expiresInMs: 30_000, ...KEY }],
  ] as const)('has an unknown outcome if its worker is lost, and %s', ([, options]) =>
    story(async ({ world, queue, w }) => {
      const task = await queue.add('hang', null, options)
      await world.sleep(1_000)
      w.kill()
      await expect(task.result()).rejects.toMatchObject(UNKNOWN)
    }),
  )

  test('moves at once from a dead worker if it can restart in time', () =>
    story(async ({ w, hang }) => {
      const task = await hang({ expiresInMs: 5_000 })
      w.kill()
      expect(await task.result()).toBe('rival 2')
    }))

  test('stays with an absent worker while no other slot is idle', () =>
    story(async ({ world, w, cluster }) => {
      const queue = cluster.queue('slow')
      const rival = await world.connect('rival')
      await w.queue('slow').work(() => world.sleep(6_000).then(() => 'w'))
      const task = await queue.add('run', null, { expiresInMs: 5_000 })
      await rival.queue('slow').work(() => world.sleep(20_000))
      await queue.add('run', null)
      await world.sleep(1_000)
      w.breakTunnel()
      w.cutOff()
      await world.sleep(7_000)
      w.reconnect()
      expect(await task.result()).toBe('w')
    }))

  test('has an unknown outcome if it has started, and its worker stays away', () =>
    story(async ({ w, hang, secondsFor }) => {
      const task = await hang({ expiresInMs: 500 })
      w.cutOff()
      expect(await secondsFor(task.result())).toBeLessThanOrEqual(16)
      await expect(task.result()).rejects.toMatchObject({
        outcome: 'unknown',
        error: { name: 'WorkerLostError' },
      })
    }))

  test('is not held back by a new leader that misses a worker', () =>
    story(async ({ world, queue, w, addWorker }) => {
      await addWorker('rival')
      w.kill()
      const task = await queue.add('next', null, { delayMs: 500, expiresInMs: 8_000 })
      world.hub.crash()
      await world.sleep(1_000)
      await world.hub.start()
      expect(await task.result()).toBe('rival 1')
    }))

  test.for([-7_200_000, 5_000])("starts after the worker's clock has jumped by %i ms", jumpMs =>
    story(async ({ world, queue, w }) => {
      w.host.platform.clock.wallMs = () => world.clock.wallMs() + jumpMs
      expect(await (await queue.add('next', null, { expiresInMs: 2_000, attempts: 1 })).result()).toBe('w 1')
    }),
  )
})

describe('a hub and a worker that stop together', () => {
  test.for([
    ['finishes', 0, 30_000, {}, KEY],
    ['finishes', 1_500, 30_000, { concurrency: 1 }, {}],
    ['is aborted', 500, 1_000, {}, KEY],
  ] as const)(
    'block nothing if the task %s, and the worker closes %i ms later',
    ([end, afterMs, timeoutMs, settings, options]) =>
      story(async ({ world, cluster, w, secondsFor }) => {
        const queue = cluster.queue('slow')
        await queue.configure(settings)
        await w.queue('slow').work((_, { signal }) => sleep(world.clock, 4_000, signal).then(() => 'w'))
        const [first, second] = [await queue.add('run', null, options), await queue.add('run', null, options)]
        await world.sleep(500)
        await Promise.all([world.hub.stop(), world.sleep(afterMs).then(() => w.cluster.close({ timeoutMs }))])
        w.kill()
        await world.hub.start()
        await (await world.connect('next')).queue('slow').work((_, { attempt }) => `next ${attempt}`)
        expect(await secondsFor(second.result())).toBeLessThanOrEqual(2)
        expect(await first.result()).toBe(end === 'finishes' ? 'w' : 'next 1')
      }),
  )

  test('keep a limit whose task is cancelled after the record', () =>
    story(async ({ world, queue, w, told, hang }) => {
      await queue.configure({ concurrency: 1 })
      const task = await hang({})
      const next = await queue.add('next', null)
      const stopped = world.hub.stop()
      await world.sleep(500)
      w.cutOff()
      const cancelled = task.cancel().catch(() => task.cancel())
      await stopped
      await world.hub.start()
      await world.sleep(30_000)
      w.reconnect()
      await Promise.all([cancelled, next.result()])
      expect(told).toEqual(['hang aborts on w', expect.stringMatching(/^next begins/)])
    }))
})
