// @module-tag ci

import { expect, test } from 'vitest'
import type { Application } from '../../support/pauses/hub/application.ts'
import { withHub, type HubWorld } from '../../support/pauses/hub/hub-world.ts'
import { Journal } from '../../support/pauses/hub/journal.ts'

/** Resolves when the first worker has begun the only task. The second worker is idle. */
async function begin(world: HubWorld, runMs: number, options: { attempts?: number; orderKey?: string }) {
  const journal = new Journal(world)
  const lane = { name: 'lane', limit: 1, isOrdered: true }
  const [first, second] = [await world.connect('first'), await world.connect('second')]
  const work = (application: Application) => application.queue().work(journal.handlerOn(application.host))
  journal.tasks.set('task', { name: 'task', lane, place: 0, isAtMostOnce: options.attempts === 1, runMs })
  // A new leader reads the registry in this order, so it learns of the idle worker first.
  await second.queue('other').work(() => {})
  await work(first)
  const task = await second.queue().add('run', 'task', options)
  await world.until(() => journal.runs.length === 1)
  await work(second)
  return { journal, first, second, task }
}

test.each([1, 3] as const)(
  'double runs - a task with one attempt runs once if the leader loses its result after a new link, on %i hubs',
  hubs =>
    withHub(
      async world => {
        const { journal, first, task } = await begin(world, 1_000, { attempts: 1 })
        world.hub.holdWrites()
        await world.sleep(1_500)
        first.breakLink()
        await world.sleep(1_000)
        world.hub.crash()
        await world.hub.start()
        expect(await task.result()).toBe('task')
        expect(journal.violations).toEqual([])
        expect(journal.runs).toHaveLength(1)
      },
      { hubs },
    ),
)

test.each(['stop', 'crash'] as const)(
  'double runs - a keyed task stays with a worker that returns late after a %s of a hub with slow answers',
  end =>
    withHub(async world => {
      const { journal, first, task } = await begin(world, 60_000, { orderKey: 'key' })
      await world.hub[end]()
      first.cutOff()
      world.answerMs = 400
      await world.hub.start()
      await world.sleep(20_000)
      first.reconnect()
      expect(await task.result()).toBe('task')
      expect(journal.violations).toEqual([])
    }),
)

test('double runs - a task that was aborted with WORKER_CUT_OFF runs again with a higher token', () =>
  withHub(async world => {
    const { journal, first, task } = await begin(world, 200_000, { orderKey: 'key' })
    first.cutOff()
    await world.until(() => journal.runs[0]!.end !== undefined)
    first.reconnect()
    expect(await task.result()).toBe('task')
    expect(journal.runs.map(({ end }) => end)).toEqual(['WORKER_CUT_OFF', 'ended'])
    expect(journal.violations).toEqual([])
  }))

test('double runs - a cancellation that reaches a hub before the registry keeps the key of an absent worker', () =>
  withHub(async world => {
    const { journal, first, second, task } = await begin(world, 60_000, { orderKey: 'key' })
    journal.tasks.set('next', { ...journal.tasks.get('task')!, name: 'next', place: 1, runMs: 100 })
    const next = await second.queue().add('run', 'next', { orderKey: 'key' })
    await world.hub.stop()
    first.cutOff()
    world.answerMs = 400
    await Promise.all([world.hub.start(), task.cancel()])
    await world.sleep(30_000)
    first.reconnect()
    expect(await next.result()).toBe('next')
    expect(journal.violations).toEqual([])
  }))
