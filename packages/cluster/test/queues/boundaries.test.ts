// What actions, searches and limits must leave alone.

import { expect, test } from 'vitest'
import { queuesOf } from '../../src/queues/client/queues.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { dropOldOutcomes, type OutcomePage } from '../../src/queues/ledger/outcome-pages.ts'
import { bulkSteps } from '../../src/queues/model/bulk-steps.ts'
import type { Target } from '../../src/queues/model/control.ts'
import { bareMachine, KIND } from '../support/queues/bare-machine.ts'
import { startScene } from '../support/queues/control-scene.ts'
import { HOUR_MS, range, startShelvedScene } from '../support/queues/shelved-scene.ts'

const SELECTION = { queue: 'q', filter: {}, by: 'ann' }

test('runAllNow leaves the due tasks in the store alone', async () => {
  await using scene = await startShelvedScene()
  const { queue, does } = scene
  await does(queue.pause())
  await does(
    queue.addMany(
      range(150).map(at => ({
        task: 'work',
        input: `next ${at}`,
        orderKey: 'k',
        delayMs: at % 10 === 9 ? HOUR_MS : 0,
      })),
    ),
  )
  await scene.shelve()
  expect(scene.shelves()).not.toEqual([])
  expect(await does(queue.runAllNow({}, { dryRun: true }))).toBe(15)
})

test('a dedup key leads to its first holder, although that is in the store and a later one is not', async () => {
  await using scene = await startShelvedScene()
  const { queue, does } = scene
  const dead = await does(queue.add('work', 'bad 1', { dedupKey: 'd100', attempts: 1 }))
  await scene.endOf(dead)
  await does(queue.pause())
  const added = await does(
    queue.addMany(
      range(150).map(at => ({ task: 'work', input: `later ${at}`, dedupKey: `d${at}`, delayMs: HOUR_MS })),
    ),
  )
  await scene.shelve()
  expect(await does(dead.retry())).toBe(true)
  expect(await does(queue.add('work', 'again', { dedupKey: 'd100' }))).toMatchObject({
    id: added[100].id,
    isDuplicate: true,
  })
})

test('a dead letter cannot be cancelled', async () => {
  await using scene = await startScene()
  const task = await scene.does(scene.queue.add('work', 'bad'))
  await scene.endOf(task)
  expect(await scene.does(task.cancel())).toBe(false)
  expect(await scene.does(task.info())).toMatchObject({ state: 'dead' })
})

test('a search finds a debounced task once, and not the tasks that it has replaced', async () => {
  await using scene = await startScene()
  const { queue, does } = scene
  const add = (input: number) =>
    does(queue.add('work', input, { key: 'k', debounceKey: 'd', delayMs: HOUR_MS }))
  const [, last] = [await add(1), await add(2)]
  const found = await does(queuesOf(scene.producer.connection).findByKey('k'))
  expect(found.map(({ id }) => id)).toEqual([last.id])
})

test('a bulk action changes nothing while the servers are behind, and then a whole slice at once', () => {
  const { machine, ledger, add, flush } = bareMachine()
  const targets = add(range(100).map(() => 0)).map(id => machine.targetOf('cancel', ledger.find(id))!)
  const apply = () => machine.control({ type: 'apply', action: 'cancel', ...SELECTION, targets })
  const frame = { producer: 2, number: 1, firstId: 2 ** 23, kinds: [KIND], items: range(100).map(() => 0) }
  machine.addFrame(2, frame, Array(100).fill(JSON.stringify('x'.repeat(200_000))))
  expect(apply()).toEqual({ handled: 0, count: 0 })
  flush()
  expect(apply()).toEqual({ handled: 100, count: 100 })
})

test('a large action goes shelf by shelf, and keeps the order of all other tasks', async () => {
  const targets = [
    [1, 1, 70],
    [2, 2],
    [3, 3, 80],
    [4, 4, 70],
    [5, 5, 'child'],
    [6, 6, 80],
  ] as Target[]
  const sent: number[] = []
  const ask = async request => {
    if (request.type === 'select') return { targets, bytes: 1e9 }
    sent.push(request.targets[0][0])
    return { handled: 1, count: 1 }
  }
  for await (const count of bulkSteps(ask, { action: 'retry', ...SELECTION })) expect(count).toBe(1)
  expect(sent).toEqual([1, 4, 2, 3, 6, 5])
})

test('a queue with large results loses its own oldest outcomes, and not those of other queues', () => {
  const ledger = new Ledger()
  ledger.outcomePages = [
    ['a', 1],
    ['large', 1e6],
    ['large', 1],
    ['b', 1],
  ].map(([queue, bytes], number) => ({ queue, bytes, number, expiresAtMs: Infinity }) as OutcomePage)
  expect(dropOldOutcomes(ledger, { bytes: 1e6 })).toEqual([1])
})
