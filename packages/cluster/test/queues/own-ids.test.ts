// @module-tag ci

import { codeOf } from '@conclave/core'
import { expect, test } from 'vitest'
import { startScene } from '../support/queues/control-scene.ts'

const HOUR_MS = 3_600_000

test('own id - names a task while it or its outcome is kept, also under the next leader', async () => {
  await using scene = await startScene()
  const { queue, does, producer } = scene
  const first = await does(queue.add('work', 1, { id: 'order-17', delayMs: 1_000 }))
  const again = async () => JSON.stringify(await does(queue.add('work', 2, { id: 'order-17' })))
  const duplicate = JSON.stringify({ id: first.id, isDuplicate: true })
  expect(await again()).toBe(duplicate)
  expect(await scene.endOf(queue.task('order-17'))).toBe(1)
  await scene.takeOver()
  await scene.skip(HOUR_MS - 60_000)
  expect(await again()).toBe(duplicate)
  expect(await does(queue.task('order-17').info())).toMatchObject({ id: first.id, ownId: 'order-17' })
  expect((await does(queue.list({ key: 'order-17', state: 'succeeded' }))).tasks).toMatchObject([
    { id: first.id },
  ])
  expect(await scene.endOf(producer.queue('r').task('order-17'))).toBe('TASK_NOT_FOUND')

  await scene.skip(60_000)
  expect(await scene.endOf(queue.task('order-17'))).toBe('TASK_NOT_FOUND')
  expect(await does(queue.stats())).toMatchObject({ rememberedKeys: 0, bytes: 0 })
  await again()
  expect(await scene.endOf(queue.task('order-17'))).toBe(2)
})

test('own id - stays taken by a dead letter and a cancelled task, and is free after a discard', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  const isTaken = async (id: string) => (await does(queue.add('work', 0, { id }))).isDuplicate
  await scene.endOf(await does(queue.add('work', 'bad', { id: 'dead' })))
  await does(queue.add('work', 1, { id: 'cancelled', delayMs: HOUR_MS, dedupKey: 'k', dedupMs: HOUR_MS }))
  expect(await does(queue.task('cancelled').cancel())).toBe(true)
  await scene.takeOver()
  expect([await isTaken('dead'), await isTaken('cancelled')]).toEqual([true, true])
  expect((await does(queue.add('work', 2, { dedupKey: 'k' }))).isDuplicate).toBe(false)
  expect(await does(queue.task('dead').discard())).toBe(true)
  expect(await isTaken('dead')).toBe(false)
})

test('own id - and a dedup key each last for their own time', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  const first = await does(queue.add('work', 1, { id: 'a', dedupKey: 'k', dedupMs: 2 * HOUR_MS }))
  await scene.endOf(first)
  expect((await does(queue.add('work', 2, { id: 'b', dedupKey: 'k' }))).id).toBe(first.id)
  expect(await scene.endOf(queue.task('b'))).toBe('TASK_NOT_FOUND')
  await scene.skip(HOUR_MS)
  expect((await does(queue.add('work', 3, { dedupKey: 'k' }))).isDuplicate).toBe(true)
  await does(queue.add('work', 4, { id: 'a', delayMs: 2 * HOUR_MS }))
  await scene.takeOver()
  await scene.skip(2.5 * HOUR_MS)
  expect(await scene.endOf(queue.task('a'))).toBe(4)
})

test('own id - of a debounced task stands for the task that has replaced it', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  for (const id of ['a', 'b', 'a'])
    await does(queue.add('work', id, { id, debounceKey: 'k', delayMs: 5_000 }))
  expect(await scene.endOf(queue.task('a'))).toBe('b')
  expect(scene.begun).toEqual(['b'])
})

test("own id - wins over Conclave's id in its queue, and never in the cluster", async () => {
  await using scene = await startScene()
  const { queue, does, producer } = scene
  const plain = await does(queue.add('work', 'plain'))
  expect(await scene.endOf(plain)).toBe('plain')
  expect(await scene.endOf(queue.task(plain.id))).toBe('plain')
  expect(await scene.endOf(producer.queue('r').task(plain.id))).toBe('TASK_NOT_FOUND')
  await does(queue.add('work', 'named', { id: plain.id }))
  expect(await scene.endOf(queue.task(plain.id))).toBe('named')
  expect(await scene.endOf(producer.task(plain.id))).toBe('plain')
})

test('own id - takes adds and events without a leader, and its result waits for one', async () => {
  await using scene = await startScene((_, { waitFor }) => waitFor('paid'))
  const { queue, does, world } = scene
  await scene.stop()
  const other = (await world.addProducer()).queue()
  const adds = [
    await does(queue.add('work', 1, { id: 'a/b' })),
    await does(other.add('work', 2, { id: 'a/b' })),
  ]
  await does(other.task('a/b').send('paid', 17))
  const result = other.task('a/b').result()
  await world.advance(40_000)
  await scene.start()
  expect(await does(Promise.all([result, ...adds.map(each => each.result())]))).toEqual([17, 17, 17])
  expect(new Set(scene.begun)).toEqual(new Set([1]))
  expect(await does(queue.task('a/b').send('paid').catch(codeOf))).toBe('TASK_NOT_FOUND')
})

test('format - the address, the log and the inbox name version 3', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  const { keeper, inbox } = world.layout.queues
  expect(await scene.endOf(await does(queue.add('work', 2)))).toBe(2)
  expect(JSON.parse(String((await world.zk.getData(keeper)).data)).queueFormat).toBe(3)
  expect(String((await world.zk.getData(world.layout.queues.commit(0, 0))).data)).toMatch(
    /^{"crc": "\w+","format":3,/,
  )

  await scene.stop()
  for (const id of [undefined, 'a', undefined]) await does(queue.add('work', 3, { id }))
  const names = [...(await world.zk.getChildren(inbox)).children].sort()
  const frames = await Promise.all(names.map(name => world.zk.getData(`${inbox}/${name}`)))
  expect(frames.map(({ data }) => JSON.parse(String(data).split('\n')[0]!).format)).toEqual([3, 3, 3])
})

test('own id - of ended tasks can fill a queue, and the error says so', async () => {
  await using scene = await startScene()
  const { does, producer } = scene
  const queue = producer.queue('q', 100)
  await does(queue.configure({ maxBytes: 100 }))
  await scene.endOf(await does(queue.add('work', 1, { id: 'a' })))
  await expect(does(queue.add('work', 2))).rejects.toThrow('its own ids and dedup keys of ended tasks (1,')
  expect((await does(queue.add('work', 2, { id: 'a' }))).isDuplicate).toBe(true)
})

test('own id - has 1 to 512 printable characters, and only an add takes it', async () => {
  await using scene = await startScene((_, { spawn }) => spawn('child', 'work', 1, { id: 'a' } as never))
  const { queue, does } = scene
  for (const id of ['', 'x'.repeat(513), 'a\nb', '\ud800', 17 as never]) {
    await expect(queue.add('work', 1, { id })).rejects.toThrow('it must be a string of 1 to 512 characters')
    await expect(queue.addMany([{ task: 'work', input: 1, id }])).rejects.toThrow('it must be a string of 1')
    expect(() => queue.task(id)).toThrow('it must be a string of 1 to 512 characters')
  }
  await does(queue.addMany([{ task: 'work', input: 1, id: 'x'.repeat(512), attempts: 1 }]))
  await expect(does(queue.task('x'.repeat(512)).result())).rejects.toThrow('spawn takes no id')
})

test('own id - from the inbox is found by another process before the leader has heard of the frame', async () => {
  await using scene = await startScene((_, { waitFor }) => waitFor('paid'))
  const { queue, does, world } = scene
  const cutOff = await world.addProducer()
  cutOff.toPeers.hold()
  await does(queue.pause())
  const afterAdd = async <T>(id: string, call: () => Promise<T>): Promise<T> => {
    const { toServer } = world.leader!
    await does(cutOff.queue().add('work'))
    await world.advance(500)
    toServer.hold('in')
    await does(cutOff.queue().add('work', null, { id }))
    world.later(100, () => toServer.heal())
    return does(call())
  }
  await afterAdd('a', () => queue.task('a').send('paid', 1))
  expect(await afterAdd('b', () => queue.task('b').info())).toMatchObject({ ownId: 'b' })
  expect(await afterAdd('c', () => queue.cancelAll({ key: 'c' }))).toBe(1)
  await does(queue.resume())
  expect(await scene.endOf(queue.task('a'))).toBe(1)
})
