// @module-tag ci

import { expect, test } from 'vitest'
import { encodeLines } from '../../src/queues/model/stored-lines.ts'
import type { Queue } from '../../src/queues/client/queue.ts'
import { startScene } from '../support/queues/coded-scene.ts'

const HOUR_MS = 3_600_000
const KB = 'x'.repeat(1_000)

const many = (count: number, input: unknown = null) =>
  Array.from({ length: count }, () => ({ task: 'work', input }))

/** Adds tasks of 1 KB until the queue refuses. */
async function fill(queue: Queue): Promise<unknown> {
  for (;;) await queue.addMany(many(10, { padding: KB }))
}

test.for([
  ['a timeout', { timeoutMs: 10_000 }, 1_000, 'sent'],
  ['a timeout', { timeoutMs: 10_000 }, 11_000, 'late'],
  ['a sleep', { sleepMs: 10_000 }, 1_000, 'sent'],
  ['a sleep', { sleepMs: 10_000 }, 11_000, 'late'],
] as const)(
  'inbox - an event races %s by the time of its send: %j, %i ms',
  async ([, work, afterMs, result]) => {
    await using scene = await startScene()
    const { world, queue, does } = scene
    await scene.start()
    const task = await does(queue.add('flow', work))
    await scene.stop()
    await world.advance(afterMs)
    await does(task.send('go', 'sent'))
    await world.advance(15_000)
    await scene.start()
    expect(await does(task.result())).toBe(result)
  },
)

test('inbox - a timeout waits for an event that a slow leader has not seen yet', async () => {
  await using scene = await startScene()
  const { world, producer, queue, does } = scene
  await scene.start()
  const task = await does(queue.add('flow', { timeoutMs: 10_000 }))
  const other = await world.addProducer()
  other.toPeers.hold()
  await does(other.queue().add('work'))
  const { steps } = await does(task.info())
  await world.advance(steps[0]!.dueAtMs! - world.simulated.clock.wallMs() - 500)
  world.leader!.toServer.hold()
  await does(other.task(task.id).send('go', 'sent'))
  await world.advance(1_000)
  world.leader!.toServer.heal()
  expect(await does(producer.task(task.id).result())).toBe('sent')
})

test('inbox - a pause behind more tasks than one commit takes lets none of them begin', async () => {
  await using scene = await startScene()
  const { queue, does, begun } = scene
  await does(queue.addMany(many(100, { padding: KB.repeat(100) })))
  await does(queue.pause())
  await scene.start()
  expect(await does(queue.stats())).toMatchObject({ waiting: 100, running: 0 })
  expect(begun).toEqual([])
})

test('inbox - a pause holds the tasks of the last leader back', async () => {
  await using scene = await startScene()
  const { queue, does, begun } = scene
  await scene.start()
  await does(queue.add('work', null, { delayMs: 1_000 }))
  await scene.stop()
  await does(queue.pause())
  await scene.start()
  expect(begun).toEqual([])
})

test('inbox - a pause resolves only when the leader and its workers obey it', async () => {
  await using scene = await startScene()
  const { world, queue, does, begun } = scene
  await scene.start()
  const other = await world.addProducer()
  other.toPeers.hold()
  await does(other.queue().add('work'))
  await does(queue.addMany(many(200, { runMs: 100 })))
  world.leader!.toServer.delay(200)
  const count = await does(
    other
      .queue()
      .pause()
      .then(() => begun.length),
  )
  await world.advance(5_000)
  expect(begun).toHaveLength(count)
})

test('inbox - a later command through a link does not overtake it', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  const other = await world.addProducer()
  await scene.start()
  await does(queue.add('work'))
  other.toPeers.hold()
  await does(other.queue().add('work'))
  world.leader!.toServer.delay(200)
  const pausing = other.queue().pause()
  await world.advance(300)
  await does(Promise.all([pausing, queue.resume()]))
  expect((await does(queue.stats())).settings.isPaused).toBe(false)
})

test('inbox - a task has the time of its add', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  await does(queue.pause())
  const task = await does(queue.add('work'))
  await world.advance(60_000)
  await scene.start()
  expect((await does(queue.stats())).oldestWaitingMs).toBeGreaterThanOrEqual(60_000)
  await scene.stop()
  await scene.start()
  expect(world.simulated.clock.wallMs() - (await does(task.info())).addedAtMs).toBeGreaterThan(60_000)
})

test.for([
  [1_000, ['first']],
  [11_000, ['first', 'second']],
] as const)('inbox - dedupMs counts at the time of the add: %i ms', async ([afterMs, names]) => {
  await using scene = await startScene()
  const { world, queue, does, begun } = scene
  await scene.start()
  await does(queue.add('work', { name: 'first' }, { dedupKey: 'k', dedupMs: 10_000 }))
  await scene.stop()
  await world.advance(afterMs)
  const second = await does(queue.add('work', { name: 'second' }, { dedupKey: 'k' }))
  await world.advance(15_000)
  await scene.start()
  expect(await does(second.result())).toBe(names.at(-1))
  expect(begun).toEqual(names)
})

test('inbox - a change replaces a task whose delay had not ended at the time of the add', async () => {
  await using scene = await startScene()
  const { world, queue, does, begun } = scene
  await scene.start()
  const first = await does(queue.add('work', { name: 'first' }, { debounceKey: 'k', delayMs: 5_000 }))
  await scene.stop()
  await does(queue.add('work', { name: 'second' }, { debounceKey: 'k', delayMs: 5_000 }))
  await world.advance(15_000)
  await scene.start()
  expect(await does(first.result())).toBe('second')
  expect(begun).toEqual(['second'])
})

test('inbox - the id of a duplicate takes an event that is in the inbox too', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  const add = () => does(queue.add('flow', { timeoutMs: HOUR_MS }, { dedupKey: 'k' }))
  const [first, second] = [await add(), await add()]
  await does(second.send('go', 'sent'))
  await scene.start()
  expect(await does(Promise.all([first.result(), second.result()]))).toEqual(['sent', 'sent'])
  expect(await does(queue.stats())).toMatchObject({ added: 1, succeeded: 1 })
})

test('inbox - the id of a duplicate outlasts the retention while its first task lives', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  await does(queue.configure({ retentionMs: 1_000 }))
  const add = () => does(queue.add('flow', { timeoutMs: HOUR_MS }, { dedupKey: 'k' }))
  const [first, second] = [await add(), await add()]
  for (let term = 0; term < 2; term++) {
    await scene.stop()
    await scene.start()
    await world.advance(70_000)
  }
  expect(await does(second.info())).toMatchObject({ id: first.id, state: 'parked' })
  const result = second.result()
  await does(second.send('go', 'sent'))
  expect(await does(result)).toBe('sent')
  await world.advance(70_000)
  expect((await does(queue.stats())).bytes).toBe(0)
})

test.for(['set by a leader', 'set in the inbox', 'with a leader out of reach'])(
  'inbox - all producers together keep maxBytes: %s',
  async when => {
    await using scene = await startScene()
    const { world, queue, does } = scene
    const maxBytes = 100_000
    if (when !== 'set in the inbox') await scene.start()
    await does(queue.configure({ maxBytes, isPaused: true }))
    await does(queue.addMany(many(30, { padding: KB })))
    if (when === 'set by a leader') await scene.stop()
    const others = [await world.addProducer(), await world.addProducer(), await world.addProducer()]
    for (const other of others) other.toPeers.hold()
    const errors = await does(Promise.all(others.map(each => fill(each.queue('q', 5_000)).catch(String))))
    for (const error of errors) expect(error).toContain(`have reached its maxBytes of ${maxBytes}`)
    await does(others[0]!.queue('r').add('work'))
    if (world.nodes.size === 0) await scene.start()
    const { bytes } = await does(queue.stats())
    expect(bytes).toBeGreaterThanOrEqual(maxBytes)
    expect(bytes).toBeLessThan(maxBytes + 1_200)
    await does(queue.resume())
    await does(others[0]!.queue().addMany(many(200, { padding: KB })))
  },
)

test('inbox - takes 1,000 queues, so a queue in use keeps its place', async () => {
  await using scene = await startScene()
  const { producer, queue, does } = scene
  await scene.start()
  await does(queue.add('work').then(task => task.result()))
  await scene.stop()
  const adds = Array.from({ length: 1_010 }, (_, at) =>
    producer.queue(`new${at}`, Infinity).add('work', null, { delayMs: HOUR_MS }),
  )
  const settled = await does(Promise.allSettled(adds))
  expect(settled.filter(({ status }) => status === 'fulfilled')).toHaveLength(999)
  expect(settled.at(-1)).toMatchObject({
    reason: { code: 'QUEUE_FULL', outcome: 'not-applied', retryable: false },
  })
  await expect(does(producer.queue('another').pause())).rejects.toThrow('the cluster has 1000 queues')
  await scene.start()
  expect(await does(queue.add('other', { name: 'kept' }).then(task => task.result()))).toBe('kept')
})

test('inbox - an add to a further queue waits for a leader that can forget unused queues', async () => {
  await using scene = await startScene()
  const { producer, does } = scene
  await scene.start()
  const add = (name: string) => producer.queue(name, Infinity).add('work', null, { delayMs: HOUR_MS })
  const [first] = await does(Promise.all(Array.from({ length: 1_000 }, (_, at) => add(`new${at}`))))
  await does(first!.cancel())
  await scene.stop()
  const further = add('further')
  await expect(does(producer.queue('hasty', 500).add('work'))).rejects.toMatchObject({ retryable: true })
  await scene.start()
  expect(await does(further)).toMatchObject({ isDuplicate: false })
})

test('inbox - a copied frame counts from its atMs', async () => {
  await using scene = await startScene()
  const { world, producer, queue, does } = scene
  await does(queue.pause())
  const atMs = world.simulated.clock.wallMs() - HOUR_MS
  const kinds = [{ queue: 'q', task: 'work', attempts: 1 }]
  const frame = { producer: 99, number: 1, firstId: 5, kinds, items: [0], atMs }
  await world.zk.create(`${world.layout.queues.inbox}/99-1-10`, encodeLines(frame, ['null']))
  await scene.start()
  expect((await does(producer.queue().list())).tasks[0]!.addedAtMs).toBeCloseTo(atMs, -2)
})

test.for([0, 5_000])(
  'inbox - a change replaces a paused task of the last leader, %i ms before its turn',
  async ms => {
    await using scene = await startScene()
    const { world, queue, does, begun } = scene
    await scene.start()
    await does(queue.pause())
    const first = await does(queue.add('work', { name: 'first' }, { debounceKey: 'k' }))
    await scene.stop()
    await does(queue.add('work', { name: 'second' }, { debounceKey: 'k' }))
    if (ms === 0) await does(queue.resume())
    await scene.start()
    await world.advance(ms)
    expect(await does(queue.stats())).toMatchObject({ cancelled: 1 })
    await does(queue.resume())
    expect(await does(first.result())).toBe('second')
    expect(begun).toEqual(['second'])
  },
)
