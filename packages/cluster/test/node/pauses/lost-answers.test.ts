// @module-tag ci

import { deferred } from '@conclave/core'
import { describe, expect, test, vi } from 'vitest'
import { UNASKED_CHARS } from '../../../src/calls/call-server.ts'
import { budgetRefusal } from '../../../src/hub/protocol/budget-refusal.ts'
import { RequestBudget } from '../../../src/hub/service/request-budget.ts'
import { RESUME_MS } from '../../../src/hub/service/resumable-requests.ts'
import { withHub, type HubWorld } from '../../support/pauses/hub/hub-world.ts'

const LOST = { code: 'ANSWER_LOST', outcome: 'unknown' }

/** The queue has a result, a delayed task and a dead letter. Each message of the application takes 100 ms. */
async function startQueue(world: HubWorld) {
  const app = await world.connect('app')
  const queue = app.queue()
  const worker = await queue.work(input => input ?? Promise.reject(new Error('declined')))
  await (await queue.add('t', 'done')).result()
  const dead = await queue.add('t', null, { attempts: 1 })
  await dead.result().catch(() => {})
  await worker.close()
  const delayed = await queue.add('t', null, { delayMs: 3_600_000 })
  const observer = (await world.connect('observer')).queue()
  const counts = async () => {
    const [stats, succeeded] = [await observer.stats(), await observer.count({ state: 'succeeded' })]
    return [stats.delayed, stats.dead, succeeded].join()
  }
  const before = await counts()
  app.host.latencyMs = 100
  /** Resolves when the hub has acted, and its answer is on the way. */
  const acted = async () => {
    while ((await counts()) === before) await world.sleep(10)
  }
  return { app, queue, dead, delayed, acted }
}

describe.for([
  ['cancel', true, ({ delayed }) => delayed.cancel()],
  ['remove', true, ({ delayed }) => delayed.remove()],
  ['retry', true, ({ dead }) => dead.retry()],
  ['discard', true, ({ dead }) => dead.discard()],
  ['cancelAll', 1, ({ queue }) => queue.cancelAll({})],
  ['retryAll', 1, ({ queue }) => queue.retryAll({})],
  ['empty', 2, ({ queue }) => queue.empty()],
  ['removeAll', 1, ({ queue }) => queue.removeAll({ state: 'succeeded' })],
] as const)('a lost answer to %s', ([name, answer, act]) => {
  test('comes again on the next connection', () =>
    withHub(async world => {
      const scene = await startQueue(world)
      const acting = act(scene)
      await scene.acted()
      scene.app.breakTunnel()
      expect(await acting).toBe(answer)
    }))

  test('has an unknown outcome after close()', () =>
    withHub(async world => {
      const scene = await startQueue(world)
      const acting = act(scene).catch(error => error)
      await scene.acted()
      scene.app.breakTunnel()
      await scene.app.cluster.close()
      expect(await acting).toMatchObject({ code: 'CLOSED', outcome: 'unknown' })
    }))

  test('is the same, or has an unknown outcome, after a restart of the hub', () =>
    withHub(async world => {
      const scene = await startQueue(world)
      const acting = act(scene).catch(error => error)
      await scene.acted()
      scene.app.breakTunnel()
      world.hub.crash()
      await world.hub.start()
      // These actions count each selected task that has reached the wanted state.
      if (['cancelAll', 'retryAll', 'empty'].includes(name)) expect(await acting).toBe(answer)
      else expect(await acting).toMatchObject(LOST)
    }))
})

test('a lost request - gets its own answer from the next leader', () =>
  withHub(async world => {
    const { app, delayed, dead } = await startQueue(world)
    app.cutOff()
    const answers = Promise.all([delayed.cancel(), dead.cancel()])
    await world.sleep(100)
    world.hub.crash()
    await world.hub.start()
    app.reconnect()
    expect(await answers).toEqual([true, false])
  }))

describe('a call', () => {
  async function startCall(world: HubWorld, attempts = 1) {
    const told: string[] = []
    const ends = deferred<string>()
    const [caller, worker] = [await world.connect('caller'), await world.connect('worker')]
    const slow = (_, { signal }) => {
      told.push('begins')
      signal.addEventListener('abort', () => told.push('aborts'))
      return ends.promise
    }
    await worker.queue().work({ slow })
    const aborter = new AbortController()
    const answer = caller.cluster
      .call('slow', null, { attempts, signal: aborter.signal })
      .catch(error => error)
    await world.until(() => told.length > 0)
    return { told, ends, caller, worker, answer, aborter }
  }

  describe.for(['caller', 'worker'] as const)('runs once although its %s', side => {
    test('gets a new connection', () =>
      withHub(async world => {
        const scene = await startCall(world)
        scene[side].breakTunnel()
        await world.sleep(100_000)
        scene.ends.resolve('done')
        expect([await scene.answer, scene.told]).toEqual(['done', ['begins']])
      }))

    test('loses the answer with its connection', () =>
      withHub(async world => {
        const scene = await startCall(world)
        scene[side].host.latencyMs = 100
        scene.ends.resolve('done')
        await world.sleep(50)
        scene[side].breakTunnel()
        expect([await scene.answer, scene.told]).toEqual(['done', ['begins']])
      }))
  })

  test.for([
    [RESUME_MS.silent + 15_000, ['begins']],
    [RESUME_MS.silent + 25_000, ['begins', 'aborts']],
  ] as const)('waits for a caller that is silent for %i ms', ([silentMs, expected]) =>
    withHub(async world => {
      const { caller, told, ends, answer } = await startCall(world)
      caller.freeze()
      await world.sleep(silentMs)
      expect(told).toEqual(expected)
      caller.thaw()
      ends.resolve('done')
      if (told.length === 1) expect(await answer).toBe('done')
      else
        expect(await answer).toMatchObject({
          code: 'CALL_LOST',
          message: expect.not.stringContaining('died'),
        })
    }),
  )

  test('aborts a while after its caller has died', () =>
    withHub(async world => {
      const { caller, told } = await startCall(world)
      caller.kill()
      await world.sleep(RESUME_MS.closed - 1_000)
      expect(told).toEqual(['begins'])
      await world.sleep(2_000)
      expect(told).toEqual(['begins', 'aborts'])
    }))

  test.for(['aborts', 'closes'])('aborts at once if its caller %s', how =>
    withHub(async world => {
      const { caller, told, aborter } = await startCall(world)
      if (how === 'aborts') aborter.abort()
      else await caller.cluster.close()
      await world.sleep(100)
      expect(told).toEqual(['begins', 'aborts'])
    }),
  )

  test('moves soon after its worker has died', () =>
    withHub(async world => {
      const { worker, answer } = await startCall(world, 2)
      await (await world.connect('rival')).queue().work({ slow: (_, { attempt }) => attempt })
      worker.kill()
      expect(await Promise.race([answer, world.sleep(3_000)])).toBe(2)
    }))

  describe.for(['stop', 'crash'] as const)('runs once although the hub restarts after a %s', how => {
    test.for(['before', 'during', 'after'])('and ends %s the outage', when =>
      withHub(async world => {
        const { told, ends, answer, caller } = await startCall(world)
        await world.sleep(100)
        if (when === 'before') {
          caller.host.latencyMs = 1_000
          ends.resolve('done')
          await world.sleep(0)
        }
        await world.hub[how]()
        if (when === 'during') ends.resolve('done')
        await world.sleep(120_000)
        await world.hub.start()
        await world.sleep(30_000)
        ends.resolve('done')
        expect([await answer, told]).toEqual(['done', ['begins']])
      }),
    )
  })

  test.for(['caller', 'worker', 'hub'] as const)('gets a large result although the %s is interrupted', side =>
    withHub(async world => {
      const scene = await startCall(world)
      const result = 'x'.repeat(UNASKED_CHARS)
      scene.worker.host.latencyMs = 100
      scene.ends.resolve(result)
      await world.sleep(150)
      if (side !== 'hub') scene[side].breakTunnel()
      else world.hub.crash()
      if (side === 'hub') await world.hub.start()
      expect([await scene.answer, scene.told]).toEqual([result, ['begins']])
    }),
  )

  test('can still be aborted after a restart of the hub', () =>
    withHub(async world => {
      const { told, aborter } = await startCall(world)
      await world.sleep(100)
      world.hub.crash()
      await world.hub.start()
      await world.sleep(10_000)
      aborter.abort()
      await world.sleep(100)
      expect(told).toEqual(['begins', 'aborts'])
    }))

  test('aborts if its caller has died during a restart of the hub', () =>
    withHub(async world => {
      const { told, caller } = await startCall(world)
      world.hub.crash()
      caller.kill()
      await world.hub.start()
      await world.sleep(10_000)
      expect(told).toEqual(['begins', 'aborts'])
    }))

  test.for([
    [1, { code: 'CALL_LOST', outcome: 'unknown' }],
    [2, { attempt: 2 }],
  ] as const)('uses one of %i attempts if its worker dies with the hub', ([attempts, expected]) =>
    withHub(async world => {
      const { worker, answer } = await startCall(world, attempts)
      await (await world.connect('rival')).queue().work({ slow: (_, { attempt }) => ({ attempt }) })
      world.hub.crash()
      worker.kill()
      await world.hub.start()
      expect(await answer).toMatchObject(expected)
    }),
  )

  describe.for([0, 1, 2])('with three hubs, of which number %i', index => {
    test.for(['stop', 'crash', 'freeze', 'cutOff'] as const)('ends with a %s, runs once', how =>
      withHub(
        async world => {
          const { told, ends, answer } = await startCall(world)
          await world.sleep(100)
          await world.hubs[index][how]()
          await world.sleep(100_000)
          ends.resolve('done')
          expect([await answer, told]).toEqual(['done', ['begins']])
        },
        { hubs: 3 },
      ),
    )
  })
})

test('a lost answer stays unknown if the hub has no memory for the repeats', () =>
  withHub(async world => {
    const app = await world.connect('app')
    app.host.latencyMs = 100
    const asking = app.host
      .run(() => app.connection.requests.ask('worker.unregister', ['w']))
      .catch(error => error)
    await world.sleep(150)
    app.breakTunnel()
    using _full = vi.spyOn(RequestBudget.prototype, 'admit').mockRejectedValue(budgetRefusal())
    expect(await asking).toMatchObject({ code: 'OVERLOADED', outcome: 'unknown' })
  }))
