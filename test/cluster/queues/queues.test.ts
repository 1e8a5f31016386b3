// @module-tag ci

import { connectCluster, type QueueFailure } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 8, threads: 1 }
const DAY_MS = 86_400_000

describe('queues on two nodes', () => {
  let scene: TaskCluster
  beforeAll(async () => void (scene = await TaskCluster.start(NODE, NODE)))
  afterAll(() => scene[Symbol.asyncDispose]())
  const starts = (trace: string) => scene.lines(trace).flatMap(line => /^start (.*)/.exec(line)?.[1] ?? [])

  test('a task has a result, which another process finds by its id', async () => {
    const task = await scene.cluster.queue('plain').add('context')
    const seen = { jobId: task.id, taskId: task.id, index: 0, queue: 'plain', attempt: 1 }
    expect(await task.result()).toEqual(seen)
    await using other = await connectCluster({ connect: scene.connect })
    expect(await other.task(task.id).result()).toEqual(seen)
    expect(await other.task(task.id).info()).toMatchObject({ state: 'succeeded', attempts: 1, result: seen })
    await expect(other.task('999-1').result()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    expect(() => other.task('nonsense')).toThrow("'nonsense' is not the id of a task")
  })

  test('rich values, tabs and line breaks arrive intact', async () => {
    const input = { text: 'a\tb\nc\u2028😀', at: new Date(5), big: 2n ** 70n }
    const task = await scene.cluster.queue('rich').add('echo', input, { encoding: 'rich' })
    expect(await task.result()).toEqual(input)
  })

  test('an encoding among the defaults, or in a task of addMany, is used', async () => {
    const [input, rich] = [new Map([[1, 2]]), { encoding: 'rich' } as object]
    const first = await scene.cluster.queue('rich', { defaults: rich }).add('echo', input)
    const [second] = await scene.cluster.queue('rich').addMany([{ task: 'echo', input, ...rich }])
    expect([await first.result(), await second!.result()]).toEqual([input, input])
  })

  test('a default dedupMs applies to the adds with a dedupKey', async () => {
    const queue = scene.cluster.queue('remembering', { defaults: { dedupMs: DAY_MS } })
    expect(await (await queue.add('echo', 1, { dedupKey: 'k' })).result()).toBe(1)
    expect(await queue.add('echo', 2, { dedupKey: 'k' })).toMatchObject({ isDuplicate: true })
    expect(await (await queue.add('echo', 3)).result()).toBe(3)
  })

  test('schemas that could check nothing are refused', () => {
    const open = (schemas: unknown) => () => scene.cluster.queue('unchecked', { schemas } as never)
    expect(open(z.number())).toThrow('schemas must name the task of each schema')
    expect(open({ echo: Number })).toThrow("the schema of 'echo' is no Standard Schema")
  })

  test('a misspelt name among the schemas refuses the add, and null accepts any input', async () => {
    const queue = scene.cluster.queue('misspelt', { schemas: { ecko: z.number(), repeat: null } })
    await expect(queue.add('echo', 'text')).rejects.toThrow("schemas names ecko, repeat, but not 'echo'")
    expect(await (await queue.add('repeat', 2)).result()).toBe('xx')
  })

  test('an order key keeps its order across retries', { tags: ['quick'] }, async () => {
    const trace = scene.path('ordered')
    const queue = scene.cluster.queue('ordered', { defaults: { orderKey: 'k', backoff: { delayMs: 20 } } })
    const tasks = await queue.addMany(
      ['a', 'b', 'c'].map(name => ({
        task: 'traced',
        input: { trace, name, failures: name === 'a' ? 2 : 0 },
      })),
    )
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual(['a', 'b', 'c'])
    expect(scene.lines('ordered')).toEqual(
      ['a', 'a', 'a', 'b', 'c'].flatMap(name => [`start ${name}`, `end ${name}`]),
    )
  })

  test('keys take turns, within the concurrency of the queue', async () => {
    const trace = scene.path('turns')
    const queue = scene.cluster.queue('turns')
    await queue.configure({ concurrency: 1, isPaused: true })
    const names = ['big1', 'big2', 'big3', 'big4', 'small1', 'small2']
    await queue.addMany(
      names.map(name => ({ task: 'traced', input: { trace, name }, key: name.slice(0, -1) })),
    )
    expect(await queue.stats()).toMatchObject({ waiting: 6, running: 0, settings: { isPaused: true } })
    await queue.resume()
    await queue.drained()
    expect(scene.lines('turns')).toEqual(
      ['big1', 'small1', 'big2', 'small2', 'big3', 'big4'].flatMap(name => [`start ${name}`, `end ${name}`]),
    )
  })

  test('the limits of one key do not hold up another key', async () => {
    const [trace, gate] = [scene.path('limits'), scene.path('limits-gate')]
    const queue = scene.cluster.queue('limits')
    await queue.configure({ keyConcurrency: 2, keyRateLimit: { max: 3, durationMs: DAY_MS } })
    await queue.addMany(
      [1, 2, 3, 4].map(n => ({ task: 'traced', input: { trace, name: `a${n}`, gate }, key: 'a' })),
    )
    await (await queue.add('echo', 1, { key: 'b' })).result()
    expect(await queue.stats()).toMatchObject({ running: 2, waiting: 2 })
    scene.write('limits-gate')
    await eventually(async () =>
      expect(await queue.stats()).toMatchObject({ running: 0, waiting: 1, succeeded: 4 }),
    )
    await queue.configure({ keyRateLimit: null })
    await queue.drained()
    expect(starts('limits')).toHaveLength(4)
  })

  test('tasks with a rate limit do not gather behind busy slots', { tags: ['quick'] }, async () => {
    const input = { trace: scene.path('paced'), name: 'p', gate: scene.path('paced-gate') }
    const queue = scene.cluster.queue('paced')
    await queue.configure({ rateLimit: { max: 100, durationMs: DAY_MS } })
    await queue.addMany(Array.from({ length: 30 }, () => ({ task: 'traced', input })))
    await eventually(() => expect(starts('paced')).toHaveLength(NODE.slots))
    const stats = await queue.stats()
    scene.write('paced-gate')
    await queue.drained()
    expect(stats).toMatchObject({ running: NODE.slots, waiting: 30 - NODE.slots })
  })

  test(
    'a duplicate stands for the first task, also for a period after its end',
    { tags: ['quick'] },
    async () => {
      const queue = scene.cluster.queue('dedup')
      const first = await queue.add('echo', 1, { dedupKey: 'k', dedupMs: DAY_MS })
      await first.result()
      const second = await queue.add('echo', 2, { dedupKey: 'k' })
      expect([second.id, second.isDuplicate, await second.result()]).toEqual([first.id, true, 1])
      await (await queue.add('echo', 3, { dedupKey: 'short' })).result()
      expect(await (await queue.add('echo', 4, { dedupKey: 'short' })).result()).toBe(4)
    },
  )

  test('debouncing replaces a waiting task, and never loses the last change', async () => {
    const [trace, gate] = [scene.path('debounce'), scene.path('debounce-gate')]
    const queue = scene.cluster.queue('debounce', { defaults: { debounceKey: 'page' } })
    const running = await queue.add('traced', { trace, name: 'first', gate })
    await eventually(() => expect(starts('debounce')).toEqual(['first']))
    const replaced = await queue.add('traced', { trace, name: 'second' })
    const early = replaced.result()
    await queue.add('traced', { trace, name: 'last' })
    scene.write('debounce-gate')
    expect(await Promise.all([running.result(), early, replaced.result()])).toEqual(['first', 'last', 'last'])
    expect(scene.lines('debounce')).toEqual(['start first', 'end first', 'start last', 'end last'])
  })

  test(
    'a dead letter keeps its input and error, and runs again on request',
    { tags: ['quick'] },
    async () => {
      const queue = scene.cluster.queue('dead')
      const failures: QueueFailure[] = []
      const following = (async () => {
        for await (const failure of queue.failures()) if (failures.push(failure) === 4) break
      })()
      const input = scene.path('needed')
      const tasks = await queue.addMany([1, 2].map(() => ({ task: 'needsFile', input, attempts: 2 })))
      for (const task of tasks)
        await expect(task.result()).rejects.toMatchObject({ code: 'TASK_FAILED', error: { code: 'MISSING' } })
      await following
      expect(
        failures
          .filter(({ id }) => id === tasks[0]!.id)
          .map(({ attempt, retryAtMs }) => [attempt, retryAtMs !== undefined]),
      ).toEqual([
        [1, true],
        [2, false],
      ])
      const page = await queue.list({ state: 'dead', limit: 1 })
      expect(page.tasks).toMatchObject([
        { id: tasks[0]!.id, input, attempts: 2, error: { message: 'no file' } },
      ])
      expect(await queue.list({ state: 'dead', after: page.next })).toMatchObject({
        tasks: [{ id: tasks[1]!.id }],
        next: undefined,
      })
      scene.write('needed')
      expect(await tasks[0]!.retry()).toBe(true)
      expect(await queue.retryDead()).toBe(1)
      expect(await Promise.all(tasks.map(task => task.result()))).toEqual(['found', 'found'])
    },
  )

  test('each attempt has a higher fencing token', async () => {
    const queue = scene.cluster.queue('tokens')
    const failures = queue.failures()
    await queue.add('traced', { trace: scene.path('tokens'), name: 't', failures: 2 })
    const tokens = [await failures.next(), await failures.next()].map(({ value }) =>
      BigInt(value.error.fields.fence),
    )
    await failures.return!()
    expect(tokens[1]).toBeGreaterThan(tokens[0]!)
  })

  test('cancelling ends a delayed task and aborts a running one', async () => {
    const queue = scene.cluster.queue('cancel')
    const delayed = await queue.add('echo', 1, { at: new Date(Date.now() + DAY_MS) })
    const running = await queue.add('traced', {
      trace: scene.path('cancel'),
      name: 'r',
      gate: scene.path('never'),
    })
    await eventually(() => expect(starts('cancel')).toEqual(['r']))
    expect(await queue.stats()).toMatchObject({ delayed: 1, running: 1 })
    for (const task of [delayed, running]) {
      expect([await task.cancel(), await task.cancel()]).toEqual([true, false])
      await expect(task.result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
    }
    expect(await queue.stats()).toMatchObject({ delayed: 0, running: 0, cancelled: 2, bytes: 0 })
  })

  test('a full queue refuses, holds up no other queue, and takes waiting adds when it drains', async () => {
    const queue = scene.cluster.queue('full')
    await queue.configure({ maxBytes: 2_000, isPaused: true })
    // The short wait below leaves no time for a leader to load the queues.
    await queue.stats()
    const tasks = Array.from({ length: 5 }, (_, n) => ({ task: 'echo', input: String(n).repeat(1_000) }))
    const impatient = scene.cluster.queue('full', { waitMs: 500 })
    await expect(impatient.addMany(tasks)).rejects.toMatchObject({
      code: 'PARTLY_ADDED',
      added: { length: 2 },
      cause: { code: 'QUEUE_FULL' },
    })
    await expect(impatient.add('echo')).rejects.toThrow(
      "the queue 'full' is full: its tasks and dead letters have reached its maxBytes of 2000",
    )
    const waiting = queue.addMany(tasks)
    await (await scene.cluster.queue('beside').add('echo')).result()
    await queue.resume()
    expect(await Promise.all((await waiting).map(task => task.result()))).toEqual(
      tasks.map(({ input }) => input),
    )
  })

  test('a task that no node knows blocks nothing, and the queue says why it waits', async () => {
    const queue = scene.cluster.queue('unknown')
    await queue.add('later')
    expect(await (await queue.add('echo', 1)).result()).toBe(1)
    await eventually(async () =>
      expect((await queue.stats()).tasks[0]!.stalled).toContain("no node has the task 'later'"),
    )
  })

  test('bad input gets one clear sentence, and adds nothing', async () => {
    const queue = scene.cluster.queue('checked', { schemas: { echo: z.object({ size: z.number() }) } })
    await expect(queue.add('echo', { size: 'x' })).rejects.toThrow(/^the input of 'echo' is invalid: size: /)
    await expect(queue.add('echo', { size: 1 }, { delay: 5 } as never)).rejects.toThrow("use 'delayMs'")
    await expect(queue.add('echo', { size: 1 }, { orderKey: '' })).rejects.toThrow('orderKey is empty')
    await expect(
      queue.addMany([
        { task: 'echo', input: { size: 1 } },
        { task: 'echo', input: {} },
      ]),
    ).rejects.toThrow(/^task 1 of addMany/)
    await expect(queue.configure({ concurrency: 0 })).rejects.toThrow('concurrency is 0; it must be')
    expect(() => scene.cluster.queue('a/b')).toThrow('cannot be the name of a queue')
    expect(await queue.stats()).toMatchObject({ added: 0 })
  })
})

test('queues - adding works while no node runs, and one node then runs everything in order', async () => {
  await using scene = await TaskCluster.start()
  const queue = scene.cluster.queue('early')
  await queue.configure({ retentionMs: DAY_MS })
  const tasks = []
  for (const name of ['a', 'b', 'c', 'a'])
    tasks.push(
      await queue.add('traced', { trace: scene.path('trace'), name }, { orderKey: 'k', dedupKey: name }),
    )
  await expect(queue.stats({ timeoutMs: 20 })).rejects.toMatchObject({ code: 'NO_QUEUE_LEADER' })
  await scene.join(NODE)
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual(['a', 'b', 'c', 'a'])
  expect(scene.lines('trace')).toEqual(['a', 'b', 'c'].flatMap(name => [`start ${name}`, `end ${name}`]))
  expect(await queue.stats()).toMatchObject({ added: 3, settings: { retentionMs: DAY_MS } })
})

test('queues - the next leader has the tasks, the outcomes and the totals, also from folded pages', async () => {
  await using scene = await TaskCluster.start(NODE, NODE, NODE)
  const queue = scene.cluster.queue('kept')
  const text = (n: number) => `${n}`.padEnd(2_000, 'ü')
  const delayed = await queue.add('echo', 'tomorrow', { delayMs: DAY_MS, orderKey: 'k' })
  const behind = await queue.add('echo', 'behind', { orderKey: 'k' })
  const tasks = await queue.addMany(
    Array.from({ length: 1_500 }, (_, n) => ({ task: 'echo', input: text(n) })),
  )
  await Promise.all(tasks.map(task => task.result()))
  const running = await queue.add('traced', {
    trace: scene.path('trace'),
    name: 'adopted',
    gate: scene.path('gate'),
  })
  await eventually(() => expect(scene.lines('trace')).toEqual(['start adopted']))
  expect((await scene.cluster.zk.getChildren('/conclave/default/queues/pages')).children).not.toEqual([])

  await scene.nodes.find(({ role }) => role === 'leader')!.close()
  scene.write('gate')
  expect(await running.result()).toBe('adopted')
  expect(scene.lines('trace')).toEqual(['start adopted', 'end adopted'])
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual(tasks.map((_, n) => text(n)))
  expect(await queue.stats()).toMatchObject({ delayed: 1, waiting: 1, succeeded: 1_501, added: 1_503 })
  await delayed.cancel()
  expect(await behind.result()).toBe('behind')
})
