// @module-tag ci

import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { sendCommand } from '../../src/queues/client/commands.ts'
import type { QueuedTask } from '../../src/queues/client/queued-task.ts'
import type { QueuedTaskOptions } from '../../src/base/tasks/queue-options.ts'
import { parseTaskId } from '../../src/base/tasks/task-id.ts'
import { inputOwnerOf, ownerNameOf, resultOwnerOf } from '../../src/storage/values/queued-owner.ts'
import { encodeReference } from '../../src/storage/values/value-reference.ts'
import { FINAL } from '../support/queues/flow-plan.ts'
import { startScene } from '../support/queues/scene.ts'
import type { TaskCode } from '../support/queues/scripted-flow.ts'

// What the leader tells others about its tasks: the search for deadlocks, test clusters, and the sweep of large values.

const HOUR_MS = 3_600_000

type Work =
  | 'runs'
  | 'ends'
  | 'dies'
  | 'sleeps'
  | 'waits'
  | { readonly child: Work; readonly options?: QueuedTaskOptions }

async function start() {
  const scene = await startScene(0)
  const { world, queue, pass } = scene
  const code: TaskCode = async (input, context) => {
    const work = JSON.parse(input) as Work
    if (work === 'runs') await sleep(world.simulated.clock, 1e9, context.signal)
    if (work === 'dies') throw new Error(FINAL)
    if (work === 'sleeps') await context.sleep('nap', HOUR_MS)
    if (work === 'waits') await context.waitFor('go')
    if (typeof work === 'string') return null
    await context.step('first', () => 1)
    return context.spawn('child', 'work', work.child, work.options)
  }
  world.addNode(1, { only: 'leads' })
  const worker = world.addNode(20, { only: 'works', code })
  await pass(queue.stats())
  await world.advance(2_500)
  const service = world.leader!.leader!.queues!
  return {
    ...scene,
    service,
    worker,
    async add(work: Work, options?: QueuedTaskOptions, name = 'q'): Promise<QueuedTask> {
      const task = await pass(scene.producer.queue(name).add('work', work, options))
      await world.advance(100)
      return task
    },
    async skip(ms: number): Promise<void> {
      service.skip(ms)
      await world.advance(100)
    },
    needsOf: ({ id }: QueuedTask) => [...service.machine.needsOf(parseTaskId(id)!)],
  }
}

test('needs - of a task are those of the task before it, or of its open children', async () => {
  await using scene = await start()
  const { add, needsOf } = scene
  const running = await add('runs', { orderKey: 'k' })
  const [need] = needsOf(running)
  expect(need).toEqual({ type: 'running', backlogId: expect.any(String), index: expect.any(Number) })
  expect(needsOf(await add('ends', { orderKey: 'k' }))).toEqual([need])
  expect(needsOf(await add({ child: { child: 'ends', options: { orderKey: 'k' } } }))).toEqual([need])
  expect(needsOf(await add('ends', { needs: ['gpu'] }))).toMatchObject([{ type: 'ready' }])
  for (const task of [
    await add('sleeps'),
    await add('ends'),
    await add('dies'),
    await add('ends', { delayMs: HOUR_MS }),
  ])
    expect(needsOf(task)).toEqual([{ type: 'outside' }])
})

test.for(['concurrency', 'keyConcurrency'])(
  'needs - name the %s, and the tasks that hold it',
  async setting => {
    await using scene = await start()
    const { add, needsOf } = scene
    const holders = [
      await add('runs', { key: 'a' }),
      await add('runs', { key: 'b' }),
      await add('runs', { key: 'a' }, 'r'),
    ]
    await scene.pass(scene.queue.configure({ [setting]: 1 }))
    const [limit] = needsOf(await add('ends', { key: 'a' }))
    expect(limit).toMatchObject({ type: 'limit', name: `the ${setting} of the queue 'q'`, count: 1 })
    const waits = holders.map((task, at) => ({ ...needsOf(task)[0], spec: { queue: at < 2 ? 'q' : 'r' } }))
    expect(waits.map(wait => limit.isHeldBy(wait))).toEqual([true, setting === 'concurrency', false])
  },
)

test('outlook - names what runs, what no node can run, and the time until a task goes on', async () => {
  await using scene = await start()
  const { add, pass, queue, service } = scene
  const outlook = (reason?: string) => {
    const stalls = new Map<string, string | undefined>()
    stalls.get = () => reason
    const { dueInMs, ...rest } = service.machine.outlook(stalls)
    return { ...rest, minutes: Math.round(dueInMs / 60_000) }
  }
  await scene.skip(HOUR_MS)
  await add('dies')
  await add('ends', { dedupKey: 'k', dedupMs: HOUR_MS })
  expect(outlook('no node')).toEqual({ isBusy: false, minutes: Infinity })
  await add('sleeps')
  expect(outlook()).toEqual({ isBusy: false, minutes: 60 })

  const busy = { isBusy: true, activity: "the task 'work' in the queue 'q'", minutes: 60 }
  const running = await add('runs')
  expect(outlook('no node')).toEqual(busy)
  await pass(running.cancel())
  const stalled = await add('ends', { needs: ['gpu'] })
  expect([outlook(), outlook('no node')]).toEqual([busy, { isBusy: false, stall: 'no node', minutes: 60 }])
  await pass(stalled.cancel())

  await pass(queue.configure({ rateLimit: { max: 1, durationMs: HOUR_MS / 2 } }))
  await add('ends')
  expect(outlook()).toEqual({ isBusy: false, minutes: 60 })
  const limited = await add('ends')
  expect(outlook()).toEqual({ isBusy: false, minutes: 30 })
  await pass(limited.cancel())
  expect(outlook()).toEqual({ isBusy: false, minutes: 60 })
  await add('ends')
  await pass(queue.pause())
  expect(outlook()).toEqual({ isBusy: false, minutes: 60 })
})

test('stalled child - fails its parent after a day without a node, counted from the end of its delay', async () => {
  await using scene = await start()
  const { add, pass, skip } = scene
  const gpu = { needs: ['gpu'] }
  const tasks = [
    await add({ child: 'ends', options: gpu }),
    await add({ child: 'ends', options: { ...gpu, delayMs: 2 * HOUR_MS } }),
    await add('ends', { ...gpu, key: 'k' }),
    await add({ child: 'runs' }),
  ]
  const states = async () =>
    (await pass(Promise.all(tasks.map(task => task.info())))).map(({ state }) => state)
  for (const hours of [1, 22.9]) await skip(hours * HOUR_MS)
  expect(await states()).toEqual(['parked', 'parked', 'waiting', 'parked'])
  await skip(HOUR_MS)
  expect(await states()).toEqual(['dead', 'parked', 'waiting', 'parked'])
  const { error, steps } = await pass(tasks[0]!.info())
  expect(error).toMatchObject({
    name: 'TaskStalledError',
    code: 'TASK_STALLED',
    message: expect.stringMatching(`^task ${steps[1]!.childId} has waited for a day, because .*gpu`),
  })
  await skip(2 * HOUR_MS)
  expect(await states()).toEqual(['dead', 'dead', 'waiting', 'parked'])
})

test('stalled child - survives a stall that only one check has seen', async () => {
  await using scene = await start()
  const { add, pass, skip } = scene
  const parent = await add({ child: 'ends', options: { needs: ['gpu'] } })
  await scene.world.advance(3_000)
  await skip(48 * HOUR_MS)
  await skip(HOUR_MS / 4)
  expect((await pass(parent.info())).state).toBe('parked')
  await skip(HOUR_MS / 4)
  expect((await pass(parent.info())).state).toBe('dead')
})

test('unused owners - are those without a task, a kept outcome or an upload', async () => {
  await using scene = await start()
  const { world, producer, add, pass, skip } = scene
  const tasks = [await add('runs'), await add('dies'), await add('ends')]
  await world.advance(3_000)
  tasks.push(await add('ends'))
  const [running, dead, packed, recent, unknown] = [...tasks.map(({ id }) => id), '7-7'].map(id =>
    resultOwnerOf(id),
  )
  const [uploading, abandoned] = [inputOwnerOf('a'), inputOwnerOf('b')]
  await world.zk.create(world.layout.queues.producer(ownerNameOf(uploading)), null, { mode: 'ephemeral' })
  const all = [running!, dead!, packed!, recent!, unknown!, uploading, abandoned]
  expect(await pass(producer.connection.unusedOwners(all))).toEqual([unknown, abandoned])
  await skip(HOUR_MS)
  expect(await pass(producer.connection.unusedOwners(all))).toEqual([packed, recent, unknown, abandoned])

  const many = Array.from({ length: 2_001 }, (_, at) => inputOwnerOf(String(at)))
  expect(await pass(producer.connection.unusedOwners(many))).toEqual(many)
})

test('unused owners - exclude the large value of an event that a task has got', async () => {
  await using scene = await start()
  const { producer, add, pass } = scene
  const [task, owner] = [await add('waits'), inputOwnerOf('a')]
  const value = encodeReference({ hash: 'h', bytes: 1, places: [], owner })
  const { zk, layout } = scene.world
  const upload = layout.queues.producer('input-a')
  await pass(scene.queue.pause())
  await zk.create(upload)
  await pass(
    sendCommand(
      producer.connection,
      { type: 'send', id: parseTaskId(task.id)!, event: 'go' },
      value,
      undefined,
    ),
  )
  await zk.delete(upload)
  expect((await pass(task.info())).steps).toMatchObject([{ valueBytes: 1 }])
  expect(await pass(producer.connection.unusedOwners([owner]))).toEqual([])
})
