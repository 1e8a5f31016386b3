// @module-tag ci

import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { ConnectedQueue } from '../../src/queues/client/connected-queue.ts'
import { die, startScene, type Context } from '../support/queues/control-scene.ts'

const HOUR_MS = 3_600_000

test('runNow - starts a delayed task before the backlog, and no other task', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  await does(queue.configure({ isPaused: true, concurrency: 1 }))
  const waiting = await does(queue.add('work', 'waiting'))
  const delayed = await does(queue.add('work', 'delayed', { at: Date.UTC(2100, 0) }))
  expect([await does(waiting.runNow()), await does(delayed.runNow())]).toEqual([false, true])
  await does(queue.resume())
  await scene.endOf(waiting)
  expect(scene.begun).toEqual(['delayed', 'waiting'])
  expect(await does(delayed.runNow())).toBe(false)
})

test('runNow - ends the backoff of a step, but no sleep', async () => {
  const runs: string[] = []
  await using scene = await startScene(async (name: string, { step, sleep }) => {
    const run = (): unknown => runs.push(name) > 3 || JSON.parse('')
    await step('a', run, { attempts: 2, backoff: { delayMs: 100 * HOUR_MS, maxDelayMs: 100 * HOUR_MS } })
    await sleep('nap', 1_000 * HOUR_MS)
  })
  const { queue, does, world } = scene
  const [a] = await does(queue.addMany(['a', 'b', 'c'].map(input => ({ task: 'work', input }))))
  await world.advance(1_000)
  expect(await does(a!.runNow())).toBe(true)
  await world.advance(1_000)
  expect([runs.join(''), await does(a!.runNow())]).toEqual(['abca', false])
  expect(await does(queue.runAllNow({}, { spreadMs: 2 * HOUR_MS }))).toBe(2)
  await scene.takeOver()
  await world.advance(3_000)
  expect(runs.join('')).toBe('abcab')
  await scene.skip(HOUR_MS)
  await world.advance(3_000)
  expect(runs.join('')).toBe('abcabc')
  expect(await does(queue.stats())).toMatchObject({ parked: 3 })
})

test('change - of the time, the priority and the input lasts under the next leader', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  await does(queue.configure({ isPaused: true, concurrency: 1 }))
  const [a, b, c, d] = await does(queue.addMany(['a', 'b', 'c', 'd'].map(input => ({ task: 'work', input }))))
  const at = Date.UTC(2100, 0)
  for (const [task, changes] of [
    [a!, { at }],
    [a!, { input: 'A' }],
    [b!, { input: 'B' }],
    [d!, { priority: 5 }],
  ] as const)
    expect(await does(task.change(changes))).toBe(true)
  await scene.takeOver()
  expect(await does(a!.info())).toMatchObject({ state: 'delayed', dueAtMs: at, input: 'A' })
  expect(await does(d!.info())).toMatchObject({ priority: 5 })
  await does(queue.resume())
  await scene.endOf(c!)
  expect(await does(a!.change({ delayMs: 1_000 }))).toBe(true)
  await scene.endOf(a!)
  expect(scene.begun).toEqual(['d', 'B', 'c', 'A'])
  expect(await does(queue.stats())).toMatchObject({ bytes: 0, added: 4, succeeded: 4, retried: 0 })
  const { history } = await does(a!.info())
  expect(history.flatMap(entry => (entry.type === 'action' ? entry.detail : []))).toEqual([
    'start at 2100-01-01T00:00:00.000Z',
    'new input',
    'delay 1000 ms',
  ])
})

test('change - of the input costs a task neither its turn nor its place in an order key', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  await does(queue.configure({ isPaused: true, concurrency: 1 }))
  const plain = await does(queue.addMany([1, 2].map(input => ({ task: 'work', input }))))
  const keyed = await does(queue.addMany([3, 4].map(input => ({ task: 'work', input, orderKey: 'k' }))))
  await does(plain[0]!.change({ input: 10 }))
  await does(keyed[0]!.change({ delayMs: 5_000 }))
  await does(keyed[1]!.change({ priority: 9 }))
  await does(queue.resume())
  await scene.endOf(keyed[1]!)
  expect(scene.begun).toEqual([10, 2, 3, 4])
})

test('change - gives each of many tasks its own priority, and keeps their other options', async () => {
  await using scene = await startScene(() => Promise.reject(new Error('again')))
  const { queue, does } = scene
  await does(queue.configure({ isPaused: true, concurrency: 1 }))
  const inputs = Array.from({ length: 30 }, (_, at) => at)
  const tasks = await does(queue.addMany(inputs.map(input => ({ task: 'work', input, attempts: 2 }))))
  await does(Promise.all(tasks.map((task, priority) => task.change({ priority }))))
  await scene.takeOver()
  await does(queue.resume())
  await does(Promise.allSettled(tasks.map(task => task.result())))
  expect([...new Set(scene.begun)]).toEqual(inputs.toReversed())
  expect(scene.begun).toHaveLength(60)
})

test('change - leaves a running task alone, also if the leader is new', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  await scene.stop()
  const leader = world.addNode(1, { only: 'leads' })
  const worker = world.addNode(1, {
    only: 'works',
    code: async () => sleep(world.simulated.clock, 60_000).then(() => 1),
  })
  const task = await does(queue.add('work', 1))
  await world.advance(5_000)
  expect(await does(task.change({ input: 2 }))).toBe(false)
  worker.toPeers.hold()
  world.kill(leader)
  world.addNode(1, { only: 'leads' })
  await does(queue.stats())
  world.later(500, () => worker.toPeers.heal())
  expect(await does(task.change({ input: 2 }))).toBe(false)
  expect(await does(task.info())).toMatchObject({ state: 'running', input: 1 })
})

test('change - is applied once if the leader dies before its answer', async () => {
  await using scene = await startScene()
  const { world, queue, does } = scene
  await does(queue.pause())
  const task = await does(queue.add('work', 1, { delayMs: HOUR_MS }))
  await world.advance(10_000)
  let moments = 0
  world.onWrite = leader => {
    if (++moments !== 2) return 'pass'
    world.kill(leader)
    world.addNode(1)
    return 'cut'
  }
  expect(await does(task.runNow())).toBe(true)
  expect(moments).toBeGreaterThan(2)
  expect((await does(task.info())).history).toMatchObject([{ action: 'change', detail: 'run now' }])
})

test('change - leaves a debounced task replaceable, and a parked flow parked', async () => {
  await using scene = await startScene(async (input, { waitFor }) => [input, await waitFor('go')])
  const { queue, does, world } = scene
  const first = await does(queue.add('work', 1, { debounceKey: 'k', delayMs: HOUR_MS }))
  await does(first.change({ priority: 1 }))
  const second = await does(queue.add('work', 2, { debounceKey: 'k' }))
  await world.advance(1_000)
  expect(await does(second.runNow())).toBe(false)
  expect(await does(second.change({ input: 3, priority: 2 }))).toBe(true)
  await world.advance(1_000)
  expect(await does(second.info())).toMatchObject({ state: 'parked' })
  await does(second.send('go', 4))
  expect([await scene.endOf(first), scene.begun]).toEqual([
    [3, 4],
    [2, 3],
  ])
})

test('change - checks the schema, the options and the room', async () => {
  await using scene = await startScene()
  const { does, producer } = scene
  const schemas = { work: z.string().trim() }
  const queue = new ConnectedQueue<{ work: (input: string) => string }>(
    producer.connection,
    'q',
    { schemas },
    die,
  )
  const task = await does(queue.add('work', 'bad', { id: 'a' }))
  await scene.endOf(task)
  await does(queue.configure({ maxBytes: 1 }))
  for (const [changes, message] of [
    [{}, 'change needs at, delayMs, priority or input'],
    [{ delay: 1 }, "'delayMs'"],
    [{ priority: 0.5 }, 'priority is 0.5'],
    [{ at: Date.UTC(2100, 0), delayMs: 1 }, 'either at or delayMs'],
    [{ priority: 1, encoding: 'rich' }, 'encoding needs an input'],
    [{ delayMs: 1 }, 'a dead letter has no time to change'],
    [{ input: 5 }, "the input of 'work' is invalid"],
    [{ input: 'x'.repeat(262_000) }, "the queue 'q' is full"],
  ] as const)
    await expect(does(queue.task('a').change(changes as never))).rejects.toThrow(message)
  expect(await does(task.retry({ input: ' a longer input ' }))).toBe(true)
  expect(await scene.endOf(task)).toBe('a longer input')
  expect(await does(task.retry({ input: 'again' }))).toBe(false)
})

/** Counts the runs of its steps. It dies at its end while its input is `bad`. */
function checkout(runs: string[]) {
  return async (input: string, { step, spawn, waitFor }: Context) => {
    if (input === 'child') return runs.push('child')
    const run = (name: string) => step(name, () => runs.push(name))
    await Promise.all([run('reserve'), run('quote')])
    const approval = await waitFor('approved')
    await spawn('ship', 'work', 'child')
    await run('mail')
    return input === 'bad' ? die() : approval
  }
}

test.for([
  [undefined, []],
  ['mail', ['mail']],
  ['ship', ['child', 'mail']],
  ['reserve', ['reserve', 'child', 'mail']],
] as const)('retry - from the step %s repeats %j, and keeps the event', async ([fromStep, repeated]) => {
  const runs: string[] = []
  await using scene = await startScene(checkout(runs))
  const { queue, does } = scene
  const task = await does(queue.add('work', 'bad'))
  await does(task.send('approved', 'Ada'))
  expect(await scene.endOf(task)).toBe('TASK_FAILED')
  runs.length = 0
  await does(queue.pause())
  expect(await does(task.retry({ input: 'good', fromStep }))).toBe(true)
  await scene.takeOver()
  await does(queue.resume())
  expect([await scene.endOf(task), runs]).toEqual(['Ada', repeated])
  expect(await does(queue.stats())).toMatchObject({ bytes: 0 })
})

test('retry - from a wait waits for another event, and an unknown step changes nothing', async () => {
  await using scene = await startScene(checkout([]))
  const { queue, does, world } = scene
  const task = await does(queue.add('work', 'bad'))
  await does(task.send('approved', 'Ada'))
  await scene.endOf(task)
  await expect(does(task.retry({ input: 'good', fromStep: 'pay' }))).rejects.toThrow(
    "it has no step 'pay'; it has 'reserve', 'quote', 'approved', 'ship', 'mail'",
  )
  expect(await does(task.info())).toMatchObject({ state: 'dead', input: 'bad' })
  await does(task.retry({ input: 'good', fromStep: 'approved' }))
  await world.advance(1_000)
  await does(task.send('approved', 'Bob'))
  expect(await scene.endOf(task)).toBe('Bob')
})

test('retry - from a step cancels the live children behind it, and spawns a dead child anew', async () => {
  await using scene = await startScene(async (input: string, { step, spawn, sleep: nap }) => {
    if (input === 'slow') return nap('nap', HOUR_MS)
    if (input.endsWith('child')) return input.startsWith('bad') ? die() : input
    await step('first', () => 1)
    void spawn('slow', 'work', 'slow')
    return spawn('ship', 'work', `${input} child`)
  })
  const { queue, does } = scene
  const task = await does(queue.add('work', 'bad'))
  await scene.endOf(task)
  await does(task.retry({ input: 'good', fromStep: 'first' }))
  expect(await scene.endOf(task)).toBe('good child')
  expect(await does(queue.stats())).toMatchObject({ cancelled: 1, dead: 1, parked: 1 })
})

test('retry - from a wait that has lost against a sleep races again', async () => {
  await using scene = await startScene(async (_, { step, waitFor, sleep: nap }) => {
    const answer = await Promise.race([waitFor('go'), nap('limit', 5_000)])
    return (await step('note', () => answer)) ?? die()
  })
  const { queue, does, world } = scene
  const task = await does(queue.add('work'))
  await scene.endOf(task)
  await does(task.retry({ fromStep: 'go' }))
  await world.advance(1_000)
  await does(task.send('go', 'in time'))
  expect(await scene.endOf(task)).toBe('in time')
})
