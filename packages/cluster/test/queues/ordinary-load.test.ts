// @module-tag ci

import { expect, test } from 'vitest'
import { OUTCOME_WAIT_MS } from '../../src/queues/state/commit-log.ts'
import type { AddOptions } from '../../src/queues/client/queue.ts'
import { parseTaskId } from '../../src/base/tasks/task-id.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import { addSleeper, finish, FOLD_AGE_MS } from '../support/queues/scenarios.ts'
import type { NodeRole } from '../support/queues/simulated-node.ts'

const HANDLERS: NodeRole = { handles: ['q'] }

/** The first node leads. The leader has seen enough tasks to know that they are short. */
async function start(...roles: NodeRole[]) {
  const world = await QueueWorld.start()
  const producer = await world.addProducer()
  for (const role of roles) {
    world.addNode(100, role)
    await world.advance(0)
  }
  await world.advance(2_500)
  const queue = producer.queue()
  let serial = 0
  /** Nobody awaits the result. */
  const add = async (options: AddOptions = {}, runMs = 0) => {
    const adding = queue.add('work', { serial: serial++, runMs, failures: 0 }, options)
    await world.advance(0)
    return adding
  }
  for (let count = 0; count < 80; count++) await add()
  await world.advance(1_000)
  const scene = {
    ...{ world, queue, add },
    writes: 0,
    lastRun: () => world.history.runs.at(-1)!,
    isEndDurable: ({ id }: { id: string }) => world.auditor.ledger.outcomeOf(parseTaskId(id)!) !== undefined,
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
  // The hook sees each request and its reply.
  world.onWrite = () => ((scene.writes += 1 / 2), 'pass')
  return scene
}

test.each([
  ['another node', [{}, {}], 'node2'],
  ['the only node', [HANDLERS], 'node1'],
  ['the leader, among nodes with handlers', [HANDLERS, HANDLERS], 'node1'],
])('lone tasks - need one commit each on %s', async (_, roles, nodeId) => {
  await using scene = await start(...roles)
  for (let count = 0; count < 10; count++) {
    await scene.add()
    await scene.world.advance(5)
  }
  expect([scene.writes, scene.world.history.runs.length, scene.lastRun().nodeId]).toEqual([10, 90, nodeId])
})

test('outcome that nobody awaits - is durable after a short wait', async () => {
  await using scene = await start({}, {})
  const task = await scene.add()
  await scene.world.advance(OUTCOME_WAIT_MS - 1)
  expect(scene.isEndDurable(task)).toBe(false)
  await scene.world.advance(1)
  expect(scene.isEndDurable(task)).toBe(true)
})

test('outcome that waits - is written as soon as somebody asks for it', async () => {
  await using scene = await start({}, {})
  const task = await scene.add()
  let isTold = false
  void task.result().then(() => (isTold = true))
  await scene.world.advance(0)
  expect([isTold, scene.isEndDurable(task)]).toEqual([true, true])
})

test.each<AddOptions>([
  { debounceKey: 'k' },
  { dedupKey: 'k' },
  { id: 'own', retentionMs: 0 },
  { attempts: 1 },
])('outcome - does not wait with %o', async options => {
  await using scene = await start({}, {})
  expect(scene.isEndDurable(await scene.add(options))).toBe(true)
})

test('lone tasks - need one commit each with own ids and order keys', async () => {
  await using scene = await start({}, {})
  for (let count = 0; count < 10; count++) {
    await scene.add({ id: `own-${count}`, orderKey: `key-${count % 2}`, retentionMs: 1_000 })
    expect(scene.world.history.runs).toHaveLength(81 + count)
    await scene.world.advance(5)
  }
  expect(scene.writes).toBe(10)
})

test('own id - stays taken while its outcome waits, also after the death of the leader', async () => {
  await using scene = await start({}, {})
  const { world, queue } = scene
  const task = await scene.add({ id: 'own' })
  expect(scene.isEndDurable(task)).toBe(false)
  world.kill(world.leader!)
  const again = await world.passing(scene.add({ id: 'own' }))
  await world.passing(queue.drained())
  expect([again.id, world.history.runs.length]).toEqual([task.id, 81])
})

test('order key - its second task hurries only the first, and begins when that ends', async () => {
  await using scene = await start({}, {}, {})
  const { counts, runs } = scene.world.history
  await scene.add({ orderKey: 'other' }, 100)
  await scene.world.advance(50)
  const first = await scene.add({ orderKey: 'k' }, 10)
  counts.clear()
  const second = await scene.add({ orderKey: 'k' }, 10)
  await scene.add({ orderKey: 'k' })
  expect([counts.get('hurries'), runs.length]).toEqual([1, 82])
  await scene.world.advance(10)
  expect([scene.isEndDurable(first), scene.lastRun().taskId]).toEqual([true, second.id])
})

test.each([
  [39, 1],
  [40, 2],
])('short tasks - after %i ms without a report, %i workers have got some', async (silentMs, workers) => {
  await using scene = await start({}, {}, {})
  await scene.add({}, 100)
  await scene.world.advance(silentMs)
  await scene.add()
  expect(new Set(scene.world.history.runs.slice(80).map(({ nodeId }) => nodeId)).size).toBe(workers)
})

test.each([
  [10, 1],
  [15, 2],
])('two tasks of %i ms - wake %i workers', async (runMs, workers) => {
  await using scene = await start({}, {}, {})
  const { world, queue } = scene
  for (let count = 0; count < 40; count++) await scene.add({}, runMs)
  await world.advance(1_000)
  await world.passing(
    queue.addMany([200, 201].map(serial => ({ task: 'work', input: { serial, runMs, failures: 0 } }))),
  )
  expect(new Set(world.history.runs.slice(120).map(({ nodeId }) => nodeId)).size).toBe(workers)
})

test('large cluster - refills the slots of all workers, although their results share rounds', async () => {
  await using world = await QueueWorld.start()
  const queue = (await world.addProducer()).queue()
  // Each node counts twice, because its handlers are a worker of their own.
  for (let count = 0; count < 40; count++) world.addNode(1, HANDLERS)
  await world.passing(queue.pause())
  await world.advance(2_500)
  await world.passing(queue.resume())
  void queue.addMany(
    Array.from({ length: 120 }, (_, serial) => ({
      task: 'work',
      input: { serial, runMs: 100, failures: 0 },
    })),
  )
  await world.advance(210)
  expect(world.history.runs).toHaveLength(120)
})

test('outcome - does not wait under a limit', async () => {
  await using scene = await start({}, {})
  await scene.world.passing(scene.queue.configure({ concurrency: 5 }))
  expect(scene.isEndDurable(await scene.add())).toBe(true)
})

test('outcome that waits - survives its leader, and the task does not run again', async () => {
  await using scene = await start({}, {})
  const task = await scene.add()
  scene.world.kill(scene.world.leader!)
  await scene.world.passing(task.result())
  expect(scene.world.history.runs).toHaveLength(81)
})

test.each([
  ['another node', [{}, {}]],
  ["the leader's node", [HANDLERS, HANDLERS]],
])('task on %s - does not begin before its add is durable', async (_, roles) => {
  await using scene = await start(...roles)
  const { toServer } = scene.world.leader!
  toServer.hold()
  const adding = scene.add()
  await scene.world.advance(500)
  expect(scene.world.history.runs).toHaveLength(80)
  toServer.heal()
  await scene.world.passing(adding)
  expect(scene.world.history.runs).toHaveLength(81)
})

test("task on the leader's node - has lost an attempt if that node dies", async () => {
  await using scene = await start(HANDLERS, HANDLERS)
  const task = await scene.add()
  scene.world.kill(scene.world.leader!)
  await scene.world.passing(task.result())
  expect(scene.lastRun()).toMatchObject({ taskId: task.id, nodeId: 'node2', attempt: 2 })
})

test('assignment - is lazy until somebody waits for a running task', async () => {
  await using scene = await start({}, {})
  const { counts } = scene.world.history
  counts.clear()
  const task = await scene.add({}, 100)
  expect([counts.get('lazy assignments'), counts.get('hurries')]).toEqual([1, undefined])
  const result = task.result()
  await scene.world.advance(0)
  expect(counts.get('hurries')).toBe(1)
  await scene.world.passing(result)
})

test('assignment - is not lazy while half of the slots are taken', async () => {
  await using scene = await start({}, {})
  const { counts } = scene.world.history
  counts.clear()
  for (let count = 0; count < 52; count++) await scene.add({}, 100)
  expect([counts.get('lazy assignments'), counts.get('hurries')]).toEqual([50, 2])
})

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  "tasks on the leader's node - keep their guarantees if it dies at step %i of their writes",
  async step => {
    await using world = await QueueWorld.start({ foldLimits: { commits: 3, bytes: 1e6, ageMs: FOLD_AGE_MS } })
    const producer = await world.addProducer()
    await addSleeper(world)
    world.addNode(4, HANDLERS)
    await world.advance(2_500)
    producer.add()
    await world.advance(100)
    let steps = 0
    world.onWrite = leader => {
      if (++steps !== step) return 'pass'
      world.kill(leader)
      world.addNode(4, HANDLERS)
      return 'cut'
    }
    for (let count = 0; count < 4; count++) {
      producer.add({ failures: count % 2 })
      await world.advance(5)
    }
    await finish(world, { settings: {}, isOrderly: true })
    expect(world.history.takeovers).toHaveLength(2)
  },
)
