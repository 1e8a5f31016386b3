import { codeOf } from '@conclave/core'
import { expect, test, vi } from 'vitest'
import { encodeUsage } from '../../src/queues/model/inbox-usage.ts'
import { encodeLines } from '../../src/queues/model/stored-lines.ts'
import { TaskHandle } from '../../src/queues/client/queued-task.ts'
import { parseTaskId } from '../../src/base/tasks/task-id.ts'
import type { Add } from '../support/queues/history.ts'
import { QueueWorld, type QueueWorldOptions } from '../support/queues/queue-world.ts'
import { warmUp } from '../support/queues/scene.ts'
import { addSleeper, finish } from '../support/queues/scenarios.ts'

const ORDERLY = { settings: {}, isOrderly: true }
const OFTEN = { foldLimits: { commits: 4, bytes: 1e6, ageMs: 2_000 } }

/** The first node leads, and the others work. */
async function start(nodes: number, options: QueueWorldOptions = OFTEN) {
  const world = await QueueWorld.start(options)
  const producer = await world.addProducer()
  await addSleeper(world)
  for (let count = 0; count < nodes; count++) {
    world.addNode()
    await world.advance(0)
  }
  await world.advance(nodes === 0 ? 0 : 2_500)
  const runsOf = ({ script }: Add) => world.history.runs.filter(({ serial }) => serial === script.serial)
  const untilBegun = (add: Add) => world.until(() => runsOf(add).length === 0 && 'a task does not begin')
  const untilOver = (add: Add) => world.until(() => add.result === undefined && 'a task does not end')
  return {
    world,
    producer,
    runsOf,
    untilBegun,
    untilOver,
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

test('add - is not applied if it says so, although the adds beside it are', async () => {
  await using scene = await start(0)
  const { world, producer } = scene
  const aborter = new AbortController()
  producer.toServer.hold()
  const adds = [producer.add({ waitMs: 200 }), producer.add({ signal: aborter.signal }), producer.add()]
  await world.advance(500)
  aborter.abort()
  producer.toServer.heal()
  world.addNode()
  await finish(world, ORDERLY)
  expect(adds.map(({ state }) => state)).toEqual(['not-applied', 'not-applied', 'added'])
})

test('add - succeeds if the session has expired before it was sent', async () => {
  await using scene = await start(0)
  const { world, producer } = scene
  producer.toServer.hold()
  const add = producer.add()
  await world.advance(6_000)
  producer.toServer.heal()
  world.addNode()
  await finish(world, ORDERLY)
  expect(add.state).toBe('added')
})

test("order key - no add overtakes another producer's add that is still in the inbox", async () => {
  await using scene = await start(0)
  const { world, producer, runsOf } = scene
  const other = await world.addProducer()
  other.add()
  const first = producer.add({ orderKey: 'k' })
  await world.advance(100)
  expect(first.state).toBe('added')
  // The leader knows the other producer, and then reads slowly.
  world.addNode()
  await world.advance(3_000)
  const [leader] = world.nodes
  producer.toPeers.hold()
  const second = producer.add({ orderKey: 'k' })
  leader!.toServer.delay(100)
  await world.until(() => second.state !== 'added' && 'the add to the inbox')
  await world.advance(120)
  const third = other.add({ orderKey: 'k' })
  producer.toPeers.heal()
  await world.advance(2_000)
  leader!.toServer.heal()
  await finish(world, ORDERLY)
  expect(runsOf(second)[0]!.startTick).toBeLessThan(runsOf(third)[0]!.startTick)
})

test('order key - a task that is added after a cancellation waits for the aborted attempt', async () => {
  await using scene = await start(2)
  const { world, producer, runsOf, untilBegun } = scene
  const first = producer.add({ orderKey: 'k', runMs: 60_000 })
  await untilBegun(first)
  await world.passing(first.task!.cancel())
  const second = producer.add({ orderKey: 'k' })
  await finish(world, ORDERLY)
  expect(runsOf(first)[0]!.endTick).toBeLessThan(runsOf(second)[0]!.startTick)
})

test.for([
  ['after the abort', 0, 1_000],
  ['before the abort', 900, 1_000],
  ['after a fold', 0, 1],
] as const)(
  'order key - waits for an aborted attempt also if the leader dies %s',
  async ([, delayMs, commits]) => {
    await using scene = await start(3, { foldLimits: { ...OFTEN.foldLimits, commits } })
    const { world, producer, runsOf, untilBegun } = scene
    const [first, second] = [producer.add({ orderKey: 'k', runMs: 60_000 }), producer.add({ orderKey: 'k' })]
    await untilBegun(first)
    const worker = [...world.nodes].find(({ id }) => id === runsOf(first)[0]!.nodeId)!
    if (delayMs > 0) worker.toPeers.hold()
    first.task!.cancel().catch(error => error.code === 'ANSWER_LOST' || world.history.fail(error))
    await world.advance(100)
    world.kill(world.leader!)
    worker.toPeers.cut()
    world.later(delayMs, () => worker.toPeers.heal())
    await finish(world, ORDERLY)
    expect(runsOf(first)[0]!.endTick).toBeLessThan(runsOf(second)[0]!.startTick)
    expect(world.auditor.ledger.keptKeys.size).toBe(0)
  },
)

test('order key - waits for an aborted attempt however long the cancellation takes to become durable', async () => {
  await using scene = await start(2)
  const { world, producer, runsOf, untilBegun } = scene
  const [first, second] = [producer.add({ orderKey: 'k', runMs: 60_000 }), producer.add({ orderKey: 'k' })]
  await untilBegun(first)
  const { toServer } = world.leader!
  toServer.hold()
  world.later(1_600, () => toServer.heal())
  await world.passing(first.task!.cancel())
  await finish(world, ORDERLY)
  expect(runsOf(first)[0]!.endTick).toBeLessThan(runsOf(second)[0]!.startTick)
})

test('concurrency - a cancelled task keeps its place until its attempt is aborted', async () => {
  await using scene = await start(2)
  const { world, producer, runsOf, untilBegun } = scene
  await world.passing(producer.queue().configure({ concurrency: 1 }))
  const [first, second] = [producer.add({ runMs: 60_000 }), producer.add()]
  await untilBegun(first)
  world.leader!.toServer.delay(100)
  await world.passing(first.task!.cancel())
  await untilBegun(second)
  expect(runsOf(first)[0]!.abortTick).toBeLessThan(runsOf(second)[0]!.startTick)
})

test.for(['pause', 'cancel'])(
  '%s - resolves only when a distant worker has given its tasks up',
  { tags: ['ci'] },
  async what => {
    await using scene = await start(2)
    const { world, producer, runsOf } = scene
    await warmUp(scene)
    const adds = Array.from({ length: 3 }, () => producer.add({ runMs: 300 }))
    await world.advance(50)
    // The third task gets its slot before the worker hears of the change.
    ;[...world.nodes][1]!.toPeers.delay(500)
    const change = what === 'pause' ? producer.queue().pause() : adds[2]!.task!.cancel()
    const tick = await world.passing(change.then(() => world.history.tick()))
    await world.advance(2_000)
    expect(runsOf(adds[2]!)).toHaveLength(1)
    expect(runsOf(adds[2]!)[0]!.startTick).toBeLessThan(tick)
  },
)

test('pause - reaches a worker that had no link at that time', async () => {
  await using scene = await start(2)
  const { world, producer, runsOf, untilBegun } = scene
  const adds = Array.from({ length: 3 }, () => producer.add({ runMs: 5_000 }))
  await untilBegun(adds[1]!)
  world.kill(world.leader!)
  await world.passing(producer.queue().pause())
  await world.advance(10_000)
  expect(adds.map(add => runsOf(add).length)).toEqual([1, 1, 0])
})

test('debouncing - a new leader does not replace a change that still runs', async () => {
  await using scene = await start(3)
  const { world, producer, runsOf, untilBegun } = scene
  const first = producer.add({ debounceKey: 'k', runMs: 5_000 })
  await untilBegun(first)
  // The worker links late to the next leader.
  const worker = [...world.nodes].find(({ id }) => id === runsOf(first)[0]!.nodeId)!
  worker.toPeers.delay(50)
  world.kill(world.leader!)
  const second = producer.add({ debounceKey: 'k' })
  await finish(world, ORDERLY)
  expect([first, second]).toMatchObject([{ result: { serial: 0 } }, { result: { serial: 1 } }])
})

test('debouncing - replaces a change that no node can run, also across two takeovers', async () => {
  await using scene = await start(4)
  const { world, producer } = scene
  const queue = producer.queue()
  const add = (needs: string) => world.passing(queue.add('work', null, { debounceKey: 'k', needs: [needs] }))
  const first = await add('gpu')
  world.kill(world.leader!)
  await world.passing(queue.stats())
  const second = await add('disk')
  world.kill(world.leader!)
  await world.passing(queue.stats())
  await world.advance(10_000)
  expect(await world.passing(first.info())).toMatchObject({ id: second.id })
})

test.for([{ keyConcurrency: 1 }, { keyRateLimit: { max: 1, durationMs: 3_000 } }])(
  'limits of a key - hold up the last attempt at a lost task only for a while: %j',
  async limits => {
    await using scene = await start(3)
    const { world, producer, runsOf, untilBegun, untilOver } = scene
    await world.passing(producer.queue().configure(limits))
    const lost = producer.add({ key: 'k', attempts: 2, runMs: 1_000 })
    await untilBegun(lost)
    producer.add({ key: 'k', task: 'other', priority: 1, runMs: 1_000 })
    await world.advance(100)
    world.kill([...world.nodes].find(({ id }) => id === runsOf(lost)[0]!.nodeId)!)
    await untilOver(lost)
    expect(runsOf(lost).map(({ attempt }) => attempt)).toEqual([1, 2])
  },
)

test('full queue - refuses clearly, holds up no other queue, and drains', { tags: ['ci'] }, async () => {
  await using scene = await start(2)
  const { world, producer, untilOver } = scene
  await world.passing(producer.queue().configure({ maxBytes: 1_000, isPaused: true }))
  const adds = Array.from({ length: 30 }, () => producer.add({ failures: 1 }))
  await untilOver(producer.add({ queue: 'r' }))
  const refused = (await world.addProducer()).queue('q', 500).add('work')
  await expect(world.passing(refused)).rejects.toMatchObject({ code: 'QUEUE_FULL', outcome: 'not-applied' })
  await world.passing(producer.queue().resume())
  await finish(world, ORDERLY)
  expect(adds).toMatchObject(adds.map(({ script: { serial } }) => ({ result: { serial } })))
})

test('full inbox - refuses clearly, and takes adds again when a leader has read it', async () => {
  await using scene = await start(0)
  const { world, producer } = scene
  const { inbox } = world.layout.queues
  const empty = {
    producer: 99,
    number: 1,
    firstId: 1,
    kinds: [],
    items: [{ type: 'send', id: 1, event: 'e' }],
  }
  await world.zk.create(`${inbox}/99-1-10`, encodeLines(empty, ['null']))
  const unread = { serial: 9, tasks: 0, frameBytes: 64 * 2 ** 20, bytes: 0, kinds: [] }
  await world.zk.setData(inbox, encodeUsage({ serial: 9, queues: { '': unread } }))
  const other = await world.addProducer()
  await expect(world.passing(other.queue('q', 500).add('work'))).rejects.toThrow(
    "the queue 'q' is full: no leader takes tasks, and the inbox has",
  )
  const patient = other.add()
  await world.advance(1_000)
  expect(patient.state).toBe('pending')
  world.addNode()
  producer.add()
  await finish(world, ORDERLY)
  expect(patient.state).toBe('added')
})

test('znodes - stay flat beside a task that is delayed for a day', { tags: ['ci'] }, async () => {
  await using scene = await start(2)
  const { world, producer, untilOver } = scene
  await world.passing(producer.queue().configure({ retentionMs: 1_000 }))
  const count = async (path: string): Promise<number> => {
    const { children } = await world.zk.getChildren(path)
    const below = await Promise.all(children.map(name => count(`${path}/${name}`)))
    return below.reduce((sum, each) => sum + each, 1)
  }
  for (let round = 0; round < 60; round++) {
    await untilOver(Array.from({ length: 5 }, () => producer.add()).at(-1)!)
    await world.advance(200)
    expect(await count(world.layout.queues.root)).toBeLessThan(25)
  }
  const ledger = await world.passing(world.auditor.compare())
  expect(ledger!.pages).toHaveLength(1)
})

test('producers - are forgotten some time after their sessions', async () => {
  await using scene = await start(1)
  const { world, untilOver } = scene
  const other = await world.addProducer()
  await untilOver(other.add())
  const { producers } = world.leader!.leader!.queues!.machine
  expect([...producers.keys()]).toHaveLength(2)
  await world.passing(other.zk.close())
  await world.until(() => [...producers.keys()].length > 1 && 'the sweep')
})

test('damaged page of outcomes - fails the waits for its tasks, and the leader goes on', async () => {
  await using scene = await start(2)
  const { world, producer, untilOver } = scene
  const add = producer.add()
  await untilOver(add)
  await world.advance(5_000)
  const ledger = await world.passing(world.auditor.compare())
  await world.zk.setData(world.layout.queues.page(ledger!.outcomePages[0]!.number), 'nonsense')
  const task = new TaskHandle(producer.connection, parseTaskId(add.task!.id)!)
  await expect(world.passing(task.result())).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
  await untilOver(producer.add())
  expect(world.history.takeovers).toHaveLength(1)
})

test.for([
  ['no header', 'nonsense'],
  ['an unknown kind', '{"format":1,"producer":9,"number":1,"firstId":5,"kinds":[],"items":[0]}\n1'],
  ['no item', '{"format":1,"producer":9,"number":1,"firstId":5,"kinds":[],"items":[null]}\n1'],
  ['a newer format', '{"format":99}\n1'],
])('frame with %s in the inbox - stays there, and the leader goes on', async ([, data]) => {
  await using scene = await start(2)
  const { world, producer, untilOver } = scene
  await world.zk.create(`${world.layout.queues.inbox}/9-1-10`, data)
  await untilOver(producer.add())
  expect(world.history.takeovers).toHaveLength(1)
  expect((await world.zk.getChildren(world.layout.queues.inbox)).children).toEqual(['9-1-10'])
})

test('result - fails if the queues cannot be opened, also if another call has begun to open them', async () => {
  await using world = await QueueWorld.start()
  await world.zk.setData(world.layout.root, '{"format":99}')
  const task = new TaskHandle((await world.addProducer()).connection, 1)
  const ends = await world.passing(Promise.allSettled([task.info(), task.result()]))
  expect(ends).toMatchObject([{ reason: { code: 'NEWER_FORMAT' } }, { reason: { code: 'NEWER_FORMAT' } }])
})

test(
  'result - gives up a task that no node knows, and those behind it, unless its caller has set a limit',
  { tags: ['ci'] },
  async () => {
    await using scene = await start(2)
    const { world, producer, untilOver } = scene
    const unknown = producer.add({ task: 'wrok', orderKey: 'k' })
    const [behind, slow] = [producer.add({ orderKey: 'k' }), producer.add({ runMs: 100_000 })]
    const delayed = producer.add({ task: 'wrok', delayMs: 600_000 })
    await world.advance(1_000)
    const waits = Promise.allSettled([unknown.task!.result(), unknown.task!.result({ timeoutMs: 90_000 })])
    await world.advance(58_000)
    expect(unknown.result).toBeUndefined()
    await untilOver(slow)
    expect([unknown, behind, slow, delayed].map(({ result }) => result)).toMatchObject([
      'TASK_STALLED',
      'TASK_STALLED',
      { serial: 2 },
      undefined,
    ])
    expect(await waits).toMatchObject([
      { reason: { message: expect.stringContaining("because no node has the task 'wrok'; the nodes have") } },
      { reason: { code: 'TIMEOUT' } },
    ])
    expect(await world.passing(unknown.task!.info())).toMatchObject({ state: 'waiting' })
  },
)

test('result - waits while no node runs, warns once, and ends with the task or with the client', async () => {
  await using scene = await start(0)
  const { world, producer, untilOver } = scene
  const other = await world.addProducer()
  const log = vi.fn()
  Object.assign(producer.connection.source, { logger: { log } })
  const [add, closed] = [producer.add(), other.add()]
  const unknown = new TaskHandle(producer.connection, 77).result().catch(codeOf)
  await world.advance(100_000)
  expect(log.mock.calls).toEqual([['warn', 'results wait for a leader that serves the queues', { tasks: 2 }]])
  await world.passing(other.connection.close())
  await untilOver(closed)
  world.addNode()
  await untilOver(add)
  expect([add.result, closed.result, await unknown]).toMatchObject([
    { serial: 0 },
    'CLOSED',
    'TASK_NOT_FOUND',
  ])
})
