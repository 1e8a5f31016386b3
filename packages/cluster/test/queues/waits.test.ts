// @module-tag ci

import { describe, expect, test } from 'vitest'
import type { AddOptions } from '../../src/queues/client/queue.ts'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import { RetryLaterError } from '../../src/base/tasks/retry-later.ts'
import { DAY_MS, withApplications, type Applications } from '../support/applications.ts'
import { startScene } from '../support/queues/scene.ts'

const RATE = { max: 1, durationMs: 60_000 }

test.for<[string, QueueChanges, AddOptions, { key?: string; forMs?: number; isOwn?: true }]>([
  ['paused', { isPaused: true }, {}, {}],
  ['concurrency', { concurrency: 1 }, {}, {}],
  ['rateLimit', { rateLimit: RATE }, {}, { forMs: 60_000 }],
  ['keyConcurrency', { keyConcurrency: 1 }, { key: 'k' }, { key: 'k' }],
  ['keyRateLimit', { keyRateLimit: RATE }, { key: 'k' }, { key: 'k', forMs: 60_000 }],
  ['orderKey', {}, { orderKey: 'k' }, { key: 'k' }],
  ['debounceKey', {}, { debounceKey: 'd', orderKey: 'other' }, { key: 'd', isOwn: true }],
  ['noWorker', {}, { needs: ['gpu'] }, {}],
  ['delay', {}, { delayMs: DAY_MS }, { forMs: DAY_MS, isOwn: true }],
  ['turn', {}, {}, { isOwn: true }],
])(
  'waits - a task, its list and its queue name the reason %s',
  async ([reason, settings, options, { key, forMs, isOwn }]) => {
    await using scene = await startScene(0)
    const { world, queue, pass } = scene
    world.addNode(reason === 'turn' ? 1 : 2)
    await world.advance(2_000)
    await pass(queue.configure(settings))
    const first = await scene.add({ orderKey: 'k', debounceKey: 'd', runMs: 5_000 })
    await world.advance(300)
    const { task } = await scene.add(options)
    await world.advance(2_000)
    const { waits, addedAtMs } = await pass(task.info())
    const untilMs = forMs && expect.closeTo(addedAtMs + forMs, -3.5)
    const taskId = reason.endsWith('Key') ? first.task.id : undefined
    expect(waits).toEqual([{ reason, message: expect.any(String), key, untilMs, taskId }])
    expect((await pass(queue.list())).tasks.at(-1)!.waits).toEqual(waits)
    expect((await pass(queue.stats())).waits).toEqual(isOwn ? undefined : waits)
  },
)

/** The first task asks for 20 days. */
async function startHeld(
  { connect }: Applications,
  scope: 'task' | 'key' | 'queue',
  options: AddOptions = {},
) {
  const { queue } = await connect('producer')
  let hasAsked = false
  const handler = (input: unknown): unknown => {
    if (hasAsked) return input
    hasAsked = true
    throw new RetryLaterError({ delayMs: 20 * DAY_MS + 0.5, scope })
  }
  let app = await connect('first')
  await app.work(handler)
  const asking = await queue.add('work', 'asking', options)
  await queue.drained()
  const takeOver = async (host: string): Promise<void> => {
    await app.cluster.close()
    await (app = await connect(host)).work(handler)
  }
  return { queue, asking, takeOver, untilMs: (await asking.info()).dueAtMs }
}

describe('the wait after a RetryLaterError', () => {
  test.for(['endWaits', 'runNow', 'runAllNow'] as const)('shows its end, and %s ends it for good', how =>
    withApplications(async scene => {
      const { queue, asking, takeOver, untilMs } = await startHeld(scene, 'queue')
      const other = await queue.add('work', 'other')
      await takeOver('second')
      for (const { waits } of [await queue.stats(), await other.info(), await asking.info()])
        expect(waits).toMatchObject([{ reason: 'retryLater', untilMs }])
      expect(Number(await (how === 'runNow' ? asking.runNow() : queue[how]({})))).toBe(1)
      expect([await asking.result(), await other.result()]).toEqual(['asking', 'other'])
      await takeOver('third')
      expect((await queue.stats()).waits).toBeUndefined()
    }),
  )

  test.for([
    ['key', 'orderKey'],
    ['orderKey', 'key'],
    ['orderKey', 'orderKey'],
  ] as const)('of a %s holds an equal %s, even without its task', ([first, second]) =>
    withApplications(async scene => {
      const { queue, asking, untilMs } = await startHeld(scene, 'key', { [first]: 'k' })
      await asking.cancel()
      const held = await queue.add('work', 'held', { [second]: 'k' })
      await queue.endWaits({ key: 'other' })
      for (const options of [{ orderKey: 'other' }, { debounceKey: 'k' }])
        await (await queue.add('work', 1, options)).result()
      for (const { waits } of [await queue.stats(), await held.info()])
        expect(waits).toMatchObject([{ reason: 'retryLater', key: 'k', untilMs }])
      await queue.endWaits({ key: 'k' })
      expect(await held.result()).toBe('held')
    }),
  )

  test('of one task ends too, but no other delay', () =>
    withApplications(async scene => {
      const { queue, asking, untilMs } = await startHeld(scene, 'task')
      await queue.add('work', 'later', { delayMs: DAY_MS })
      expect((await asking.info()).waits).toMatchObject([{ reason: 'retryLater', untilMs }])
      await expect(queue.endWaits({ key: '' })).rejects.toThrow('a string of 1 to 512 characters')
      expect([await queue.endWaits(), await asking.result()]).toEqual([1, 'asking'])
      expect(await queue.stats()).toMatchObject({ delayed: 1 })
    }))
})
