// @module-tag ci

import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { ConnectedQueue } from '../../src/queues/client/connected-queue.ts'
import type { AnyTaskModule } from '../../src/base/tasks/task.ts'
import { startScene, type Work } from '../support/queues/coded-scene.ts'

const HOUR_MS = 3_600_000

/** A node runs, and tasks that need `x` die until `fix`. */
async function start() {
  const scene = await startScene()
  await scene.start()
  scene.broken.add('x')
  const add = (work: Work, options: object) => scene.does(scene.queue.add('work', work, options))
  const addDead = async (options: object) => {
    const task = await add({ name: 'dead', needs: 'x' }, options)
    await expect(scene.does(task.result())).rejects.toMatchObject({ code: 'TASK_FAILED' })
    return task
  }
  const restart = async () => (await scene.stop(), scene.start())
  return { ...scene, add, addDead, restart, fix: () => scene.broken.clear() }
}

test.for([false, true])(
  'dedup key - is held while any of its tasks lives; new leaders: %s',
  async restarts => {
    await using scene = await start()
    const { queue, does, add } = scene
    const first = await scene.addDead({ dedupKey: 'k' })
    const second = await add({}, { dedupKey: 'k', delayMs: HOUR_MS })
    expect(second.isDuplicate).toBe(false)
    const duplicateOf = async () => {
      if (restarts) await scene.restart()
      const { id, isDuplicate } = await add({}, { dedupKey: 'k' })
      return isDuplicate && id
    }
    scene.fix()
    await does(queue.pause())
    await does(first.retry())
    expect(await duplicateOf()).toBe(second.id)
    await does(queue.resume())
    await does(first.result())
    expect(await duplicateOf()).toBe(second.id)
    await does(second.cancel())
    expect(await duplicateOf()).toBe(false)
  },
)

test('dedup key - stays with a retried task when the other task is cancelled', async () => {
  await using scene = await start()
  const { queue, does, add } = scene
  const first = await scene.addDead({ dedupKey: 'k' })
  await does(queue.pause())
  const second = await add({}, { dedupKey: 'k' })
  await does(first.retry())
  await does(second.cancel())
  expect(await add({}, { dedupKey: 'k' })).toMatchObject({ id: first.id, isDuplicate: true })
})

test.for(['cancel', 'discard'] as const)('dedup key - is free after %s, also within dedupMs', async call => {
  await using scene = await start()
  const { does, add } = scene
  const options = { dedupKey: 'k', dedupMs: HOUR_MS }
  const first = await (call === 'cancel' ? add({}, { ...options, delayMs: HOUR_MS }) : scene.addDead(options))
  expect((await add({}, options)).isDuplicate).toBe(true)
  expect(await does(first[call]())).toBe(true)
  await scene.restart()
  expect((await add({}, options)).isDuplicate).toBe(false)
})

test('dedup key - outlasts a dead letter that expires within dedupMs', async () => {
  await using scene = await start()
  const { world, queue, does, add } = scene
  await does(queue.configure({ deadLetterMs: 1_000 }))
  await scene.addDead({ dedupKey: 'k', dedupMs: 20_000 })
  await scene.restart()
  expect(await does(queue.stats())).toMatchObject({ dead: 0, added: 1 })
  expect((await add({}, { dedupKey: 'k' })).isDuplicate).toBe(true)
  await world.advance(20_000)
  expect((await add({}, { dedupKey: 'k' })).isDuplicate).toBe(false)
})

test.for([false, true])('debounce key - a retried task is never replaced; new leader: %s', async restarts => {
  await using scene = await start()
  const { queue, does, add, begun } = scene
  const dead = await scene.addDead({ debounceKey: 'k' })
  await does(queue.pause())
  scene.fix()
  await does(dead.retry())
  const waiting = await add({ name: 'waiting' }, { debounceKey: 'k', delayMs: HOUR_MS })
  if (restarts) await scene.restart()
  await add({ name: 'last' }, { debounceKey: 'k' })
  await does(queue.resume())
  expect(await does(waiting.result())).toBe('last')
  expect(begun).toEqual(['dead', 'dead', 'last'])
})

test.for([
  ['waits', ['dead', 'last']],
  ['has succeeded', ['dead', 'last']],
  ['was cancelled', ['dead', 'dead']],
] as const)('debounce key - the last change wins against retryDead() if it %s', async ([state, expected]) => {
  await using scene = await start()
  const { queue, does, add, begun } = scene
  const dead = await scene.addDead({ debounceKey: 'k' })
  scene.fix()
  const last = await add({ name: 'last' }, { debounceKey: 'k', delayMs: 20_000 })
  if (state === 'has succeeded') await does(last.result())
  if (state === 'was cancelled') await does(last.cancel())
  await scene.restart()
  expect(await does(queue.retryDead())).toBe(1)
  expect(await does(dead.result())).toBe(expected[1])
  await does(queue.drained())
  expect(begun).toEqual(expected)
})

test.for([false, true])(
  'debounce key - shares nothing with an equal order key; new leader: %s',
  async restarts => {
    await using scene = await start()
    const { queue, does, add } = scene
    await does(queue.configure({ keyRateLimit: { max: 1, durationMs: HOUR_MS } }))
    const debounced = await add({ name: 'debounced' }, { debounceKey: 'k', delayMs: HOUR_MS })
    if (restarts) await scene.restart()
    expect(await does((await add({ name: 'ordered' }, { orderKey: 'k' })).result())).toBe('ordered')
    await add({}, { orderKey: 'k', delayMs: HOUR_MS })
    await does(debounced.runNow())
    expect(await does(debounced.result())).toBe('debounced')
    const { tasks } = await does(queue.list({ state: 'succeeded', key: 'k' }))
    expect(tasks.filter(({ orderKey }) => orderKey === undefined)).toMatchObject([{ debounceKey: 'k' }])
  },
)

/** A schema that answers for an input when the test says so. */
function slowSchema() {
  const gates = new Map<string, ReturnType<typeof deferred<void>>>()
  const gateOf = (name: string) => gates.get(name) ?? gates.set(name, deferred()).get(name)!
  const validate = async (value: Work) => {
    await gateOf(value.name!).promise
    return value.name === 'bad' ? { issues: [{ message: 'no' }] } : { value }
  }
  const schema = { '~standard': { version: 1, vendor: 'test', validate } } as never
  return { schemas: { work: schema }, pass: (name: string) => gateOf(name).resolve() }
}

test('order key - follows the calls, although their schemas answer in reverse', async () => {
  await using scene = await start()
  const { world, producer, queue, does, begun } = scene
  const { schemas, pass } = slowSchema()
  const checked = new ConnectedQueue<AnyTaskModule>(producer.connection, 'q', {
    schemas,
    defaults: { orderKey: 'k' },
  })
  const adds = Promise.allSettled([
    checked.add('work', { name: 'a' }),
    checked.add('work', { name: 'bad' }),
    checked.addMany(['b', 'c'].map(name => ({ task: 'work', input: { name } }))),
    queue.add('work', { name: 'd' }, { orderKey: 'k' }),
    checked.add('work', { name: 'e' }),
  ])
  for (const name of ['e', 'c', 'b', 'bad', 'a']) {
    pass(name)
    await world.advance(100)
  }
  expect((await does(adds)).map(({ status }) => status === 'rejected')).toEqual([
    false,
    true,
    false,
    false,
    false,
  ])
  await does(queue.drained())
  expect(begun).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test.for([
  ['waitMs', 'TIMEOUT'],
  ['signal', 'ABORTED'],
] as const)(
  'order key - a schema that never answers holds later adds only until its %s',
  async ([limit, code]) => {
    await using scene = await start()
    const { world, producer, queue, does, begun } = scene
    const { schemas, pass } = slowSchema()
    const checked = new ConnectedQueue<AnyTaskModule>(producer.connection, 'q', { schemas, waitMs: 5_000 })
    const aborter = new AbortController()
    const stuck = checked
      .add('work', { name: 'stuck' }, { signal: aborter.signal })
      .catch((error: unknown) => error)
    const later = queue.add('work', { name: 'later' })
    if (limit === 'signal') aborter.abort()
    expect(await does(stuck)).toMatchObject({ code, outcome: 'not-applied' })
    await does(later)
    pass('stuck')
    await world.advance(1_000)
    expect(begun).toEqual(['later'])
  },
)

test('close - lets an add arrive whose schema has not answered yet', async () => {
  await using scene = await start()
  const { world, producer, does, begun } = scene
  const { schemas, pass } = slowSchema()
  const adding = new ConnectedQueue<AnyTaskModule>(producer.connection, 'q', { schemas }).add('work', {
    name: 'a',
  })
  const closing = producer.connection.close()
  pass('a')
  await does(Promise.all([adding, closing]))
  await world.advance(1_000)
  expect(begun).toEqual(['a'])
})

test.for([false, true])(
  'debounce key - counts towards keyRateLimit, apart from other keys; new leader: %s',
  async restarts => {
    await using scene = await start()
    const { queue, does, add, begun } = scene
    const run = async (name: string, options: object) => does((await add({ name }, options)).result())
    await does(queue.configure({ keyRateLimit: { max: 1, durationMs: HOUR_MS } }))
    await run('first', { debounceKey: 'k' })
    if (restarts) await scene.restart()
    const second = await add({ name: 'second' }, { debounceKey: 'k' })
    await run('ordered', { orderKey: 'k' })
    await run('other', { debounceKey: 'other' })
    await run('keyed', { debounceKey: 'third', key: 'acme' })
    await add({ name: 'keyed again' }, { debounceKey: 'fourth', key: 'acme' })
    await run('plain', {})
    expect(begun).toEqual(['first', 'ordered', 'other', 'keyed', 'plain'])
    const wait = expect.objectContaining({ reason: 'keyRateLimit', key: 'k' })
    expect((await does(second.info())).waits).toEqual([wait])
    expect((await does(queue.stats())).waits).toContainEqual(wait)
    await does(queue.configure({ keyRateLimit: null }))
    expect(await does(second.result())).toBe('second')
  },
)
