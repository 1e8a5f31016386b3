// @module-tag ci
// Workers fetch short tasks ahead. Each test lets one of them turn out long, and looks at the tasks behind it.

import { describe, expect, test } from 'vitest'
import type { Add } from '../support/queues/history.ts'
import { startScene, warmUp } from '../support/queues/scene.ts'
import type { Order } from '../support/queues/simulated-producer.ts'

async function start(slots: readonly number[], order: Order = {}) {
  const scene = await startScene(0, {})
  const { world, producer } = scene
  world.addNode(1, { only: 'leads' })
  const addWorker = (count: number) => world.addNode(count, { only: 'works' })
  const workers = slots.map(addWorker)
  await warmUp(scene, order)
  world.history.runs.length = 0
  return {
    ...scene,
    workers,
    addWorker,
    addMany: (count: number, more: Order = {}) =>
      Array.from({ length: count }, () => producer.add({ runMs: 0, ...order, ...more })),
    isHolding: () => world.leader!.leader!.queues!.machine.held.existIn(undefined),
    startOf: (add: Add) => scene.runsOf(add).at(-1)!.startedAtMs,
    begun: () => world.history.runs.map(({ serial }) => serial),
  }
}

/** One slot runs a long task, and holds 100 more. */
async function startBlocked(order: Order = {}, behind: Order = {}) {
  const scene = await start([1], order)
  const [long] = scene.addMany(1, { runMs: 15_000 })
  const held = scene.addMany(100, behind)
  await scene.world.advance(20)
  expect(scene.isHolding()).toBe(true)
  return { ...scene, long: long!, held }
}

const serialsOf = (adds: readonly Add[]) => adds.map(({ script }) => script.serial)

describe('a held task', () => {
  test('waits, in figures, filters and its history', async () => {
    await using scene = await startBlocked()
    const { queue, pass, held, long } = scene
    const reads = [queue.stats(), queue.count({ state: 'running' }), held[0]!.task!.info(), long.task!.info()]
    expect(await pass(Promise.all(reads))).toMatchObject([
      { running: 1, waiting: 100 },
      1,
      { state: 'waiting', history: [] },
      { state: 'running', history: [{ state: 'running' }] },
    ])
  })

  test('does not go to workers whose tasks have turned out long', async () => {
    await using scene = await start([1, 1, 1])
    for (let count = 0; count < 3; count++) await scene.untilBegun(scene.addMany(1, { runMs: 15_000 })[0]!)
    await scene.world.advance(100)
    scene.addMany(1)
    await scene.world.advance(20)
    expect(scene.isHolding()).toBe(false)
  })

  test('keeps its attempts and its place when its worker dies', async () => {
    await using scene = await startBlocked({ attempts: 2 }, { failures: 1 })
    const { world, held, long, runsOf } = scene
    world.kill(scene.workers[0]!)
    scene.addWorker(1)
    await scene.untilOver(long, ...held)
    for (const add of [long, ...held]) expect(runsOf(add).map(({ attempt }) => attempt)).toEqual([1, 2])
    expect(scene.begun().slice(1, 102)).toEqual(serialsOf([long, ...held]))
    expect(await scene.pass(scene.queue.stats())).toMatchObject({ dead: 0, retried: 101 })
  })

  test('keeps its attempts when its worker dies as the leader, and when the next leader dies', async () => {
    await using scene = await startScene(0, {})
    const { world, producer, runsOf } = scene
    world.addNode(1)
    await warmUp(scene)
    const adds = Array.from({ length: 50 }, (_, at) => producer.add({ runMs: at === 0 ? 15_000 : 0 }))
    await world.advance(20)
    for (const only of ['leads', undefined] as const) {
      world.kill(world.leader!)
      world.addNode(1, { only })
      await world.advance(5_000)
    }
    await scene.untilOver(...adds)
    expect(adds.map(add => runsOf(add).at(-1)!.attempt)).toEqual(adds.map((_, at) => (at === 0 ? 2 : 1)))
  })

  test('can be changed, and the other tasks keep their order', async () => {
    await using scene = await startBlocked()
    const { held, long, pass } = scene
    expect(await pass(held[50]!.task!.change({ priority: 5 }))).toBe(true)
    expect(await pass(long.task!.change({ priority: 5 }))).toBe(false)
    await scene.untilOver(...held)
    expect(scene.begun()).toEqual(serialsOf([long, held[50]!, ...held.toSpliced(50, 1)]))
  })

  test('is cancelled with the waiting tasks, and has no attempt', async () => {
    await using scene = await startBlocked()
    const { held, long, pass, queue } = scene
    expect(await pass(queue.cancelAll({ state: 'waiting' }))).toBe(100)
    await scene.untilOver(long, ...held)
    expect(scene.begun()).toEqual(serialsOf([long]))
    expect(await pass(held[0]!.task!.info())).toMatchObject({ history: [{ action: 'cancel' }] })
  })

  test('is not changed while its worker is silent, because it may have begun', async () => {
    await using scene = await start([1])
    const { world, pass, queue } = scene
    const [, next] = [...scene.addMany(1, { runMs: 100 }), ...scene.addMany(1, { runMs: 60_000 })]
    await world.advance(20)
    scene.workers[0]!.toPeers.hold()
    const answers = Promise.all([next!.task!.change({ priority: 5 }), queue.cancelAll({ state: 'waiting' })])
    await world.advance(4_000)
    scene.workers[0]!.toPeers.heal()
    expect(await pass(answers)).toEqual([false, 0])
    expect(await pass(next!.task!.info())).toMatchObject({ state: 'running' })
  })

  test('is replaced by a later add with its debounce key', async () => {
    await using scene = await start([1])
    const [long] = scene.addMany(1, { runMs: 100 })
    const [old] = scene.addMany(1, { debounceKey: 'k', delayMs: 1 })
    await scene.world.advance(20)
    expect(scene.isHolding()).toBe(true)
    const [latest] = scene.addMany(1, { debounceKey: 'k', delayMs: 1 })
    await scene.untilOver(old!, latest!)
    expect(scene.begun()).toEqual(serialsOf([long!, latest!]))
  })

  test('keeps its place when the link breaks', async () => {
    await using scene = await startBlocked()
    scene.workers[0]!.toPeers.cut()
    await scene.untilOver(...scene.held)
    expect(scene.begun()).toEqual(serialsOf([scene.long, ...scene.held]))
  })

  test('gives its key the turn back', async () => {
    await using scene = await start([1])
    await scene.pass(scene.queue.pause())
    const [a, b, c] = ['a', 'b', 'c'].map(key => scene.addMany(3, { key, runMs: 400 }))
    await scene.world.advance(20)
    await scene.pass(scene.queue.resume())
    await scene.untilOver(...a!, ...b!, ...c!)
    expect(scene.begun()).toEqual(serialsOf([0, 1, 2].flatMap(at => [a![at]!, b![at]!, c![at]!])))
  })

  test('returns from behind a long task, although the other worker is busy', async () => {
    await using scene = await start([1, 1])
    const adds = [...scene.addMany(1, { runMs: 15_000 }), ...scene.addMany(400, { runMs: 40 })]
    await scene.untilOver(...adds)
    expect(scene.begun().indexOf(adds[1]!.script.serial)).toBeLessThan(8)
  })
})

test('an urgent task gets the next slot of any worker', async () => {
  await using scene = await start([1, 1])
  scene.addMany(1, { runMs: 15_000 })
  scene.addMany(2_000, { runMs: 7 })
  await scene.world.advance(1_000)
  const before = scene.begun().length
  const [urgent] = scene.addMany(1, { priority: 10 })
  await scene.untilOver(urgent!)
  expect(scene.begun()[before]).toBe(urgent!.script.serial)
})

test('a task with one attempt never waits on a worker', async () => {
  await using scene = await start([1], { attempts: 1 })
  scene.addMany(1, { runMs: 15_000, attempts: 3 })
  await scene.world.advance(20)
  const [once] = scene.addMany(1)
  await scene.world.advance(20)
  scene.world.kill(scene.workers[0]!)
  scene.addWorker(1)
  await scene.untilOver(once!)
  expect(once!.result).toMatchObject({ serial: once!.script.serial })
})

describe.each(['rateLimit', 'keyRateLimit'])('%s holds for the real starts', name => {
  test.for(['a slow task', 'a slow link', 'a takeover'])('with %s', async fault => {
    await using scene = await start([fault === 'a slow link' ? 6 : 1])
    const { world, workers } = scene
    await scene.pass(scene.queue.configure({ [name]: { max: 1, durationMs: 1_000 } }))
    if (fault === 'a slow link') workers[0]!.toPeers.hold()
    const adds = [3_500, 0, 0, 0, 0, 0].flatMap((runMs, at) =>
      scene.addMany(1, { runMs, key: 'k', attempts: 2 + at }),
    )
    await world.advance(3_600)
    workers[0]!.toPeers.heal()
    if (fault === 'a takeover') await scene.replaceLeader()
    await scene.untilOver(...adds)
    const times = adds.map(scene.startOf).sort((a, b) => a - b)
    expect(Math.min(...times.slice(1).map((atMs, at) => atMs - times[at]!))).toBeGreaterThanOrEqual(1_000)
  })
})

describe('suspects', () => {
  test('leave no slot idle after two deaths', async () => {
    await using scene = await start([100])
    const { world } = scene
    const adds = scene.addMany(1_100, { runMs: 500 })
    let worker = scene.workers[0]!
    for (let deaths = 0; deaths < 2; deaths++) {
      await world.advance(100)
      world.kill(worker)
      worker = scene.addWorker(100)
    }
    await world.advance(6_100)
    expect(adds.filter(({ result }) => result === undefined)).toHaveLength(0)
    expect(adds.filter(add => scene.runsOf(add).at(-1)!.attempt > 1)).toHaveLength(100)
  })

  test.for([
    [1, 3],
    [4, 4],
    [100, 6],
  ] as const)('with %i slots, only the culprit fails, after at most %i deaths', async ([slots, most]) => {
    await using scene = await start([slots])
    const { world, runsOf } = scene
    const adds = scene.addMany(3 * slots + 5, { runMs: 100 })
    const culprit = adds[slots]!
    let [worker, deaths] = [scene.workers[0]!, 0]
    while (adds.some(({ result }) => result === undefined) && deaths <= most) {
      await world.advance(40)
      if (runsOf(culprit).length === deaths) continue
      deaths++
      world.kill(worker)
      worker = scene.addWorker(slots)
    }
    expect(adds.filter(({ result }) => typeof result !== 'object')).toEqual([culprit])
    expect(deaths).toBeLessThanOrEqual(most)
  })
})
