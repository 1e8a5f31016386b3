// @module-tag ci

import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { story } from '../../support/pauses/hub/lease-scene.ts'

describe('leases - jobs and late limits', () => {
  const LIMIT = { concurrency: 1 }
  /** Resolves when `w` runs the first task of a job. With `failures`, that many attempts have failed before. */
  async function startJob({ world, cluster, w, told }, options, failures: number, inputs = [0]) {
    const handlerOf =
      (name: string) =>
      async (index, { signal, attempt }) => {
        if (attempt <= failures) throw new Error('early')
        told.push(`${index} begins on ${name}`)
        if (name === 'w') await once(signal, 'abort').then(() => told.push(`${index} aborts on w`))
        return attempt
      }
    await w.worker.close()
    await w.queue().work({ part: handlerOf('w') }, { concurrency: 4 })
    const job = await cluster.submit('part', inputs, options)
    await world.sleep(1_000)
    await (await world.connect('rival')).queue().work({ part: handlerOf('rival') }, { concurrency: 4 })
    expect(told.splice(0)).toEqual(['0 begins on w'])
    return job
  }
  const KINDS = [
    ['a limit', LIMIT, 0, [1, 1]],
    ['a limit and one task', LIMIT, 0, [1]],
    ['a last attempt', { attempts: 2 }, 1, [2]],
  ] as const
  const FAULTS = {
    'its worker is cut off': async ({ w }) => w.cutOff(),
    'the hub also crashes': async ({ w, world }) => (w.cutOff(), world.hub.crash(), world.hub.start()),
    'the hub later stops': async ({ w, world }) => {
      w.cutOff()
      await world.sleep(4_000)
      await world.hub.stop()
      await world.hub.start()
    },
  }

  describe.for(KINDS)('a job with %s', ([, options, failures, attempts]) => {
    const inputs = [...attempts.keys()]

    test.for(Object.entries(FAULTS))('moves only after the abort if %s', ([, fault]) =>
      story(async scene => {
        const { world, cluster, told, w } = scene
        const job = await startJob(scene, options, failures, inputs)
        await fault(scene)
        await world.sleep(5_000)
        const absence = { workerId: w.worker.id.split('/')[0], movesAtMs: expect.any(Number) }
        expect((await cluster.status()).jobs).toMatchObject([{ absence }])
        await world.sleep(12_000)
        expect(told[0]).toBe('0 aborts on w')
        expect(told).toContain('0 begins on rival')
        const results: unknown[] = []
        for await (const result of job.results()) results.push(result.value)
        expect(results).toEqual(attempts)
      }),
    )

    test('aborts before the end of its grace', () =>
      story(async scene => {
        const { world, cluster, told, w } = scene
        await startJob(scene, options, failures, inputs)
        await world.hub.stop()
        w.cutOff()
        await world.hub.start()
        await world.until(() => told.length > 0)
        expect(told).toEqual(['0 aborts on w'])
        expect((await cluster.status()).jobs).toMatchObject([{ state: 'submitted' }])
      }))

    test('aborts nothing in a planned restart of two minutes, although its worker returns late', () =>
      story(async scene => {
        const { world, told, w } = scene
        await startJob(scene, options, failures, inputs)
        await world.hub.stop()
        w.cutOff()
        await world.sleep(120_000)
        await world.hub.start()
        await world.sleep(20_000)
        w.reconnect()
        await world.sleep(200_000)
        expect(told).toEqual([])
      }))
  })

  test('a job without exclusive tasks aborts nothing while the hub is away', () =>
    story(async scene => {
      const { world, told } = scene
      await startJob(scene, { attempts: 3 }, 1)
      world.hub.crash()
      await world.sleep(60_000)
      expect(told).toEqual([])
    }))

  test.for(['is linked', 'links again'])(
    'a running task obeys a limit that comes while its worker %s',
    when =>
      story(async ({ world, queue, w, told }) => {
        const task = await queue.add('hang', null)
        await world.sleep(1_000)
        if (when === 'links again') {
          w.cutOff()
          w.breakTunnel()
        }
        await world.sleep(100)
        await queue.configure(LIMIT)
        w.reconnect()
        await world.sleep(5_000)
        await (await world.connect('rival')).queue().work(() => told.push('hang begins on rival'))
        w.cutOff()
        await task.result()
        expect(told).toEqual(['hang begins on w', 'hang aborts on w', 'hang begins on rival'])
      }),
  )
})
