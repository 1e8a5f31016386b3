// @module-tag ci

import { expect, test } from 'vitest'
import { FOLD_SHARE, MAX_QUEUES, TASK_BYTES } from '../../src/queues/model/limits.ts'
import { bulkSteps } from '../../src/queues/model/bulk-steps.ts'
import { DAY_MS, KIB, MIB, noise, pageBytes, smallWorld } from '../support/queues/capacity.ts'

const DELAYED = { delayMs: DAY_MS }

test('pages - hold little more than the capacity, although each second task has ended', async () => {
  await using world = await smallWorld({ bytes: 4 * MIB })
  const queue = world.producers[0]!.queue()
  let mostBytes = 0
  // Four tasks fill a page, so no page is ever less than half live.
  while ((await world.passing(queue.stats())).bytes < 3.5 * MIB) {
    const tasks = Array.from({ length: 8 }, () => ({ task: 'work', input: noise(60_000), ...DELAYED }))
    const added = await world.passing(queue.addMany(tasks))
    await world.advance(2_500)
    await world.passing(Promise.all(added.filter((_, at) => at % 2 === 1).map(task => task.cancel())))
    await world.advance(2_500)
    mostBytes = Math.max(mostBytes, await pageBytes(world))
  }
  expect(mostBytes).toBeGreaterThan(3.5 * MIB)
  expect(mostBytes).toBeLessThan(4.25 * MIB)
})

test('size of a queue - counts the bytes of keys, and not their characters', async () => {
  await using world = await smallWorld({})
  const sizeWith = async (name: string, character: string): Promise<number> => {
    const queue = world.producers[0]!.queue(name)
    const key = character.repeat(512)
    await world.passing(queue.add('work', 1, { ...DELAYED, key, orderKey: key, dedupKey: key }))
    return (await world.passing(queue.stats())).bytes
  }
  const plain = await sizeWith('plain', 'a')
  expect((await sizeWith('japanese', '待')) - plain).toBe(3 * 512 * 2)
  expect((await sizeWith('escaped', '\u0001')) - plain).toBe(3 * 512 * 5)
})

test('outcomes - of a queue with large results evict only each other', async () => {
  await using world = await smallWorld({ bytes: 8 * MIB })
  const producer = world.producers[0]!
  const small = producer.add({ queue: 'small' })
  const large = Array.from({ length: 30 }, () => producer.add({ padding: noise(100 * KIB) }))
  await world.until(() => large.some(({ result }) => result === undefined) && 'tasks run')
  await world.advance(5_000)
  expect(await pageBytes(world)).toBeLessThanOrEqual(MIB)
  expect(await world.passing(small.task!.info())).toMatchObject({ state: 'succeeded' })
  expect(await world.passing(large.at(-1)!.task!.info())).toMatchObject({ state: 'succeeded' })
  await expect(world.passing(large[0]!.task!.info())).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
})

test('maxBytes - takes a task one byte below it, and none at it', async () => {
  await using world = await smallWorld({})
  const queue = world.producers[0]!.queue('q', 200)
  const add = (): Promise<unknown> => world.passing(queue.add('work', '待'.repeat(1_000), DELAYED))
  await add()
  const { bytes } = await world.passing(queue.stats())
  expect(bytes).toBe(3_002 + TASK_BYTES)
  await world.passing(queue.configure({ maxBytes: bytes }))
  await expect(add()).rejects.toThrow(`its tasks and dead letters have reached its maxBytes of ${bytes}`)
  await world.passing(queue.configure({ maxBytes: bytes + 1 }))
  await add()
})

test('tasks of the cluster - are refused at the limit, except in a small queue', async () => {
  await using world = await smallWorld({ tasks: 1_000, bytes: MIB })
  const producer = world.producers[0]!
  const tasks = Array.from({ length: 1_001 }, () => ({ task: 'work', input: 1, ...DELAYED }))
  await expect(world.passing(producer.queue('q', 200).addMany(tasks))).rejects.toThrow(
    /only 1000 of 1001 tasks were added: .* the cluster's limit of 1000 tasks, and the cluster has no store: see 'conclave store set'$/,
  )
  await world.passing(producer.queue('small', 200).add('work', 1, DELAYED))
})

test('remembered dedup keys - are counted, are named when they fill the queue, and expire', async () => {
  await using world = await smallWorld({})
  const producer = world.producers[0]!
  const queue = producer.queue('q', 200)
  const adds = ['a', 'b', 'c'].map(key => producer.add({ dedupKey: key + '待'.repeat(300), dedupMs: 20_000 }))
  await world.until(() => adds.some(({ result }) => result === undefined) && 'tasks run')
  const { bytes, rememberedKeys } = await world.passing(queue.stats())
  expect(rememberedKeys).toBe(3)
  await world.passing(queue.configure({ maxBytes: bytes }))
  await expect(world.passing(queue.add('work'))).rejects.toThrow(
    `is full: its dedup keys of ended tasks (3, with ${bytes} bytes, kept for dedupMs) have reached its maxBytes`,
  )
  await world.advance(20_000)
  expect(await world.passing(queue.stats())).toMatchObject({ bytes: 0, rememberedKeys: 0 })
})

test('queues of the cluster - are refused above their limit', async () => {
  await using world = await smallWorld({})
  const producer = world.producers[0]!
  const add = (name: string): Promise<unknown> => producer.queue(name, 200).add('work', 1, DELAYED)
  await world.passing(
    Promise.all(Array.from({ length: MAX_QUEUES }, (_, at) => add(at === 0 ? 'q' : `待${at}`))),
  )
  // A refusal after the wait would never come.
  const patient = producer.queue('one more', Infinity)
  await expect(world.passing(patient.add('work'))).rejects.toMatchObject({
    code: 'QUEUE_FULL',
    retryable: false,
    message: `the queue 'one more' cannot take this task: the cluster has 1000 queues with tasks or settings; use fewer names, or remove a queue`,
  })
})

test('retryDead - gives each fold only a part of the dead letters', async () => {
  await using world = await smallWorld({ bytes: 4 * MIB })
  const producer = world.producers[0]!
  const queue = producer.queue()
  const adds = Array.from({ length: 20 }, () =>
    producer.add({ attempts: 1, failures: 9, padding: noise(30 * KIB) }),
  )
  await world.until(() => adds.some(({ result }) => result === undefined) && 'tasks run')
  await world.passing(queue.pause())
  await world.advance(3_000)
  const steps = bulkSteps(request => producer.connection.askCurrent(request), {
    action: 'retry',
    queue: 'q',
    filter: {},
    by: 'ann',
  })
  const first = (await world.passing(steps.next())).value as number
  expect(first).toBeGreaterThan(0)
  expect(first * 60 * KIB).toBeLessThan(FOLD_SHARE * 4 * MIB + 60 * KIB)
  expect(first + (await world.passing(queue.retryDead()))).toBe(20)
})
