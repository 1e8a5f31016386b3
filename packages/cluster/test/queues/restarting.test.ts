// @module-tag ci

import { expect, test } from 'vitest'
import { startScene } from '../support/queues/control-scene.ts'

const HOUR_MS = 3_600_000

test('restart - lets a loop record more entries than a journal takes, under one id and order key', async () => {
  await using scene = await startScene(async (round: number, { step, restart }) => {
    if (round < 0) return 'behind'
    await Promise.all(Array.from({ length: 300 }, (_, at) => step(`poll ${at}`, () => round)))
    return round < 3 ? restart(round + 1) : round
  })
  const { queue, does } = scene
  const task = await does(queue.add('work', 0, { id: 'loop', orderKey: 'k', attempts: 1 }))
  await scene.endOf(await does(queue.add('work', -1, { orderKey: 'k' })))
  expect(scene.begun).toEqual([0, 1, 2, 3, -1])
  const info = await does(queue.task('loop').info())
  expect(info).toMatchObject({ id: task.id, result: 3, restarts: 3 })
  expect(info.steps.map(({ value }) => value)).toEqual(Array(300).fill(3))
})

test('restart - waits for its delay under the next leader, and counts even if the task does not wait for it', async () => {
  await using scene = await startScene((round: number, { restart }) => {
    if (round === 0) void restart(1, { delayMs: HOUR_MS })
    return round
  })
  const { queue, does, world } = scene
  const task = await does(queue.add('work', 0))
  await world.advance(1_000)
  await scene.takeOver()
  expect(await does(task.info())).toMatchObject({ state: 'delayed', input: 1, steps: [], attempts: 0 })
  await does(task.runNow())
  expect(await scene.endOf(task)).toBe(1)
  expect(await does(queue.stats())).toMatchObject({ added: 1, succeeded: 1, retried: 0, bytes: 0 })
})

test('restart - keeps each unread event once and in order, also the event of a wait that has lost a race', async () => {
  await using scene = await startScene(async (got: unknown[], { waitFor, sleep, restart }) => {
    const value = await Promise.race([waitFor('item'), sleep('idle', 5_000).then(() => 'idle')])
    return got.length === 3 ? [...got, value] : restart([...got, value])
  })
  const { queue, does, world } = scene
  const task = await does(queue.add('work', []))
  await world.advance(1_000)
  await does(queue.pause())
  await world.advance(10_000)
  for (const value of [1, 2, 3]) await does(task.send('item', value))
  await does(queue.resume())
  expect(await scene.endOf(task)).toEqual(['idle', 1, 2, 3])
})

test('restart - lets the children go on, and a cancellation still reaches them', async () => {
  await using scene = await startScene((round: number, { spawn, sleep, restart }) => {
    if (round >= 2) return sleep('nap', round * HOUR_MS)
    void spawn('child', 'work', 2 + 10 * round)
    return restart(round === 0 ? 1 : 24)
  })
  const { queue, does, world } = scene
  const task = await does(queue.add('work', 0))
  await world.advance(1_000)
  await scene.takeOver()
  await scene.skip(3 * HOUR_MS)
  await world.advance(5_000)
  expect(await does(queue.stats())).toMatchObject({ parked: 2, succeeded: 1 })
  await does(task.cancel())
  expect(await does(queue.stats())).toMatchObject({ parked: 0, cancelled: 2, bytes: 0 })
})

test('restart - of a child gives its parent the result of the last round', async () => {
  await using scene = await startScene((round: number | null, { spawn, restart }) => {
    if (round === null) return spawn('loop', 'work', 0)
    return round < 2 ? restart(round + 1) : round
  })
  expect(await scene.endOf(await scene.does(scene.queue.add('work', null)))).toBe(2)
})

test('restart - refuses a wrong option', async () => {
  await using scene = await startScene((_, { restart }) => restart(1, { delayMs: -1 }))
  const task = await scene.does(scene.queue.add('work', null))
  await expect(scene.does(task.result())).rejects.toThrow('delayMs is -1')
})
