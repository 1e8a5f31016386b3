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

describe('a task with a deadline', () => {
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
