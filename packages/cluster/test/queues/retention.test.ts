// @module-tag ci

import { describe, expect, test } from 'vitest'
import { RESULT_GRACE_MS } from '../../src/queues/ledger/outcomes/outcome.ts'
import { ALL_STATES, PLACES, startRemovalScene } from '../support/queues/removal-scene.ts'
import { HOUR_MS, range } from '../support/queues/shelved-scene.ts'

const KINDS = [
  ['succeeded', 'retentionMs', 'maxOutcomes'],
  ['dead', 'deadLetterMs', 'maxDeadLetters'],
] as const

describe.for(PLACES.flatMap(place => KINDS.map(kind => [place, ...kind] as const)))(
  'retention in %s of %s tasks',
  ([place, state, period, limit]) => {
    test('follows a longer period across a takeover, except for a task with its own', async () => {
      await using scene = await startRemovalScene(place)
      const { queue, does } = scene
      await does(queue.configure({ [period]: HOUR_MS }))
      const tasks = await scene.fill(state, at => (at === 14 ? { [period]: HOUR_MS } : {}))
      expect((await does(tasks[14]!.info())).options).toMatchObject({ [period]: HOUR_MS })
      scene.world.store.fail = ({ type }) => type === 'put'
      await does(queue.configure({ [period]: 3 * HOUR_MS }))
      if (place !== 'the log') await scene.fold()
      await scene.takeOver()
      await scene.skip(3 * HOUR_MS - 60_000)
      expect(await scene.stateOf(tasks[15]!)).toBe(state)
      scene.world.store.fail = false
      await scene.world.advance(10_000)
      await scene.fold()
      expect(scene.ledger().archive.amendments.isEmpty).toBe(true)
      expect(await does(queue.count({ state }))).toBe(29)
      expect([await scene.isTaken(`${state}-14`), await scene.isTaken(`${state}-15`)]).toEqual([false, true])
      await scene.skip(60_000)
      expect(await does(queue.count({ state }))).toBe(0)
      expect(await scene.isTaken(`${state}-15`)).toBe(false)
    })

    test('follows a shorter period, and a longer one brings nothing back', async () => {
      await using scene = await startRemovalScene(place)
      const { queue, does } = scene
      const tasks = await scene.fill(state, at => (at === 14 ? { [period]: HOUR_MS } : {}))
      expect(await scene.isTaken(`${state}-15`)).toBe(true)
      await does(Promise.all([1_000, 9 * HOUR_MS].map(ms => queue.configure({ [period]: ms }))))
      expect([await scene.isTaken(`${state}-14`), await scene.isTaken(`${state}-15`)]).toEqual([true, false])
      await scene.world.advance(200)
      expect(await scene.stateOf(tasks[16]!)).toBe('TASK_NOT_FOUND')
      await scene.takeOver()
      expect(await does(queue.count({ state }))).toBe(1)
    })

    test('keeps the last N, and the dedup keys of the others', async () => {
      await using scene = await startRemovalScene(place)
      const { world, queue, does } = scene
      const kept = async () => {
        await world.advance(1_000)
        return (await does(queue.list({ state }))).tasks.map(({ ownId }) => ownId)
      }
      await does(queue.add('work', state, { id: 'late', delayMs: HOUR_MS }))
      await scene.fill(state, at => ({ dedupKey: `d${at}`, dedupMs: HOUR_MS }))
      await does(queue.configure({ [limit]: 30 }))
      expect(await kept()).toHaveLength(30)
      await does(queue.configure({ [limit]: 3 }))
      expect(await kept()).toEqual(range(3).map(at => `${state}-${27 + at}`))
      await scene.takeOver()
      await does(queue.task('late').runNow())
      await scene.endOf(queue.task('late'))
      expect(await kept()).toEqual(['late', `${state}-28`, `${state}-29`])
      expect(await scene.isTaken(`${state}-15`)).toBe(false)
      expect((await does(queue.add('work', '', { dedupKey: 'd15' }))).isDuplicate).toBe(true)
    })
  },
)

test.for([
  ['a task', 'good', { retentionMs: 0 }, {}, 'good'],
  ['a queue', 'good', {}, { retentionMs: 0 }, 'good'],
  ['a task that fails', 'dead', { deadLetterMs: 0 }, {}, 'TASK_FAILED'],
  ['a queue whose task fails', 'dead', {}, { retentionMs: 0, deadLetterMs: 0 }, 'TASK_FAILED'],
] as const)(
  'retention - 0 for %s frees the id, and a late caller gets the result',
  async ([, input, options, settings, end]) => {
    await using scene = await startRemovalScene('pages')
    const { queue, does } = scene
    await does(queue.configure(settings))
    const add = () => does(queue.add('work', input, { id: 'a', ...options }))
    expect(await scene.endOf(await add())).toBe(end)
    const task = await add()
    await does(queue.drained())
    expect(scene.begun).toEqual([input, input])
    expect(await scene.stateOf(task)).toBe('TASK_NOT_FOUND')
    await scene.fold()
    await does(queue.configure({ retentionMs: 9 * HOUR_MS }))
    await scene.takeOver()
    expect(await does(queue.count({ state: ALL_STATES }))).toBe(0)
    await scene.skip(RESULT_GRACE_MS - 5_000)
    expect(await scene.endOf(task)).toBe(end)
    await scene.skip(5_000)
    expect(await scene.endOf(task)).toBe('TASK_NOT_FOUND')
  },
)

test('retention - a dead letter shows its new end', { tags: ['quick'] }, async () => {
  await using scene = await startRemovalScene('the store')
  const tasks = await scene.fill('dead')
  await scene.does(scene.queue.configure({ deadLetterMs: 720 * HOUR_MS }))
  const { dueAtMs, endedAtMs } = await scene.does(tasks[15]!.info())
  expect(dueAtMs).toBe(endedAtMs! + 720 * HOUR_MS)
})

test('retention - refuses periods and limits that cannot work', async () => {
  await using scene = await startRemovalScene('the log')
  for (const options of [{ retentionMs: 999 }, { retentionMs: 1 }, { deadLetterMs: -1 }])
    await expect(scene.queue.add('work', '', options)).rejects.toThrow('a whole number of milliseconds')
  await expect(scene.queue.configure({ maxOutcomes: 0 })).rejects.toThrow('maxOutcomes is 0')
})
