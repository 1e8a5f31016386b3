// @module-tag ci

import { expect, test } from 'vitest'
import { DURATION_BOUNDS_MS, type QueueFailure } from '../../src/queues/model/views.ts'
import type { ListTasksOptions, Queue } from '../../src/queues/client/queue.ts'
import { queuesOf } from '../../src/queues/client/queues.ts'
import { startScene } from '../support/queues/scene.ts'

const HOUR_MS = 3_600_000
const QUICK = { serial: -1, runMs: 0, failures: 0 }
const RARELY = { foldLimits: { commits: 1e6, bytes: 1e9, ageMs: HOUR_MS } }

async function pagesOf(queue: Queue, options: ListTasksOptions): Promise<string[][]> {
  const pages: string[][] = []
  for (let after: string | undefined; pages.length === 0 || after !== undefined;) {
    const { tasks, next } = await queue.list({ ...options, after })
    pages.push(tasks.map(({ id }) => id))
    after = next
  }
  return pages
}

function inPages<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  )
}

function collect(failures: AsyncIterable<QueueFailure>) {
  const seen = { failures: [] as QueueFailure[], hasEnded: false }
  void (async () => {
    for await (const failure of failures) seen.failures.push(failure)
    seen.hasEnded = true
  })()
  return seen
}

test('list - pages through the tasks of one queue in the order of their adds, also if they reuse rows', async () => {
  await using scene = await startScene(2)
  const { queue, producer, pass } = scene
  const many = (count: number, delayMs: (at: number) => number) =>
    Array.from({ length: count }, (_, at) => ({ task: 'work', input: QUICK, delayMs: delayMs(at) }))
  await pass(queue.pause())
  for (const task of await pass(queue.addMany(many(20, () => 0)))) await pass(task.cancel())
  await pass(producer.queue('other').add('work', QUICK, { delayMs: HOUR_MS }))
  const ids = (await pass(queue.addMany(many(30, at => (at % 3 === 0 ? HOUR_MS : 0))))).map(({ id }) => id)

  for (const limit of [1, 2, 15, 29, 30, 1_000])
    expect(await pass(pagesOf(queue, { limit }))).toEqual(inPages(ids, limit))
  const delayed = ids.filter((_, at) => at % 3 === 0)
  expect(await pass(pagesOf(queue, { state: 'delayed', limit: 2 }))).toEqual(inPages(delayed, 2))
  expect((await pass(pagesOf(queue, { state: 'waiting' }))).flat()).toHaveLength(20)
  for (const state of ['running', 'parked', 'dead'] as const)
    expect(await pass(pagesOf(queue, { state }))).toEqual([[]])
})

test.for([
  ['in the log', RARELY],
  ['in pages', undefined],
] as const)(
  'list - pages through the outcomes %s by their ids, also under the next leader',
  async ([, options]) => {
    await using scene = await startScene(2, options)
    const { queue, pass } = scene
    await pass(queue.configure({ deadLetterMs: 0 }))
    const adds = []
    // The later tasks end first.
    for (let at = 0; at < 24; at++)
      adds.push(await scene.add({ delayMs: 2_400 - 100 * at, failures: at % 4 === 0 ? 1 : 0, attempts: 1 }))
    await scene.untilOver(...adds, await scene.add({ queue: 'other' }))
    const idsOf = (failures: number) =>
      adds.filter(add => add.script.failures === failures).map(add => add.task.id)

    for (let term = 0; term < 2; term++) {
      for (const limit of [1, 2, 17, 18])
        expect(await pass(pagesOf(queue, { state: 'succeeded', limit }))).toEqual(inPages(idsOf(0), limit))
      expect(await pass(pagesOf(queue, { state: 'failed' }))).toEqual([idsOf(1)])
      expect(await pass(pagesOf(queue, { state: 'cancelled' }))).toEqual([[]])
      if (term === 0) await scene.replaceLeader()
    }
  },
)

test('list - ends a page at 4 MiB of inputs or results', async () => {
  await using scene = await startScene(2)
  const { queue, pass } = scene
  await pass(queue.pause())
  const adds = []
  for (let at = 0; at < 18; at++) adds.push(await scene.add({ padding: 'x'.repeat(250 * 1024) }))
  const pages = inPages(
    adds.map(({ task }) => task.id),
    16,
  )
  expect(await pass(pagesOf(queue, {}))).toEqual(pages)
  await pass(queue.resume())
  await scene.untilOver(...adds)
  expect(await pass(pagesOf(queue, { state: 'succeeded' }))).toEqual(pages)
})

test('list - refuses bad options in one sentence', async () => {
  await using scene = await startScene(0)
  const refusalOf = (options: object) => scene.queue.list(options).catch((error: Error) => error.message)
  expect(await refusalOf({ state: 'done' })).toBe(
    'state is done; it must be one of waiting, delayed, running, parked, dead, succeeded, failed, cancelled',
  )
  for (const limit of [0, 1.5, 1_001])
    expect(await refusalOf({ limit })).toBe(`limit is ${limit}; it must be a whole number from 1 to 1000`)
  for (const options of [
    { after: 'x1' },
    { after: '1x' },
    { after: '1-2' },
    { after: '12', state: 'failed' },
  ])
    expect(await refusalOf(options)).toBe(`after is '${options.after}'; it must be the field next of a page`)
  expect(await refusalOf({ limits: 1 })).toMatch(/\blist\b.*'limits'/)
})

test('info - has the keys, the input, the error and the times of a task in each state', async () => {
  await using scene = await startScene(2)
  const { world, pass } = scene
  const addedAtMs = world.simulated.clock.wallMs()
  const backoff = { delayMs: 2_000 }
  const add = await scene.add({
    delayMs: 3_000,
    orderKey: 'o',
    key: 'k',
    failures: 2,
    runMs: 500,
    attempts: 2,
    backoff,
  })
  const { task, script } = add
  const common = {
    id: task.id,
    queue: 'q',
    task: 'work',
    addedAtMs,
    orderKey: 'o',
    options: { attempts: 2, backoff },
    key: 'k',
    steps: [],
    history: expect.any(Array),
  }
  const kept = { ...common, input: script }
  expect(await pass(task.info())).toEqual({
    ...kept,
    state: 'delayed',
    attempts: 0,
    dueAtMs: addedAtMs + 3_000,
    waits: [{ reason: 'delay', message: 'the task is not due', untilMs: addedAtMs + 3_000 }],
  })
  await scene.untilBegun(add)
  const startedAtMs = addedAtMs + 3_000
  expect(await pass(task.info())).toEqual({ ...kept, state: 'running', attempts: 0, startedAtMs })

  await world.advance(600)
  const error = { name: 'Error', message: 'scripted' }
  const { dueAtMs, waits, ...delayed } = await pass(task.info())
  expect(waits).toMatchObject([{ reason: 'backoff', untilMs: dueAtMs }])
  expect(delayed).toEqual({ ...kept, state: 'delayed', attempts: 1, error, startedAtMs })
  expect(dueAtMs! - (addedAtMs + 3_500)).toSatisfy((ms: number) => ms >= 1_000 && ms <= 2_000)

  await scene.untilOver(add)
  const endedAtMs = dueAtMs! + 500
  const dead = {
    ...kept,
    state: 'dead',
    attempts: 2,
    startedAtMs: dueAtMs,
    error,
    endedAtMs,
    dueAtMs: endedAtMs + 14 * 24 * HOUR_MS,
  }
  expect(await pass(task.info())).toEqual(dead)
  await expect(pass(task.result())).rejects.toMatchObject({
    name: 'TaskFailedError',
    message: `task ${task.id} has failed: Error: scripted`,
    taskId: task.id,
    error,
  })

  await pass(task.retry())
  const cancelledAtMs = world.simulated.clock.wallMs()
  await pass(task.cancel())
  await scene.replaceLeader()
  expect(await pass(task.info())).toEqual({
    ...common,
    state: 'cancelled',
    attempts: 0,
    startedAtMs: cancelledAtMs,
    endedAtMs: cancelledAtMs,
  })
  await expect(pass(task.result())).rejects.toMatchObject({
    name: 'TaskCancelledError',
    message: `task ${task.id} was cancelled`,
    taskId: task.id,
  })
  expect(JSON.stringify(task)).toBe(JSON.stringify({ id: task.id, isDuplicate: false }))
})

test('stats - have the histograms, the oldest waiting task and the stall of each name', async () => {
  await using scene = await startScene(2)
  const { world, queue, pass } = scene
  await world.advance(2_500)
  await pass(queue.pause())
  const adds = [await scene.add({ runMs: 25 }), await scene.add({ runMs: 26, priority: 1 })]
  await world.advance(300)
  const late = await scene.add({ task: 'unknown', delayMs: 100 })
  await scene.add({ task: 'other', delayMs: HOUR_MS })
  await world.advance(300)
  const byName = async () =>
    Object.fromEntries((await pass(queue.stats())).tasks.map(each => [each.task, each]))
  expect(await pass(queue.stats())).toMatchObject({ waiting: 3, delayed: 1, oldestWaitingMs: 600 })
  expect(await byName()).toMatchObject({
    work: { waiting: 2, added: 2, oldestWaitingMs: 600 },
    unknown: { waiting: 1, oldestWaitingMs: 200 },
    other: { waiting: 0, delayed: 1, oldestWaitingMs: 0 },
  })

  await pass(queue.resume())
  await scene.untilOver(...adds)
  await world.advance(5_000)
  const countsOf = (...bounds: number[]) =>
    [...DURATION_BOUNDS_MS, Infinity].map(bound => bounds.filter(each => each === bound).length)
  const { work, unknown } = await byName()
  expect(work).toMatchObject({ succeeded: 2, oldestWaitingMs: 0 })
  expect(work!.runMs).toEqual({ counts: countsOf(25, 100), sumMs: 51 })
  expect(work!.waitMs).toEqual({ counts: countsOf(1_000, 1_000), sumMs: 1_200 })
  expect([work!.stalled, unknown!.stalled]).toEqual([undefined, expect.stringContaining('unknown')])
  await pass(late.task.cancel())
  expect((await byName())['unknown']!.stalled).toBeUndefined()
})

test('queues - are listed by name, and asking for them creates nothing', async () => {
  await using scene = await startScene(0)
  const { world, producer, pass } = scene
  const queues = queuesOf(producer.connection)
  expect([await pass(queues.exist()), await pass(queues.list())]).toEqual([false, []])
  expect(await world.zk.exists(world.layout.queues.root)).toBeNull()

  for (const queue of ['b', 'a']) await scene.add({ queue, delayMs: HOUR_MS })
  expect(await pass(queuesOf((await world.addProducer()).connection).exist())).toBe(true)
  await expect(pass(queues.list({ timeoutMs: 500 }))).rejects.toMatchObject({
    name: 'NoQueueLeaderError',
    code: 'NO_QUEUE_LEADER',
    retryable: true,
    message: expect.stringContaining('no leader has served the queues within 500 ms'),
  })
  world.addNode()
  expect(await pass(producer.queue('unused').stats())).toMatchObject({
    name: 'unused',
    added: 0,
    bytes: 0,
    tasks: [],
  })
  expect((await pass(queues.list())).map(({ name, delayed }) => [name, delayed])).toEqual([
    ['a', 1],
    ['b', 1],
  ])
})

test('failures - reach the followers of their queue and of all queues, under each leader, until they stop', async () => {
  await using scene = await startScene(3)
  const { world, producer, queue } = scene
  const other = await world.addProducer()
  const stop = new AbortController()
  const own = collect(queue.failures())
  const stopped = collect(queuesOf(producer.connection).failures({ signal: stop.signal }))
  const foreign = collect(other.queue('r').failures())
  const never = collect(queue.failures({ signal: AbortSignal.abort() }))
  await world.advance(100)
  const first = await scene.add({ failures: 2, attempts: 2, backoff: { delayMs: 100 } })
  await scene.untilOver(first)
  await scene.untilOver(await scene.add({ queue: 'r', failures: 1 }))

  const common = {
    id: first.task.id,
    queue: 'q',
    task: 'work',
    error: { name: 'Error', message: 'scripted' },
  }
  const [one, two] = scene
    .runsOf(first)
    .map(({ nodeId, startedAtMs }) => ({ workerId: nodeId, atMs: startedAtMs + 10 }))
  expect(own.failures).toEqual([
    { ...common, ...one, attempt: 1, retryAtMs: two!.atMs - 10 },
    { ...common, ...two, attempt: 2 },
  ])
  stop.abort()
  await scene.replaceLeader()
  await world.advance(3_000)
  await scene.untilOver(await scene.add({ failures: 1 }), await scene.add({ queue: 'r', failures: 1 }))
  const summary = () =>
    [own, stopped, foreign, never].map(({ failures, hasEnded }) => [
      failures.map(each => each.queue).join(''),
      hasEnded,
    ])
  expect(summary()).toEqual([
    ['qqq', false],
    ['qqr', true],
    ['rr', false],
    ['', true],
  ])
  await world.passing(producer.connection.close())
  expect(own.hasEnded).toBe(true)
  expect(() => queue.failures()).toThrow('closed')
})

test('drained - waits for waiting and running tasks, but not for delayed tasks', async () => {
  await using scene = await startScene(2)
  const { world, queue, pass } = scene
  await scene.add({ delayMs: HOUR_MS })
  await pass(queue.drained())
  await pass(queue.pause())
  const add = await scene.add({ runMs: 1_000 })
  await expect(pass(queue.drained({ timeoutMs: 300 }))).rejects.toThrow("draining the queue 'q'")
  await pass(queue.resume())
  await scene.untilBegun(add)
  await pass(queue.drained())
  expect(world.history.runs.map(({ endTick }) => endTick !== undefined)).toEqual([true])
})

test('failures - are no longer kept when the follower leaves its loop', async () => {
  await using scene = await startScene(2)
  const { world, queue } = scene
  const failures = queue.failures()
  await scene.untilOver(await scene.add({ failures: 1 }))
  for await (const { attempt } of failures) if (attempt === 1) break
  await world.advance(100)
  const { feeds } = world.leader!.leader!.queues!.machine
  const topic = { queue: 'q', onlyFailures: true }
  const feed = feeds.open(topic)
  await world.advance(301_000)
  expect(feeds.open(topic)).not.toBe(feed)
})

test('pause - keeps the order of the tasks', async () => {
  await using scene = await startScene(0)
  const { world, queue, pass } = scene
  world.addNode(1, { only: 'leads' })
  world.addNode(1, { only: 'works' })
  await pass(queue.pause())
  const adds = []
  for (let count = 0; count < 6; count++) adds.push(await scene.add({ runMs: 2_000 }))
  await pass(queue.resume())
  await scene.untilBegun(adds[0]!)
  expect((await pass(queue.stats())).running).toBe(1)
  await pass(queue.pause())
  expect(await pass(queue.stats())).toMatchObject({ running: 1, waiting: 5 })
  await pass(queue.resume())
  await scene.untilOver(...adds)
  expect(world.history.runs.map(({ serial }) => serial)).toEqual([0, 1, 2, 3, 4, 5])
})
