// @module-tag ci

import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { FLOWS, RETENTION_MS } from '../data/writing.mjs'
import { open } from '../open-data.ts'

// One node serves all tests. Each test has its own tasks, so their order does not matter.

const old = input => ({ input, by: 'the release' })
const today = input => ({ input, by: 'today' })

let data
let node
let cluster
let ids

beforeAll(async () => {
  data = await open('a778c4c')
  ids = JSON.parse(String((await data.zk.getData('/task-ids')).data))
  node = await data.join('queues', { tasks: FLOWS, slots: 4, threads: 1, labels: ['gpu'] })
  cluster = await connectCluster({ connect: data.connect, cluster: 'queues' })
})

afterAll(async () => {
  await cluster?.close()
  await node?.close()
  await data?.[Symbol.asyncDispose]()
})

describe.each(['paged', 'logged'])('%s tasks of a778c4c', name => {
  const task = label => cluster.task(ids[name][label])
  const resultsOf = (...labels) => Promise.all(labels.map(label => task(label).result()))

  test('outcomes - are found, and a remembered dedup key still holds', async () => {
    expect(await task('succeeded').result()).toEqual(old(0))
    await expect(task('cancelled').result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
    const again = await cluster.queue(name).add('halts', 9, { dedupKey: 'kept' })
    expect(again).toMatchObject({ id: ids[name].succeeded, isDuplicate: true })
  })

  test('dead letters - keep their errors and steps, and can be retried', async () => {
    const error = { name: 'RangeError', message: '1 is odd' }
    expect(await task('dead').info()).toMatchObject({ state: 'dead', attempts: 2, input: 1, error })
    await Promise.all([task('dead').retry(), task('diesInStep').retry()])
    expect(await resultsOf('dead', 'diesInStep')).toEqual([today(1), ['the release', today(1)]])
  })

  test('delays, backoffs and sleeps - end if their time has come, and not otherwise', async () => {
    expect(await resultsOf('due', 'backsOff', 'sleeps')).toEqual([
      today(0),
      today(1),
      ['the release', 'today'],
    ])
    expect(await task('delayed').info()).toMatchObject({ state: 'delayed' })
    expect(await task('sleepsOn').info()).toMatchObject({ state: 'parked' })
  })

  test('paused queue - keeps its settings and keys, and then runs its tasks and children', async () => {
    const queue = cluster.queue(`${name}.paused`)
    expect(await queue.stats()).toMatchObject({
      waiting: 8,
      cancelled: 1,
      settings: {
        isPaused: true,
        concurrency: 2,
        rateLimit: { max: 100, durationMs: 10 },
        keyConcurrency: 1,
        keyRateLimit: { max: 50, durationMs: 10 },
        maxBytes: 10_000_000,
        retentionMs: RETENTION_MS,
        deadLetterMs: RETENTION_MS,
      },
    })
    expect(await task('waiting').info()).toMatchObject({ key: 'acme' })
    const duplicate = await queue.add('halts', 9, { dedupKey: 'once' })
    expect(duplicate).toMatchObject({ id: ids[name].deduplicated, isDuplicate: true })
    const replacement = await queue.add('halts', 9, { debounceKey: 'last' })
    await queue.resume()

    expect(await replacement.result()).toEqual(today(9))
    // A new leader replaces no task that a worker of the last leader may hold. The key then keeps the order.
    expect([today(4), today(9)]).toContainEqual(await task('debounced').result())
    const plain = await resultsOf('waiting', 'first', 'second', 'deduplicated', 'needsLabel')
    expect(plain).toEqual([0, 1, 2, 3, 5].map(today))
    const [first, second] = await Promise.all([task('first').info(), task('second').info()])
    expect(second.endedAtMs).toBeGreaterThanOrEqual(first.endedAtMs)
    expect(await resultsOf('rich', 'spawns')).toEqual([new Map([['a', 1n]]), [old(0), today(1)]])
  })

  test('flow that waits for an event - keeps its order key, and finishes', async () => {
    expect(await task('behindParked').info()).toMatchObject({ state: 'waiting', orderKey: 'held' })
    await task('waits').send('go', 'now')
    expect(await resultsOf('waits', 'behindParked')).toEqual([['the release', 'now'], today(0)])
  })

  test('caught failure and early event - stay in their journals', async () => {
    await Promise.all([task('catches').send('go', 'now'), task('readsLate').send('go', 'now')])
    expect(await resultsOf('catches', 'readsLate')).toEqual([
      ['1 is odd', 'the release', 'now'],
      ['now', 'too early'],
    ])
  })

  test('half-done map - finishes, and keeps its results', async () => {
    expect(await task('maps').result()).toEqual([old(0), today({ hangs: 1 })])
  })

  test('event in the inbox - reaches its flow', async () => {
    expect(await task('getsEventFromInbox').result()).toEqual(['the release', 'from the inbox'])
  })
})

test('large value of a step of a778c4c - is read from its file', async () => {
  const task = cluster.task(ids.paged.recordsLarge)
  await task.send('go', 'now')
  expect(await task.result()).toEqual(['the release', 270_000, 'now'])
})

test('inbox of a778c4c - its adds and settings apply', async () => {
  const { added, many } = ids.inbox
  const results = await Promise.all([added, ...many].map(id => cluster.task(id).result()))
  expect(results).toEqual([0, 1, 2].map(today))
  expect(await cluster.queue('unread').stats()).toMatchObject({ added: 3, settings: { concurrency: 3 } })
})

test('schedule of a778c4c - goes on adding to its queue', async () => {
  await eventually(async () => {
    const [{ lastTaskId }] = await cluster.schedules.list()
    const { result } = await cluster.task(lastTaskId).info()
    return result?.by === 'today' && result.input === 7
  })
  expect(await cluster.schedules.list()).toMatchObject([{ name: 'queued', task: 'halts', input: 7 }])
})
