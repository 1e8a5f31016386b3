// @module-tag ci

import { codeOf, deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import type { QueuedTask } from '../../src/queues/client/queued-task.ts'
import { LeaderRig } from '../support/leader-rig.ts'
import { die, startScene, type Context } from '../support/queues/control-scene.ts'
import { ShelfMachine } from '../support/queues/shelf-machine.ts'

const MINUTE_MS = 60_000
const EXPIRED = { state: 'failed', error: { name: 'TaskExpiredError', code: 'TASK_EXPIRED' } }

test.for([
  [999, 1],
  [1_000, 0],
])(
  'deadline of 1000 ms - after %i ms, a first worker gets %i tasks, even before any timer',
  ([ms, count]) => {
    const rig = new LeaderRig()
    rig.add([{ expiresInMs: 1_000 }])
    rig.driver.nowMs += ms!
    rig.link('w')
    expect(rig.started).toHaveLength(count!)
    rig.tick(1)
    expect(rig.failed).toBe(1 - count!)
  },
)

test('deadline - no worker fetches such tasks ahead, and a running task goes on', () => {
  const heldOf = (options: object) => {
    const rig = new LeaderRig()
    rig.link('w', { slots: 1 })
    rig.add(Array.from({ length: 200 }, () => options))
    for (let left = 100; left > 0; left--) rig.end('succeeded', 0.1)
    const held = rig.running.length
    rig.tick(1_000)
    return { held, failed: rig.failed }
  }
  expect(heldOf({}).held).toBeGreaterThan(1)
  expect(heldOf({ expiresInMs: 1_000 })).toEqual({ held: 1, failed: 99 })
})

test('deadline - ends waiting tasks of a paused queue, frees their keys, and adds the failure task', async () => {
  await using scene = await startScene()
  const { queue, does, world } = scene
  await does(queue.configure({ isPaused: true, failureTask: { task: 'report', queue: 'r' } }))
  const expiresAt = world.simulated.clock.wallMs() + MINUTE_MS
  const dedup = { dedupKey: 'd', dedupMs: 60 * MINUTE_MS }
  await does(queue.add('work', 'first', { orderKey: 'p' }))
  const late = [
    await does(queue.add('work', 'late', { expiresAt, orderKey: 'o', id: 'code', ...dedup })),
    await does(queue.add('work', 'late', { expiresAt, expiresInMs: 1e9, debounceKey: 'b' })),
    await does(queue.add('work', 'late', { expiresInMs: MINUTE_MS, orderKey: 'p' })),
  ]
  await does(queue.add('work', 'next', { orderKey: 'o' }))
  await scene.takeOver()
  expect(await does(late[0]!.info())).toMatchObject({ state: 'waiting', expiresAtMs: Math.floor(expiresAt) })
  await scene.skip(MINUTE_MS)
  for (const task of late) expect(await does(task.info())).toMatchObject({ ...EXPIRED, attempts: 0 })
  expect(await does(queue.stats())).toMatchObject({ waiting: 2, dead: 0, failed: 3, expired: 3 })
  expect(await does(queue.count({ state: 'failed', error: 'TaskExpiredError' }))).toBe(3)
  await does(queue.add('work', 'again', dedup))
  await does(queue.resume())
  await does(queue.drained())
  expect(scene.begun.filter(input => typeof input === 'string').sort()).toEqual(['again', 'first', 'next'])
  expect(scene.begun.filter(input => typeof input === 'object')).toMatchObject(
    late.map(() => ({ error: EXPIRED.error })),
  )
})

test('deadline - an add from the inbox is no duplicate of a task that has expired without a leader', async () => {
  await using scene = await startScene()
  const { queue, does, world } = scene
  await scene.stop()
  const first = await does(queue.add('work', 1, { dedupKey: 'd', expiresInMs: 5_000 }))
  await world.advance(5_000)
  const second = await does(queue.add('work', 2, { dedupKey: 'd' }))
  await scene.start()
  expect([await scene.endOf(first), await scene.endOf(second)]).toEqual(['TASK_FAILED', 2])
})

test('deadline - stops retries, but neither a flow that has begun nor the retry of a dead letter', async () => {
  let isBroken = true
  await using scene = await startScene((input: string, { sleep }: Context) => {
    if (input === 'flow') return sleep('nap', 2 * MINUTE_MS).then(() => 'awake')
    if (input === 'flaky') throw new Error('busy')
    return isBroken ? die() : 'cured'
  })
  const { queue, does } = scene
  const options = { expiresInMs: MINUTE_MS, backoff: { delayMs: 10 * MINUTE_MS } }
  const tasks: QueuedTask[] = []
  for (const input of ['flaky', 'flow', 'dead']) tasks.push(await does(queue.add('work', input, options)))
  await scene.endOf(tasks[2]!)
  await scene.skip(MINUTE_MS)
  const history = [{ error: { message: 'busy' } }]
  expect(await does(tasks[0]!.info())).toMatchObject({ ...EXPIRED, attempts: 1, history })
  isBroken = false
  await does(tasks[2]!.retry())
  await scene.skip(MINUTE_MS)
  expect([await scene.endOf(tasks[1]!), await scene.endOf(tasks[2]!)]).toEqual(['awake', 'cured'])
})

test.for(['task', 'step'])(
  'deadline - stays after a failed step, in the backoff of the %s and under a new leader',
  async whose => {
    const retries = {
      attempts: 9,
      backoff: { delayMs: 4 * MINUTE_MS, maxDelayMs: 4 * MINUTE_MS, jitter: false },
    }
    let runs = 0
    await using scene = await startScene((_input: unknown, { step }: Context) =>
      step('send', () => Promise.reject(new Error(`run ${++runs}`)), whose === 'step' ? retries : {}),
    )
    const task = await scene.does(scene.queue.add('work', 1, { ...retries, expiresInMs: 7 * MINUTE_MS }))
    await scene.world.advance(3_000)
    await scene.skip(4 * MINUTE_MS)
    await scene.world.advance(3_000)
    await scene.takeOver()
    await scene.skip(10 * MINUTE_MS)
    expect(await scene.endOf(task)).toBe('TASK_FAILED')
    expect([await scene.does(task.info()), runs]).toMatchObject([EXPIRED, 2])
  },
)

test('deadline - after a burst, failure tasks leave the rate limit to tasks that can expire', async () => {
  await using scene = await startScene(() => 'done')
  const { queue, does, world } = scene
  await does(queue.configure({ failureTask: { task: 'report' }, rateLimit: { max: 10, durationMs: 1_000 } }))
  const code = { task: 'work', input: 1, expiresInMs: 2_000 }
  await does(queue.addMany(Array(200).fill(code)))
  await world.advance(2_100)
  const { expired } = await does(queue.stats())
  expect(expired).toBeGreaterThan(150)
  for (let left = 100; left > 0; left--) await Promise.all([queue.addMany([code]), world.advance(125)])
  expect((await does(queue.stats())).waiting).toBeGreaterThan(100)
  await does(queue.drained())
  expect(await does(queue.stats())).toMatchObject({ expired, succeeded: 300 })
})

test.for([false, true])(
  'deadline - earlier failure tasks yield too, but only to tasks that can expire (namesTakeTurns: %s)',
  namesTakeTurns => {
    const rig = new LeaderRig()
    rig.configure({
      failureTask: { task: 'other' },
      rateLimit: { max: 4, durationMs: 1_000 },
      namesTakeTurns,
    })
    rig.link('w', { slots: 4, tasks: ['tasks#work', 'tasks#other'] })
    rig.add(Array(4).fill({ attempts: 1 }))
    while (rig.running.length > 0) rig.end('failed')
    const namesAfter = (options: object) => {
      const before = rig.started.length
      rig.add(Array(4).fill(options))
      rig.tick(1_100)
      rig.drain()
      return new Set(rig.started.slice(before).map(({ assignment }) => assignment.spec.task))
    }
    expect(namesAfter({ expiresInMs: 1_500 })).toEqual(new Set(['work']))
    expect(namesAfter({})).toContain('other')
  },
)

test('deadline - a new leader lets the attempt go on that has begun in time', async () => {
  await using scene = await startScene()
  const { queue, does, world } = scene
  const [begun, gate] = [deferred<void>(), deferred<string>()]
  world.addNode(1, { only: 'works', labels: ['slow'], code: () => (begun.resolve(), gate.promise) })
  const task = await does(queue.add('work', 1, { expiresInMs: 5_000, needs: ['slow'] }))
  await does(begun.promise)
  await world.advance(5_000)
  world.kill(world.leader!)
  await scene.start()
  await world.advance(10_000)
  gate.resolve('done')
  expect(await scene.endOf(task)).toBe('done')
})

test.for([undefined, 20 * MINUTE_MS])('deadline - ends tasks in the store, with a delay of %s', delayMs => {
  const world = new ShelfMachine()
  const ids = world.add(1_000, at => ({
    delayMs,
    expiresInMs: at % 2 ? undefined : (at < 500 ? 5 : 10) * MINUTE_MS,
  }))
  const expired = () => world.ledger.catalogue.queues.get('q')!.totals.values().next().value!.expired
  world.takeOver()
  expect(world.ledger.shelves.size).toBeGreaterThan(50)
  world.pass(5 * MINUTE_MS - 10_021)
  expect(expired()).toBeUndefined()
  world.pass(1)
  expect(expired()).toBe(250)
  world.takeOver()
  world.pass(20 * MINUTE_MS)
  expect(expired()).toBe(500)
  expect(world.drain().sort((a, b) => a - b)).toEqual(ids.filter((_, at) => at % 2))
})

test('deadline - refuses a time that no attempt could meet, and a child with one', async () => {
  await using scene = await startScene((input: number, { spawn }: Context) =>
    input === 0 ? spawn('child', 'work', 1, { expiresInMs: 1 } as never) : input,
  )
  const add = (options: object) => scene.does(scene.queue.add('work', 1, options).then(() => 'added', codeOf))
  const pairs = [
    [{ expiresInMs: 0 }, { expiresInMs: 1 }],
    [5, 6].map(expiresInMs => ({ delayMs: 5, expiresInMs })),
    [5, 6].map(expiresAt => ({ at: 5, expiresAt })),
    [{ expiresAt: 'soon' }, { expiresAt: new Date(0) }],
  ]
  for (const [bad, good] of pairs) expect([await add(bad!), await add(good!)]).toEqual(['USAGE', 'added'])
  const parent = await scene.does(scene.queue.add('work', 0))
  await expect(scene.does(parent.result())).rejects.toThrow('spawn takes no expiresInMs')
})

test.for([
  [{ failureTask: { task: 'report', queue: 'r' } }, 'Ada'],
  [{ keepDetails: true }, 'Ada'],
  [{}, 'TASK_NOT_FOUND'],
] as const)(
  'deadline - with the settings %j, the input of an expired task is %s',
  async ([settings, input]) => {
    await using scene = await startScene()
    const { queue, does } = scene
    await does(queue.configure({ isPaused: true, ...settings }))
    const task = await does(queue.add('work', 'Ada', { expiresInMs: MINUTE_MS }))
    await scene.skip(MINUTE_MS)
    await scene.takeOver()
    expect(await does(task.input().catch(codeOf))).toBe(input)
  },
)
