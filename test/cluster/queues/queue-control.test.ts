import { eventually } from '@conclave/testing'
import { testCluster, type TestCluster } from 'conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

const tasks = new URL('../support/control-tasks.js', import.meta.url)
const LARGE = 'x'.repeat(300_000)
const DAY_MS = 86_400_000
let local: TestCluster

beforeAll(async () => void (local = await testCluster({ tasks })))
afterAll(() => local.close())

test('control - a large input replaces a small one and the reverse, and counts towards the queue', async () => {
  const queue = local.cluster.queue('large')
  await queue.pause()
  const task = await queue.add('charge', 'small', { id: 'a' })
  await task.change({ input: `bad${LARGE}` })
  expect(await task.info()).toMatchObject({ inputBytes: LARGE.length + 5 })
  expect((await queue.stats()).bytes).toBeGreaterThan(LARGE.length)
  await task.change({ input: 'bad' })
  expect((await queue.stats()).bytes).toBeLessThan(2_000)
  await queue.resume()
  await expect(task.result()).rejects.toThrow('refused: bad')
  await local.cluster.task('large/a').retry({ input: LARGE })
  expect(await task.result()).toEqual({ ownId: 'a', first: 'bad', chars: LARGE.length })
})

test('control - a new input keeps the rich encoding of its task', async () => {
  const queue = local.cluster.queue('rich')
  const task = await queue.add('richLoop', 1n, { encoding: 'rich', delayMs: DAY_MS })
  await task.change({ input: 2n, delayMs: 0 })
  expect(await task.result()).toEqual(new Set([2n]))
})

test('restart - takes a large input, and each round gets new jobs', async () => {
  const task = await local.cluster.queue('rounds').add('rounds', { text: LARGE, seen: [] })
  expect(await task.result()).toEqual({ seen: [1, 2, 3], chars: LARGE.length })
  await eventually(async () => (await local.cluster.status()).jobs.length === 0)
})

test('restart - is refused inside of a step', async () => {
  const task = await local.cluster.queue('rounds').add('restartsInStep', null)
  await expect(task.result()).rejects.toThrow("restart is inside the step 'outer'")
})

test('remove - refuses the queue of a schedule, and leaves a worker ready for the next add', async () => {
  const { cluster } = local
  const queue = cluster.queue('removed')
  await using _worker = await queue.work({ greet: (name: string) => `hello ${name}` })
  await cluster.schedule('yearly', '0 0 1 1 *', 'greet', 'all', { queue: 'removed' })
  const waiting = await queue.add('greet', 'Ada', { id: 'a', delayMs: DAY_MS })
  await expect(queue.remove()).rejects.toThrow("the schedule 'yearly' adds to the queue 'removed'")
  await cluster.schedules.remove('yearly')
  expect(await queue.remove()).toBe(1)
  await expect(waiting.result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
  expect((await cluster.queues.list()).map(({ name }) => name)).not.toContain('removed')
  expect(await (await queue.add('greet', 'Bob', { id: 'a' })).result()).toBe('hello Bob')
})
