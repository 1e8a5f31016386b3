// @module-tag ci

import { codeOf } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { REMOVALS_PER_STEP } from '../../src/queues/leader/admin/remover.ts'
import { REWRITE_MS } from '../../src/queues/shelf/shelf-limits.ts'
import { resultOwnerOf } from '../../src/storage/values/queued-owner.ts'
import { ALL_STATES, PLACES, startRemovalScene } from '../support/queues/removal-scene.ts'
import { HOUR_MS, range } from '../support/queues/shelved-scene.ts'

describe.for(PLACES)('removal from %s', place => {
  test.for(['waiting', 'delayed', 'parked', 'dead', 'succeeded'] as const)(
    'frees the names of a %s task at once, and erases its bytes under the next leader',
    async state => {
      await using scene = await startRemovalScene(place)
      const { world, queue, does } = scene
      await does(queue.configure({ retentionMs: 9 * HOUR_MS }))
      const tasks = await scene.fill(state, at => ({ dedupKey: `d${at}`, dedupMs: HOUR_MS }))
      expect(scene.isShelved(tasks[15]!)).toBe(place === 'the store' && state !== 'parked')
      expect(await scene.storedText()).toContain('#15#')

      expect(await does(queue.task(`${state}-15`).remove())).toBe(true)
      expect(await does(queue.task(`${state}-15`).remove())).toBe(false)
      const expectGone = async (): Promise<void> => {
        expect(await scene.stateOf(tasks[15]!)).toBe('TASK_NOT_FOUND')
        expect(await scene.endOf(tasks[15]!)).toBe('TASK_NOT_FOUND')
        expect(await does(tasks[15]!.remove())).toBe(false)
        expect(await scene.stateOf(tasks[16]!)).toBe(state)
        expect(await does(queue.count({ state: ALL_STATES }))).toBe(29)
      }
      await expectGone()
      await scene.takeOver()
      await expectGone()
      const again = await does(
        queue.add('work', 'again', { id: `${state}-15`, dedupKey: 'd15', retentionMs: 0 }),
      )
      expect(await scene.endOf(again)).toBe('again')

      await scene.skip(place === 'the store' ? REWRITE_MS : 60_000)
      await world.advance(12_000)
      const stored = await scene.storedText()
      expect(range(30).filter(at => !stored.includes(`#${at}#`))).toEqual([15])
      expect(scene.ledger().archive.amendments.isEmpty).toBe(true)
      await expectGone()
      expect(await does(queue.stats())).toMatchObject({ added: 31 })
    },
  )

  test('takes all states that match a filter, and no other task', async () => {
    await using scene = await startRemovalScene(place)
    const { queue, does } = scene
    const states = ['succeeded', 'dead', 'delayed', 'waiting'] as const
    for (const state of states) await scene.fill(state, at => ({ key: `k${at % 3}` }))
    expect(await does(queue.removeAll({ key: 'k1' }, { dryRun: true }))).toBe(40)
    expect(await does(queue.removeAll({ key: 'k1' }))).toBe(40)
    expect(await does(queue.removeAll({ key: 'k2', state: ['dead', 'succeeded'] }))).toBe(20)
    await scene.fold()
    await scene.takeOver()
    expect(await does(Promise.all(states.map(state => queue.count({ state }))))).toEqual([10, 10, 20, 20])
    for (const state of states)
      expect([await scene.isTaken(`${state}-15`), await scene.isTaken(`${state}-16`)]).toEqual([true, false])

    expect(await does(queue.removeAll({}))).toBe(64)
    await scene.skip(60_000)
    await scene.world.advance(12_000)
    expect(await does(queue.stats())).toMatchObject({ bytes: 0, rememberedKeys: 0 })
    expect(await scene.storedText()).not.toMatch(/#\d+#/)
    expect(scene.world.store.pages()).toEqual([])
  })
})

test('removal - rewrites a page whose other tasks all stay', async () => {
  await using scene = await startRemovalScene('pages')
  const tasks = await scene.fill('delayed', at => ({ input: `#${at}#`.padEnd(8_000) }))
  await scene.does(tasks[15]!.remove())
  await scene.fold()
  expect(await scene.storedText()).toContain('#15#')
  await scene.takeOver()
  await scene.skip(60_000)
  expect(await scene.storedText()).not.toContain('#15#')
})

test(
  'removal - cancels a running task for those who wait, and frees the id of a cancelled task',
  { tags: ['quick'] },
  async () => {
    await using scene = await startRemovalScene('the log')
    const { queue, does } = scene
    const task = await does(queue.add('work', 'running', { id: 'a' }))
    const result = task.result().catch(codeOf)
    await scene.world.until(() => scene.begun.length === 0 && 'the task does not begin')
    expect(await scene.stateOf(task)).toBe('running')
    expect([await does(task.remove()), await does(result)]).toEqual([true, 'TASK_CANCELLED'])
    expect(await scene.isTaken('a')).toBe(false)
    await does(queue.task('a').cancel())
    expect(await scene.isTaken('a')).toBe(true)
    await does(queue.task('a').remove())
    expect(await scene.isTaken('a')).toBe(false)
  },
)

test.for(['remove', 'removeAll'])(
  'removal - %s frees the id of a task that another has replaced',
  async method => {
    await using scene = await startRemovalScene('the log')
    const { queue, does } = scene
    for (const id of ['a', 'b']) await does(queue.add('work', id, { id, debounceKey: 'd', delayMs: HOUR_MS }))
    if (method === 'remove') expect(await does(queue.task('a').remove())).toBe(true)
    else expect(await does(queue.removeAll({ key: 'd' }))).toBe(1)
    expect([await scene.isTaken('a'), await scene.isTaken('b')]).toEqual([false, false])
  },
)

test('removal - takes more outcomes than one request does', async () => {
  await using scene = await startRemovalScene('the store', { shelves: undefined })
  const { queue, does } = scene
  await does(queue.addMany(range(REMOVALS_PER_STEP + 1).map(() => ({ task: 'work', delayMs: HOUR_MS }))))
  await does(queue.cancelAll({}))
  await scene.fold()
  expect(await does(queue.removeAll({ state: 'cancelled' }))).toBe(REMOVALS_PER_STEP + 1)
  expect(await does(queue.count({ state: ALL_STATES }))).toBe(0)
})

test('removal - frees the ids whose outcomes were evicted', async () => {
  await using scene = await startRemovalScene('pages', { capacity: { bytes: 400_000, tasks: 1_000 } })
  const { queue, does } = scene
  const tasks = await scene.fill('succeeded', () => ({ input: 'x'.repeat(3_000) }))
  expect([await scene.stateOf(tasks[1]!), await scene.isTaken('succeeded-1')]).toEqual([
    'TASK_NOT_FOUND',
    true,
  ])
  expect(await does(queue.task('succeeded-0').remove())).toBe(true)
  await does(queue.removeAll({ key: 'succeeded-1' }))
  expect(await does(queue.stats())).toMatchObject({ rememberedKeys: 28 })
  await does(queue.removeAll({}))
  expect(await does(queue.stats())).toMatchObject({ rememberedKeys: 0 })
})

test.for(PLACES)(
  'removal - gives up a large result in %s, which a retention of 0 keeps for its caller',
  async place => {
    await using scene = await startRemovalScene(place)
    const tasks = await scene.fill('succeeded', at => (at === 2 ? { retentionMs: 0 } : {}))
    const owners = tasks.map(({ id }) => resultOwnerOf(id))
    const unused = () => scene.does(scene.producer.connection.unusedOwners(owners))
    expect(await unused()).toEqual([])
    await scene.does(tasks[1]!.remove())
    expect(await unused()).toEqual([owners[1]])
    await scene.skip(60_000)
    await scene.world.advance(12_000)
    expect(await unused()).toEqual([owners[1], owners[2]])
  },
)

test('removal - names a store that is down, and succeeds when it is back', async () => {
  await using scene = await startRemovalScene('the store')
  const [task] = await scene.fill('succeeded')
  scene.world.store.fail = true
  expect(await scene.does(task!.remove().catch(codeOf))).toBe('STORE_UNAVAILABLE')
  scene.world.store.fail = false
  await scene.world.advance(10_000)
  expect(await scene.does(task!.remove())).toBe(true)
})

test('removal - checks its arguments', async () => {
  await using scene = await startRemovalScene('the log')
  const { queue } = scene
  await expect(queue.removeAll(undefined as never)).rejects.toThrow('removeAll needs a filter')
  await expect(queue.removeAll({ key: undefined })).rejects.toThrow('is undefined')
  await expect(queue.task('a').remove({ dryRun: true } as object)).rejects.toThrow('dryRun')
})

describe('a cancellation in the store', () => {
  const shelves = { ledgerBytes: 36_000, frontBytes: 4_000, shelfBytes: 20_000, soonMs: 60_000 }
  const inputOf = (at: number): string => String(at).padEnd(4_000)

  test.for(['cancel', 'remove'] as const)(
    'by %s writes no object, and a new leader reads each object once',
    async method => {
      await using scene = await startRemovalScene('the store', { shelves })
      const { world, queue, does } = scene
      const tasks = await scene.fill('delayed', at => ({
        input: inputOf(at),
        delayMs: 600_000,
      }))
      expect(tasks.filter(scene.isShelved).length).toBeGreaterThan(20)
      const requestsFor = async (rest: number): Promise<string[]> => {
        world.store.requests.length = 0
        for (const at of range(10))
          expect(await does(queue.task(`delayed-${3 * at + rest}`)[method]())).toBe(true)
        const moves = world.store.requests.filter(
          ({ type, names }) => type !== 'delete' && names[0]!.startsWith('pages/'),
        )
        return moves.map(({ type, names }) => `${type} ${names[0]}`)
      }
      expect(await requestsFor(0)).toEqual([])
      await scene.takeOver()
      const requests = await requestsFor(1)
      expect(requests).toEqual([...new Set(requests)].filter(each => each.startsWith('get')))
      await scene.skip(600_000)
      await does(queue.drained())
      expect(scene.begun.map(Number).sort((a, b) => a - b)).toEqual(range(10).map(at => 3 * at + 2))
    },
  )

  test('lets the next task of an order key go on, and no other', async () => {
    await using scene = await startRemovalScene('the store', { shelves })
    const tasks = await scene.fill('delayed', at => ({ input: inputOf(at), orderKey: `o${at}` }))
    for (const orderKey of ['o4', 'o5']) await scene.does(scene.queue.add('work', orderKey, { orderKey }))
    expect(scene.isShelved(tasks[5]!)).toBe(true)
    await scene.does(tasks[5]!.cancel())
    await scene.world.advance(1_000)
    expect(scene.begun).toEqual(['o5'])
  })

  test('keeps the input for keepDetails, and the time of the add', async () => {
    await using scene = await startRemovalScene('the store', { shelves })
    await scene.does(scene.queue.configure({ keepDetails: true }))
    const tasks = await scene.fill('delayed', at => ({ input: inputOf(at) }))
    const { addedAtMs } = await scene.does(tasks[15]!.info())
    expect(await scene.does(Promise.all(tasks.map(task => task.cancel())))).not.toContain(false)
    await scene.takeOver()
    expect(await scene.does(tasks[15]!.info())).toMatchObject({
      state: 'cancelled',
      input: inputOf(15),
      addedAtMs,
    })
  })
})
