import { expect, test } from 'vitest'
import { OUTCOME_WAIT_MS } from '../../src/queues/decide/commit-log.ts'
import type { AddOptions } from '../../src/queues/produce/queue.ts'
import { parseTaskId } from '../../src/tasks/task-id.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import type { NodeRole } from '../support/queues/simulated-node.ts'

const HANDLERS: NodeRole = { handles: ['q'] }
const RUN_MS = 0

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
  const add = async (options: AddOptions = {}) => {
    const adding = queue.add('work', { serial: serial++, runMs: RUN_MS, failures: 0 }, options)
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

test.each<AddOptions>([{ orderKey: 'k' }, { dedupKey: 'k' }, { id: 'own' }, { attempts: 1 }])(
  'outcome - does not wait with %o',
  async options => {
    await using scene = await start({}, {})
    expect(scene.isEndDurable(await scene.add(options))).toBe(true)
  },
)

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
