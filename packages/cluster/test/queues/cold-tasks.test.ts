// @module-tag ci

import { codeOf } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { FRAME_PATIENCE_MS } from '../../src/queues/leader/cold/cold-tasks.ts'
import { sendCommand } from '../../src/queues/client/commands.ts'
import type { AddOptions } from '../../src/queues/client/queue.ts'
import type { QueuedTask } from '../../src/queues/client/queued-task.ts'
import { parseTaskId } from '../../src/base/tasks/task-id.ts'
import { die, startScene, type Context } from '../support/queues/control-scene.ts'

const HOUR_MS = 3_600_000
/** A shelf has about four tasks, and a front two. */
const SHELVES = { ledgerBytes: 2_000, frontBytes: 400, shelfBytes: 800, soonMs: 60_000 }
const foldLimits = { commits: 20, bytes: 1e6, ageMs: 600_000, shelves: SHELVES }
const COLD = 20

type State = 'waiting' | 'delayed' | 'dead' | 'remembered'

function work(input: string, context: Context): unknown {
  if (input.startsWith('bad')) die()
  if (!input.startsWith('wait')) return input
  return (async () => [
    await context.waitFor('first', { event: 'e' }),
    await context.waitFor('second', { event: 'e' }),
  ])()
}

/** Has 40 tasks in this state. The task `cold` is on a shelf, and has the own id `i20` and the dedup key `d20`. */
async function startCold(
  state: State,
  { prefix = state === 'dead' ? 'bad' : 'n', count = 40, ownId = `i${COLD}` } = {},
) {
  const scene = await startScene(work, { foldLimits })
  const { world, queue, does } = scene
  await world.openStore()
  await does(queue.configure({ isPaused: state === 'waiting', retentionMs: 24 * HOUR_MS }))
  const delay = state === 'delayed' ? { delayMs: HOUR_MS } : {}
  const tasks = await does(
    queue.addMany(
      Array.from({ length: count }, (_, at) => ({
        ...{
          task: 'work',
          input: `${prefix}${at}`,
          id: at === COLD ? ownId : `i${at}`,
          dedupKey: `d${at}`,
          dedupMs: 2 * HOUR_MS,
        },
        ...delay,
      })),
    ),
  )
  await world.advance(10_000)
  const shelfOf = ({ id }: QueuedTask) => world.auditor.ledger.shelves.withId(parseTaskId(id)!)
  const cold = tasks[COLD]!
  expect(shelfOf(cold)?.summary.state).toBe(state)
  return {
    ...scene,
    ...{ tasks, cold, shelfOf },
    reads: () =>
      world.store.requests.filter(({ type, names }) => type === 'get' && names[0]!.startsWith('pages/'))
        .length,
    runsOf: (input: string) => scene.begun.filter(each => each === input).length,
    /** Resolves when the last task has ended. */
    async drain(): Promise<void> {
      await does(queue.resume())
      await does(queue.drained())
    },
  }
}

describe.for(['waiting', 'delayed', 'dead', 'remembered'] as const)('a %s task on a shelf', state => {
  test('has its duplicates, and stays there', async () => {
    await using scene = await startCold(state)
    const { queue, does, cold } = scene
    const shelf = scene.shelfOf(cold)
    for (const options of [
      { id: 'i20' },
      { dedupKey: 'd20' },
      { id: 'new', dedupKey: 'd20' },
      { id: 'i20', dedupKey: 'd0' },
    ])
      expect((await does(queue.add('work', 'again', options))).toJSON()).toEqual({
        id: cold.id,
        isDuplicate: true,
      })
    expect(scene.shelfOf(cold)).toBe(shelf)
  })

  test('has its duplicates from the inbox, also after a takeover', async () => {
    await using scene = await startCold(state)
    const { world, queue, does, cold } = scene
    await scene.stop()
    const copies = [
      await does(queue.add('work', 'again', { id: 'i20' })),
      await does(queue.add('work', 'again', { dedupKey: 'd20' })),
    ]
    await scene.start()
    await scene.takeOver()
    for (const copy of copies) expect((await does(copy.info())).id).toBe(cold.id)
    await does(queue.resume())
    await world.advance(10_000)
    expect(scene.runsOf('again')).toBe(0)
    expect((await does(queue.stats())).added).toBe(40)
  })

  test('shows the same info as in the ledger, by its id and its own id', async () => {
    await using scene = await startCold(state)
    const { queue, does, cold } = scene
    const shelf = scene.shelfOf(cold)!
    const info = await does(cold.info())
    expect(info).toMatchObject({
      id: cold.id,
      ownId: 'i20',
      state: state === 'remembered' ? 'succeeded' : state,
    })
    expect(await does(queue.task('i20').info())).toEqual(info)
    expect(scene.shelfOf(cold)).toBe(shelf)
    if (state === 'remembered') return
    // A discard brings the shelf back, and spares a task in another queue.
    await does(
      scene.producer.connection.ask({
        type: 'discard',
        queue: 'other',
        by: 'ann',
        id: parseTaskId(cold.id)!,
      }),
    )
    expect([scene.shelfOf(cold), await does(cold.info())]).toEqual([undefined, info])
  })
})

describe('a task on a shelf', () => {
  test('gives its result to a wait that has read nothing', async () => {
    await using scene = await startCold('waiting')
    const result = scene.cold.result({ timeoutMs: HOUR_MS })
    await scene.world.advance(1_000)
    expect(scene.reads()).toBe(0)
    await scene.drain()
    expect(await result).toBe('n20')
  })

  test('can be cancelled, changed and run now', async () => {
    await using scene = await startCold('delayed')
    const { does, tasks, queue } = scene
    expect(await does(tasks[10]!.cancel())).toBe(true)
    expect(await scene.endOf(tasks[10]!)).toBe('TASK_CANCELLED')
    expect(await does(queue.task('i20').change({ input: 'changed', delayMs: 0 }))).toBe(true)
    expect(await does(tasks[30]!.runNow())).toBe(true)
    expect([await scene.endOf(scene.cold), await scene.endOf(tasks[30]!)]).toEqual(['changed', 'n30'])
  })

  test('fails its waits, and can be retried and discarded, if it is a dead letter', async () => {
    await using scene = await startCold('dead')
    const { does, tasks, cold } = scene
    expect([await scene.endOf(cold), await does(cold.cancel())]).toEqual(['TASK_FAILED', false])
    expect(await does(tasks[10]!.discard())).toBe(true)
    expect(await scene.endOf(tasks[10]!)).toBe('TASK_NOT_FOUND')
    expect([await does(cold.retry({ input: 'good' })), await scene.endOf(cold)]).toEqual([true, 'good'])
    expect([await does(tasks[30]!.retry()), await scene.endOf(tasks[30]!)]).toEqual([true, 'TASK_FAILED'])
    expect(scene.runsOf('bad30')).toBe(2)
  })

  test.for(['link', 'inbox', 'dead store'] as const)('gets its events in order: %s', async way => {
    await using scene = await startCold('waiting', { prefix: 'wait' })
    const { world, does, queue, cold } = scene
    if (way === 'inbox') await scene.stop()
    world.store.fail = way === 'dead store'
    await does(queue.task('i20').send('e', 1))
    await does(cold.send('e', 2))
    world.store.fail = false
    await (way === 'inbox' ? scene.start() : scene.takeOver())
    await does(queue.resume())
    expect(await scene.endOf(cold)).toEqual([1, 2])
  })

  test('never starts after a cancellation from the inbox, which frees its dedup key', async () => {
    await using scene = await startCold('waiting')
    const { does, queue, cold, producer } = scene
    await scene.stop()
    await does(sendCommand(producer.connection, { type: 'cancel', id: parseTaskId(cold.id)! }, '', undefined))
    const next = await does(queue.add('work', 'next', { dedupKey: 'd20' }))
    await scene.start()
    await scene.drain()
    expect([await scene.endOf(cold), await scene.endOf(next), scene.runsOf('n20')]).toEqual([
      'TASK_CANCELLED',
      'next',
      0,
    ])
  })
})

describe('an add beside shelves', () => {
  test('needs no read unless its name is on a shelf', async () => {
    await using scene = await startCold('remembered')
    const task = await scene.does(scene.queue.add('work', 'new', { id: 'other', dedupKey: 'i20' }))
    expect([await scene.endOf(task), scene.reads()]).toEqual(['new', 0])
  })

  test('reads each shelf once for a replay, and writes none', async () => {
    await using scene = await startCold('remembered', { count: 200 })
    const { world, queue, does, tasks } = scene
    const pages = world.store.pages()
    const copies = await does(
      queue.addMany(tasks.map((_, at) => ({ task: 'work', input: 'again', id: `i${(at * 37) % 200}` }))),
    )
    expect(copies.map(({ id }) => id)).toEqual(tasks.map((_, at) => tasks[(at * 37) % 200]!.id))
    expect([scene.reads(), world.store.pages()]).toEqual([
      new Set(tasks.flatMap(task => scene.shelfOf(task) ?? [])).size,
      pages,
    ])
  })

  test('stays exact if its frame names more shelves than the leader reads in time', async () => {
    await using scene = await startCold('remembered', { count: 400 })
    const { world, queue, does, tasks } = scene
    world.store.delayMs = FRAME_PATIENCE_MS / 8
    const copies = await does(
      queue.addMany(tasks.map((_, at) => ({ task: 'work', input: 'again', id: `i${at}` }))),
    )
    expect(copies.map(({ id }) => id)).toEqual(tasks.map(({ id }) => id))
  })

  test.for(['down', 'slow'] as const)(
    'is accepted while the store is %s, and later adds run',
    async trouble => {
      await using scene = await startCold('remembered')
      const { world, queue, does, cold } = scene
      if (trouble === 'down') world.store.fail = true
      else world.store.delayMs = 20_000
      const copy = await does(queue.add('work', 'again', { id: 'i20', orderKey: 'k' }))
      const behind = await does(queue.add('work', 'behind', { orderKey: 'k' }))
      expect(await scene.endOf(await does(queue.add('work', 'free', { id: 'other' })))).toBe('free')
      expect([copy.isDuplicate, await does(copy.info().catch(codeOf)), scene.runsOf('behind')]).toEqual([
        false,
        'STORE_UNAVAILABLE',
        0,
      ])
      Object.assign(world.store, { fail: false, delayMs: 0 })
      expect([await scene.endOf(copy), await scene.endOf(behind)]).toEqual(['n20', 'behind'])
      expect([(await does(copy.info())).id, scene.runsOf('again')]).toEqual([cold.id, 0])
    },
  )

  test('runs in its place if the name on the shelf has expired', async () => {
    await using scene = await startCold('remembered')
    const { world, queue, does } = scene
    await scene.skip(3 * HOUR_MS)
    world.store.fail = true
    const add = (input: string, options: AddOptions) =>
      does(queue.add('work', input, { orderKey: 'k', ...options }))
    const tasks = [
      await add('first', { dedupKey: 'd20', delayMs: 1_000 }),
      await add('copy', { dedupKey: 'd20' }),
      await add('last', {}),
    ]
    await scene.takeOver()
    world.store.fail = false
    expect(await does(Promise.all(tasks.map(task => task.result())))).toEqual(['first', 'first', 'last'])
    expect(scene.begun.slice(40)).toEqual(['first', 'last'])
  })

  test.for(['link', 'inbox'] as const)(
    'runs if only the fingerprint of its own id is on a shelf: %s',
    async way => {
      const [shelved, twin] = ['2l2js4-9dk4', '15dqn56-ei8a']
      await using scene = await startCold('delayed', { ownId: shelved })
      const { world, queue, does, cold } = scene
      const { catalogue, shelves } = world.auditor.ledger
      expect(shelves.withName(catalogue.queue('q'), 'ownId', twin)[0]).toBe(scene.shelfOf(cold))
      if (way === 'inbox') await scene.stop()
      const task = await does(queue.add('work', 'twin', { id: twin }))
      if (way === 'inbox') await scene.start()
      expect([await scene.endOf(task), await scene.endOf(queue.task(twin))]).toEqual(['twin', 'twin'])
      expect((await does(queue.task(shelved).info())).id).toBe(cold.id)
    },
  )

  test('keeps its dedup key from no other task if its own id makes it a duplicate', async () => {
    await using scene = await startCold('remembered')
    const { queue, does } = scene
    await scene.stop()
    const copy = await does(queue.add('work', 'again', { id: 'i20', dedupKey: 'free' }))
    const other = await does(queue.add('work', 'other', { dedupKey: 'free' }))
    await scene.start()
    expect([await scene.endOf(copy), await scene.endOf(other)]).toEqual(['n20', 'other'])
  })

  test('gets the own id of a shelf that has expired unread', async () => {
    await using scene = await startCold('remembered')
    const { world, queue, does, cold } = scene
    const { object } = scene.shelfOf(cold)!.summary
    await scene.skip(25 * HOUR_MS)
    await world.until(() => world.store.pages().includes(object) && 'the shelf stays in the store')
    expect(scene.reads()).toBe(0)
    expect(await scene.endOf(await does(queue.add('work', 'new', { id: 'i20' })))).toBe('new')
  })
})

test('a missing object harms only the tasks of its shelf, and is named', async () => {
  await using scene = await startCold('delayed')
  const { world, queue, does, cold, tasks } = scene
  const { object } = scene.shelfOf(cold)!.summary
  world.store.lose(object)
  const message = expect.stringContaining(`${object} is missing`) as string
  for (const call of [cold.info(), cold.cancel(), queue.task('i20').info()].map(each =>
    each.catch((error: unknown) => error),
  ))
    expect(await does(call)).toMatchObject({ code: 'STORE_UNAVAILABLE', message })
  await does(queue.add('work', 'again', { id: 'i20' }))
  expect(await does(cold.result().catch((error: unknown) => error))).toMatchObject({
    code: 'TASK_STALLED',
    message,
  })
  expect([await does(tasks[10]!.runNow()), await scene.endOf(tasks[10]!), scene.runsOf('again')]).toEqual([
    true,
    'n10',
    0,
  ])
})
