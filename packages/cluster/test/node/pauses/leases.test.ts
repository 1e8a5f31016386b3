// @module-tag ci

import { once } from 'node:events'
import { deferred } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { MAX_LAPSES } from '../../../src/base/tasks/retry-rules.ts'
import { story } from '../../support/pauses/hub/lease-scene.ts'

const KEY = { orderKey: 'k' }
const NO_GRACE = 'a worker has not confirmed its grace, so its tasks may abort'

describe('leases - an absent worker', () => {
  test.for(['kill', 'freeze', 'cutOff'] as const)('loses its key with the lease, and no attempt: %s', fault =>
    story(async ({ w, hang, secondsFor }) => {
      const task = await hang(KEY)
      w[fault]()
      expect(await secondsFor(task.result())).toBeOneOf([14, 15])
      expect(await task.result()).toBe('rival 1')
    }),
  )

  test.for([
    [12_000, []],
    [14_000, ['hang aborts on w']],
  ] as const)('aborts shortly before the end of the lease: a cut of %i ms', ([cutMs, expected]) =>
    story(async ({ world, w, told, hang }) => {
      await hang(KEY)
      w.cutOff()
      await world.sleep(cutMs)
      expect(told).toEqual(expected)
    }),
  )

  test.for([1, 3] as const)('keeps everything through a cut of 10 s, on %i hubs', hubs =>
    story(
      async ({ world, w, told, hang }) => {
        await hang(KEY)
        w.cutOff()
        await world.sleep(10_000)
        w.reconnect()
        await world.sleep(60_000)
        expect(told).toEqual([])
      },
      { hubs },
    ),
  )

  test('keeps a task that runs at most once for as long as its seat', () =>
    story(async ({ world, w, told, hang, secondsFor }) => {
      const task = await hang({ ...KEY, attempts: 1 })
      w.cutOff()
      await world.sleep(150_000)
      expect(told).toEqual([])
      expect(await secondsFor(task.result())).toBeLessThan(55)
      expect(told).toEqual(['hang aborts on w'])
      await expect(task.result()).rejects.toMatchObject({ error: { name: 'WorkerLostError' } })
    }))

  test('keeps all tasks of a queue for its own lease', () =>
    story(async ({ world, queue, w, told, hang, secondsFor }) => {
      await queue.configure({ leaseMs: 60_000 })
      const task = await hang({})
      w.cutOff()
      await world.sleep(50_000)
      expect(told).toEqual([])
      expect(await secondsFor(task.result())).toBeOneOf([9, 10])
      expect(told).toEqual(['hang aborts on w', 'hang begins on rival'])
    }))

  test.for(['the same', 'a new'])('keeps a lease that is lowered meanwhile, under %s leader', leader =>
    story(async ({ world, queue, w, told, hang }) => {
      await queue.configure({ leaseMs: 60_000 })
      const task = await hang(KEY)
      w.cutOff()
      await queue.configure({ leaseMs: null })
      await world.sleep(1_000)
      if (leader === 'a new') await (world.hub.crash(), world.hub.start())
      await task.result()
      expect(told).toEqual(['hang aborts on w', 'hang begins on rival'])
    }),
  )

  test('keeps the lease of a hub that restarts with a lower timeout', () =>
    story(
      async ({ world, w, told, hang }) => {
        const task = await hang(KEY)
        w.cutOff()
        world.hub.crash()
        await world.hub.start({ leaseMs: 5_000 })
        await task.result()
        expect(told).toEqual(['hang aborts on w', 'hang begins on rival'])
      },
      { service: { leaseMs: 60_000 } },
    ))

  test.for([
    ['key', {}, KEY],
    ['limit', { concurrency: 1 }, {}],
  ] as const)('keeps the %s of a cancelled task until it has aborted', ([, settings, options]) =>
    story(async ({ queue, w, told, hang, secondsFor }) => {
      await queue.configure(settings)
      const task = await hang(options)
      const next = await queue.add('next', null, options)
      w.cutOff()
      const seconds = secondsFor(next.result())
      await task.cancel()
      expect(await seconds).toBeLessThanOrEqual(17)
      expect(told).toEqual(['hang aborts on w', 'next begins on rival'])
    }),
  )

  test.for([
    ['order key', {}, KEY],
    ['debounce key', {}, { debounceKey: 'k' }],
    ['limit', { concurrency: 1 }, {}],
  ] as const)(
    'keeps the %s of a cancelled task from a task that a later leader gets',
    ([, settings, options]) =>
      story(async ({ world, queue, w, told, hang, secondsFor }) => {
        await queue.configure(settings)
        const task = await hang(options)
        w.cutOff()
        await task.cancel()
        await world.hub.stop()
        await world.hub.start()
        expect(await secondsFor(queue.add('next', null, options).then(next => next.result()))).toBe(15)
        expect(told).toEqual(['hang aborts on w', 'next begins on rival'])
      }),
  )

  test('frees no key with a late result while the next worker is absent too', () =>
    story(async ({ world, queue, w, told, addWorker }) => {
      const ends = deferred()
      await w.queue().work({ slow: () => ends.promise })
      await w.worker.close()
      await queue.add('slow', null, KEY)
      const next = await queue.add('next', null, KEY)
      await world.sleep(1_000)
      w.cutOff()
      ends.resolve()
      await (world.hub.crash(), world.hub.start())
      const second = await world.connect('second')
      const hang = (_, { signal }) => {
        told.push('slow begins on second')
        return once(signal, 'abort').then(() => told.push('slow aborts on second'))
      }
      await second.queue().work({ slow: hang })
      await world.until(() => told.length > 0)
      second.cutOff()
      await (world.hub.crash(), world.hub.start())
      w.reconnect()
      await addWorker('rival')
      await next.result()
      expect(told.filter(line => line !== 'slow begins on rival')).toEqual([
        'slow begins on second',
        'slow aborts on second',
        'next begins on rival',
      ])
    }))

  test('is not awaited by a later leader once it was given up', () =>
    story(async ({ world, queue, w, hang, secondsFor }) => {
      const task = await hang(KEY)
      w.kill()
      await task.result()
      const next = await queue.add('next', null, { ...KEY, delayMs: 500 })
      world.hub.crash()
      await world.sleep(1_000)
      await world.hub.start()
      expect(await secondsFor(next.result())).toBeLessThanOrEqual(2)
    }))

  test('loses its keys within 22 s if the leading hub is lost too', () =>
    story(
      async ({ world, w, hang, secondsFor }) => {
        const task = await hang(KEY)
        for (const each of [w, world.hub]) each.cutOff()
        expect(await secondsFor(task.result())).toBeLessThanOrEqual(22)
      },
      { hubs: 3 },
    ))
})

describe('leases - losses', () => {
  test('a task that kills each worker uses attempts after its free losses', () =>
    story(async ({ world, queue, w, addWorker }) => {
      const task = await queue.add('hang', null, { ...KEY, attempts: 2 })
      for (let count = 1, worker = w; count <= MAX_LAPSES + 2; count++) {
        await world.sleep(1_000)
        expect(await task.info()).toMatchObject({
          state: 'running',
          attempts: count > MAX_LAPSES + 1 ? 1 : 0,
        })
        worker.kill()
        await world.sleep(16_000)
        worker = await addWorker(`w${count}`)
      }
      await expect(task.result()).rejects.toMatchObject({ error: { name: 'WorkerLostError' } })
    }))

  test('with maxLosses, a task with one attempt moves like any other', () =>
    story(async ({ w, hang, secondsFor }) => {
      const task = await hang({ attempts: 1, maxLosses: 1 })
      w.kill()
      expect(await secondsFor(task.result())).toBeLessThanOrEqual(2)
      expect(await task.result()).toBe('rival 1')
    }))

  test('after its last loss, such a task is recorded, and never begins again', () =>
    story(async ({ world, queue, w, told, addWorker }) => {
      const task = await queue.add('hang', null, { attempts: 1, maxLosses: 1 })
      await world.sleep(1_000)
      const second = await addWorker('second')
      w.kill()
      await world.until(() => told.length === 2)
      second.kill()
      world.hub.crash()
      await world.hub.start()
      await addWorker('rival')
      await expect(task.result()).rejects.toMatchObject({ error: { name: 'WorkerLostError' } })
      expect(told).toEqual(['hang begins on w', 'hang begins on second'])
    }))

  test('an attempt that a deployment interrupts shows in the history, and the next has a higher token', () =>
    story(async ({ w, hang, tokens }) => {
      const task = await hang({})
      await w.cluster.close({ timeoutMs: 0 })
      expect(await task.result()).toBe('rival 1')
      expect(tokens[1]).toBeGreaterThan(tokens[0]!)
      expect((await task.info()).history).toMatchObject([
        { state: 'lost', isInterrupted: true, workerId: w.worker.id, error: { name: 'TaskAbortedError' } },
        { state: 'succeeded', attempt: 1 },
      ])
    }))
})

describe('leases - a single hub', () => {
  test('that stops in order aborts nothing for two minutes, also if it then crashes', () =>
    story(async ({ world, w, told, hang }) => {
      await hang(KEY)
      await world.hub.stop()
      w.cutOff()
      await world.sleep(60_000)
      await world.hub.start()
      await world.sleep(30_000)
      world.hub.crash()
      await world.hub.start()
      await world.sleep(30_000)
      w.reconnect()
      await world.sleep(200_000)
      expect(told).toEqual([])
    }))

  test.for(['is slow', 'stalls', 'stalls and breaks'])('gives a grace to a worker whose link %s', fault =>
    story(async ({ world, w, told, hang }) => {
      await hang(KEY)
      if (fault === 'is slow') w.host.latencyMs = 700
      else w.cutOff()
      await world.sleep(500)
      const stopped = world.hub.stop()
      await world.sleep(2_500)
      if (fault === 'stalls and breaks') w.breakTunnel()
      w.reconnect()
      await stopped
      await world.sleep(60_000)
      await world.hub.start()
      await world.sleep(200_000)
      expect(told).toEqual([])
      expect(world.logged(NO_GRACE)).toEqual([])
    }),
  )

  test('gives no grace to a silent worker, and says so', () =>
    story(async ({ world, w, hang, secondsFor }) => {
      const task = await hang(KEY)
      w.freeze()
      await world.sleep(4_000)
      await world.hub.stop()
      await world.hub.start()
      expect(world.logged(NO_GRACE)).toHaveLength(1)
      expect(await secondsFor(task.result())).toBeLessThanOrEqual(16)
    }))

  test('gives no grace to a worker that may not have heard of a cancellation', () =>
    story(async ({ world, queue, w, told, hang }) => {
      await queue.configure({ concurrency: 2 })
      await queue.add('hang', null)
      await world.sleep(1_000)
      told.length = 0
      const cancelled = await hang({})
      w.cutOff()
      void cancelled.cancel().catch(() => {})
      await world.sleep(100)
      await world.hub.stop()
      await world.hub.start()
      await world.sleep(16_000)
      expect(told).toEqual(['hang aborts on w', 'hang aborts on w', 'hang begins on rival'])
    }))

  test.for([
    ['concurrency', { concurrency: 1 }, {}, []],
    ['keyConcurrency', { keyConcurrency: 1 }, {}, ['other begins on rival']],
    ['concurrency, at most once', { concurrency: 1 }, { attempts: 1 }, []],
  ] as const)(
    'keeps the share of a cancelled task through further restarts: %s',
    ([, limit, options, early]) =>
      story(async ({ world, queue, w, told, hang }) => {
        await queue.configure(limit)
        const cancelled = await hang({ key: 'k', ...options })
        await world.hub.stop()
        w.cutOff()
        await world.hub.start()
        void cancelled.cancel().catch(() => {})
        await world.sleep(5_000)
        for (const _ of [1, 2]) {
          await world.hub.stop()
          await world.hub.start()
          await world.sleep(1_000)
        }
        const same = await queue.add('same', null, { key: 'k' })
        await queue.add('other', null, { key: 'other' })
        await world.sleep(30_000)
        expect(told.splice(0)).toEqual(early)
        await same.result()
        expect(told[0]).toBe('hang aborts on w')
      }),
  )

  test('tells the next leader when the tasks of a grace began', () =>
    story(async ({ world, cluster, w, hang }) => {
      const task = await hang(KEY)
      const { startedAtMs } = await task.info()
      await world.hub.stop()
      w.kill()
      await world.sleep(20_000)
      await world.hub.start()
      await world.sleep(5_000)
      expect(await task.info()).toMatchObject({ state: 'running', startedAtMs, absence: expect.any(Object) })
      await cluster.declareDead(w.worker.id)
      await task.result()
      expect((await task.info()).history[0]).toMatchObject({ state: 'lost', startedAtMs })
    }))

  test('on an ensemble announces its stop if it is the last hub', () =>
    story(
      async ({ world, told, hang }) => {
        await hang(KEY)
        for (const hub of world.hubs) await hub.stop().then(() => world.sleep(3_000))
        await world.sleep(60_000)
        await world.hub.start()
        await world.sleep(200_000)
        expect(told).toEqual([])
      },
      { hubs: 3 },
    ))

  test('returns to the lease when the worker is back after a stop', () =>
    story(async ({ world, w, told, hang, secondsFor }) => {
      const task = await hang(KEY)
      await world.hub.stop()
      await world.hub.start()
      await world.sleep(5_000)
      w.cutOff()
      expect(await secondsFor(task.result())).toBeLessThanOrEqual(15)
      expect(told).toEqual(['hang aborts on w', 'hang begins on rival'])
    }))

  test('moves the tasks of a grace only after their abort', () =>
    story(async ({ world, w, told, hang }) => {
      const task = await hang(KEY)
      await world.hub.stop()
      w.cutOff()
      await world.hub.start()
      await task.result()
      expect(told).toEqual(['hang aborts on w', 'hang begins on rival'])
    }))

  test.for([
    ['stop', 0, 2],
    ['crash', 14, 16],
  ] as const)('waits for a dead idle worker only after a crash: %s', ([end, least, most]) =>
    story(async ({ world, queue, w, addWorker, secondsFor }) => {
      await addWorker('rival')
      w.kill()
      const task = await queue.add('next', null, { ...KEY, delayMs: 3_000 })
      await world.hub[end]()
      await world.sleep(3_000)
      await world.hub.start()
      const seconds = await secondsFor(task.result())
      expect([seconds >= least, seconds <= most]).toEqual([true, true])
    }),
  )

  test('that crashes for longer than the lease costs an abort, but no attempt', () =>
    story(async ({ world, w, told, hang }) => {
      const task = await hang(KEY)
      world.hub.crash()
      await world.sleep(20_000)
      expect(told).toEqual(['hang aborts on w'])
      await world.hub.start()
      await world.sleep(3_000)
      await w.cluster.close({ timeoutMs: 0 })
      expect(await task.result()).toBe('rival 1')
      expect((await task.info()).history[0]).toMatchObject({ isInterrupted: true })
    }))

  test('refuses a lease that outlasts a seat', () =>
    story(async ({ queue }) => {
      await queue.configure({ leaseMs: 180_000 })
      await expect(queue.configure({ leaseMs: 180_001 })).rejects.toThrow('at most 180000')
    }))
})

describe('leases - people', () => {
  test.for(['kill', 'freeze'] as const)('see the absent worker at its task, key, queue and node: %s', fault =>
    story(async ({ world, cluster, queue, w, hang }) => {
      const task = await hang(KEY)
      const next = await queue.add('next', null, KEY)
      const faultMs = world.clock.wallMs()
      w[fault]()
      await world.sleep(5_000)
      const near = (ms: number) => expect.toSatisfy(value => Math.abs(value - faultMs - ms) <= 1_000)
      const absence = { sinceMs: near(0), movesAtMs: near(15_000) }
      const wait = expect.objectContaining({
        reason: 'absentWorker',
        untilMs: near(15_000),
        absence: expect.objectContaining(absence),
      })
      expect(await task.info()).toMatchObject({
        state: 'running',
        absence: { workerId: w.worker.id.split('/')[0], ...absence },
      })
      expect((await next.info()).waits).toContainEqual(wait)
      expect((await queue.stats()).waits).toContainEqual(wait)
      expect(await queue.backlogByKey()).toMatchObject([{ key: 'k', absence }])
      expect((await cluster.status()).workers.flatMap(each => each.absence ?? [])).toMatchObject([absence])
      expect(world.logged('a worker is absent')).toHaveLength(1)
    }),
  )

  test.for(['kill', 'freeze'] as const)('can declare only an absent worker dead: %s', fault =>
    story(async ({ world, cluster, w, hang, secondsFor }) => {
      const task = await hang({ attempts: 1 })
      await expect(cluster.declareDead('nobody')).rejects.toThrow("no worker 'nobody'")
      await expect(cluster.declareDead(w.worker.id)).rejects.toThrow('may still run its tasks')
      w[fault]()
      await world.sleep(4_000)
      await cluster.declareDead(w.worker.id)
      expect(await secondsFor(task.result())).toBe(0)
      await expect(task.result()).rejects.toMatchObject({ error: { name: 'WorkerLostError' } })
    }),
  )

  test.for([5_000, 60_000])('get a worker back that they have wrongly declared dead for %i ms', awayMs =>
    story(async ({ world, cluster, queue, w, told }) => {
      const task = await queue.add('hang', null, { attempts: 1 })
      await world.sleep(1_000)
      w.freeze()
      await world.sleep(awayMs)
      await cluster.declareDead(w.worker.id)
      await expect(task.result()).rejects.toMatchObject({ error: { name: 'WorkerLostError' } })
      w.thaw()
      expect(await (await queue.add('next', null, KEY)).result()).toBe('w 1')
      expect(told).toContain('hang aborts on w')
    }),
  )
})

test('leases - a worker that closes before it has noticed the return of the hub frees its key', () =>
  story(async ({ world, w, hang, secondsFor }) => {
    const task = await hang(KEY)
    await world.hub.stop()
    await world.sleep(10_000)
    await world.hub.start()
    expect(w.connection.seat.isTaken).toBe(false)
    await w.cluster.close({ timeoutMs: 0 })
    expect(await secondsFor(task.result())).toBeLessThan(5)
  }))

test('leases - a worker that closes while the hub resumes its seat frees its key', () =>
  story(async ({ world, w, hang, secondsFor }) => {
    const task = await hang(KEY)
    world.answerMs = 200
    w.breakTunnel()
    await world.sleep(100)
    expect(w.connection.seat.isTaken).toBe(false)
    await w.cluster.close({ timeoutMs: 0 })
    expect(await secondsFor(task.result())).toBeLessThan(5)
  }))

test('a worker that reconnects from another address keeps its exclusive task', () =>
  story(async ({ world, w, told, hang }) => {
    await hang({ orderKey: 'k' })
    w.host.movedTo = '192.0.2.7'
    for (let breaks = 0; breaks < 3; breaks++) {
      w.breakTunnel()
      await world.sleep(10_000)
    }
    expect(told).toEqual([])
  }))
