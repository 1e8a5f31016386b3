// @module-tag ci

import { codeOf, sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { die, startScene } from '../support/queues/control-scene.ts'

const HOUR_MS = 3_600_000
const RARE_FOLDS = { foldLimits: { commits: 1_000, bytes: 1e6, ageMs: 600_000 } }
const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

test('bulk action - touches what its dry run counts: the matches in its own states and queue', async () => {
  await using scene = await startScene()
  const { queue, does, producer } = scene
  const other = producer.queue('r')
  for (const each of [queue, other])
    for (const key of ['a', 'a', 'b', 'c']) {
      await scene.endOf(await does(each.add('work', 'bad', { key })))
      await does(each.add('work', 1, { key, delayMs: HOUR_MS }))
    }
  await does(queue.pause())
  for (const [method, key, count, after] of [
    ['discardAll', 'a', 2, { dead: 2, delayed: 4, waiting: 0 }],
    ['retryAll', 'b', 1, { dead: 1, delayed: 4, waiting: 1 }],
    ['runAllNow', 'a', 2, { dead: 1, delayed: 2, waiting: 3 }],
    ['cancelAll', 'b', 2, { dead: 1, delayed: 1, waiting: 2 }],
  ] as const) {
    const { bytes } = await does(queue.stats())
    expect(await does(queue[method]({ key }, { dryRun: true }))).toBe(count)
    expect(await does(queue.stats())).toMatchObject({ bytes })
    expect(await does(queue[method]({ key }))).toBe(count)
    expect(await does(queue.stats())).toMatchObject(after)
  }
  expect(await does(other.stats())).toMatchObject({ dead: 4, delayed: 4 })
  const { tasks } = await does(queue.list({ state: 'cancelled' }))
  const histories = await does(Promise.all(tasks.map(({ id }) => producer.task(id).info())))
  expect(
    histories.map(({ history }) => history.flatMap(each => (each.type === 'action' ? each.action : []))),
  ).toEqual([['retry', 'cancel'], ['cancel']])
})

test('bulk action - refuses a missing or misspelt filter', async () => {
  await using scene = await startScene()
  const { queue } = scene
  for (const filter of [
    undefined,
    null,
    [],
    new Set(['order-17']),
    new Date(0),
    Promise.resolve({ key: 'a' }),
  ])
    await expect(queue.cancelAll(filter as never)).rejects.toThrow('cancelAll needs a filter')
  await expect(queue.cancelAll({ key: undefined })).rejects.toThrow(
    'key in the filter of cancelAll is undefined',
  )
  await expect(queue.cancelAll({ dryRun: true } as never)).rejects.toThrow("'dryRun'")
  await expect(queue.discardAll({ eror: 'x' } as never)).rejects.toThrow("'error'")
  await expect(queue.cancelAll({}, { spreadMs: 1 } as never)).rejects.toThrow("'spreadMs'")
  await expect(queue.empty({ dryrun: true } as never)).rejects.toThrow("'dryRun'")
})

test('retryAll - spreads dead letters evenly and in order, and retries each once', async () => {
  await using scene = await startScene(die, { ...RARE_FOLDS, slots: 400 })
  const { queue, does } = scene
  await does(queue.addMany(range(1_200).map(input => ({ task: 'work', input }))))
  await does(queue.drained())
  await does(queue.pause())
  expect(await does(queue.retryAll({}, { spreadMs: 1_200 * 60_000 }))).toBe(1_200)
  await scene.takeOver()
  await scene.skip(1_100.5 * 60_000)
  expect(await does(queue.stats())).toMatchObject({ waiting: 1_101, delayed: 99, dead: 0 })
  scene.begun.length = 0
  await does(queue.resume())
  await does(queue.drained())
  expect(new Set(scene.begun)).toEqual(new Set(range(1_101)))
  expect(await does(queue.retryAll({}))).toBe(1_101)
  await does(queue.drained())
  expect(scene.begun).toHaveLength(2 * 1_101)
})

test('cancelAll - goes on under the next leader, in short commits, and starts no task of an order key', async () => {
  await using scene = await startScene(
    (_, { signal }) => sleep(scene.world.simulated.clock, HOUR_MS, signal),
    RARE_FOLDS,
  )
  const { queue, does, world } = scene
  await does(queue.add('work', 'head', { orderKey: 'k', delayMs: HOUR_MS }))
  await does(queue.addMany(range(6_000).map(input => ({ task: 'work', input, orderKey: 'k' }))))
  const seen = new Set<number>()
  let moments = 0
  world.onWrite = leader => {
    seen.add(leader.leader?.queues?.machine.inspection.stats('q', () => undefined)[0]!.cancelled ?? 0)
    if (++moments !== 3) return 'pass'
    world.kill(leader)
    void scene.start()
    return 'cut'
  }
  expect(await does(queue.cancelAll({}))).toBe(6_001)
  expect(seen.size).toBeGreaterThan(6)
  expect(await does(queue.stats())).toMatchObject({ cancelled: 6_001, bytes: 0 })
  expect(scene.begun).toEqual([])
})

test('bulk action - counts a child that its parent has taken along', async () => {
  await using scene = await startScene((input, { spawn }) =>
    input === 'parent' ? spawn('c', 'work', 'child') : die(),
  )
  const { queue, does } = scene
  await scene.endOf(await does(queue.add('work', 'parent')))
  await does(queue.pause())
  expect(await does(queue.retryAll({}))).toBe(2)
  expect(await does(queue.cancelAll({}))).toBe(2)
})

test.for([
  ['cancelAll', HOUR_MS, 2_202],
  ['cancelAll', 0, 0],
  ['removeAll', HOUR_MS, 0],
  ['removeAll', 0, 0],
] as const)(
  '%s - reaches a child that an earlier request has cancelled, with a retention of %d ms',
  async ([method, retentionMs, outcomes]) => {
    await using scene = await startScene(
      (_, { spawn }) => spawn('c', 'work', 'child', { delayMs: HOUR_MS }),
      { foldLimits: { commits: 1, bytes: 1e6, ageMs: 2_000 } },
    )
    const { queue, does, world } = scene
    await does(queue.configure({ retentionMs }))
    await does(queue.addMany(range(2_200).map(input => ({ task: 'work', input, delayMs: HOUR_MS }))))
    await does(queue.add('work', 'parent'))
    await world.advance(1_000)
    expect(await does(queue[method]({ state: ['parked', 'delayed'] }))).toBe(2_202)
    expect(await does(queue.count({ state: 'cancelled' }))).toBe(outcomes)
  },
)

test('empty - ends all tasks and waits, and keeps the settings', async () => {
  await using scene = await startScene((input, { signal }) =>
    input === 'bad' ? die() : sleep(scene.world.simulated.clock, HOUR_MS, signal),
  )
  const { queue, does, world } = scene
  await does(queue.configure({ concurrency: 1 }))
  const tasks = await does(queue.addMany(['bad', 'runs', 'waits'].map(input => ({ task: 'work', input }))))
  const results = Promise.all(tasks.map(task => task.result().catch(codeOf)))
  await world.advance(1_000)
  expect([await does(queue.empty({ dryRun: true })), await does(queue.empty())]).toEqual([3, 3])
  expect(await does(results)).toEqual(['TASK_FAILED', 'TASK_CANCELLED', 'TASK_CANCELLED'])
  expect(await does(queue.stats())).toMatchObject({ bytes: 0, dead: 0, settings: { concurrency: 1 } })
  expect(scene.begun).toEqual(['bad', 'runs'])
})

test('remove - forgets a queue for good, and a later add creates it again', async () => {
  await using scene = await startScene(
    (input, { signal }) => (input === 'hangs' ? sleep(scene.world.simulated.clock, HOUR_MS, signal) : input),
    RARE_FOLDS,
  )
  const { queue, does, world, producer } = scene
  const names = async () =>
    (await does(producer.connection.ask<{ name: string }[]>({ type: 'stats' }))).map(({ name }) => name)
  await does(producer.queue('r').add('work', 1, { delayMs: HOUR_MS }))
  await does(queue.configure({ concurrency: 1 }))
  await scene.endOf(await does(queue.add('work', 1, { dedupKey: 'k', dedupMs: HOUR_MS })))
  const running = (await does(queue.add('work', 'hangs'))).result().catch(codeOf)
  await does(queue.addMany(range(5_001).map(id => ({ task: 'work', input: id, id: `${id}` }))))
  await world.advance(1_000)
  expect(await does(queue.remove({ dryRun: true }))).toBe(5_002)
  expect(await does(queue.remove())).toBe(5_002)
  expect([await does(running), await names()]).toEqual(['TASK_CANCELLED', ['r']])
  expect(await scene.endOf(await does(queue.add('work', 2, { id: '7', dedupKey: 'k' })))).toBe(2)
  expect(await does(queue.stats())).toMatchObject({
    added: 1,
    settings: expect.not.objectContaining({ concurrency: 1 }),
  })
  expect([await does(queue.remove()), await does(queue.remove())]).toEqual([0, 0])
  await scene.takeOver()
  expect(await names()).toEqual(['r'])
})

test('remove - lets the id of a duplicate from the inbox find the outcome', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  await scene.stop()
  await does(queue.add('work', 1, { id: 'a', delayMs: HOUR_MS }))
  const duplicate = await does(queue.add('work', 2, { id: 'a' }))
  await scene.start()
  expect(await does(queue.remove())).toBe(1)
  expect(await scene.endOf(duplicate)).toBe('TASK_CANCELLED')
})
