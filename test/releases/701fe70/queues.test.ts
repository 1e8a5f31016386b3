// @module-tag ci

import { join } from 'node:path'
import { checkBackup, connectCluster, joinCluster } from '@conclave/cluster'
import { expect, test } from 'vitest'
import { FLOWS } from '../data/writing.mjs'
import { dataOf, open } from '../open-data.ts'

const old = input => ({ input, by: 'the release' })
const today = input => ({ input, by: 'today' })
const range = length => Array.from({ length }, (_, at) => at)
const resultsOf = (queue, ids) => Promise.all(ids.map(id => queue.task(id).result()))

test.each([
  ['data folder', 'queues'],
  ['backup', 'restored'],
])('%s of 701fe70 - has its store, own ids, histories and changed tasks', async (source, name) => {
  await using data = await open('701fe70')
  const storeFolder = join(data.folder, source === 'backup' ? 'empty' : 'store')
  const options = { connect: data.connect, cluster: name, storeFolder }
  await using cluster = await connectCluster(options)
  if (source === 'backup') await cluster.restore(join(data.folder, 'queues.backup'))
  const { objects } = await cluster.store.get()
  expect(Math.min(objects.pages, objects.values)).toBeGreaterThanOrEqual(2)
  await using _node = await joinCluster({
    ...options,
    tasks: FLOWS,
    slots: 4,
    threads: 1,
    valuesFolder: join(data.folder, 'values'),
  })

  const [ended, backlog] = [cluster.queue('ended'), cluster.queue('backlog')]
  expect(await backlog.stats()).toMatchObject({ waiting: 601 })
  for (const [queue, id] of [
    [ended, 'n50'],
    [backlog, 'n500'],
  ])
    expect(await queue.add('halts', 0, { id })).toMatchObject({ isDuplicate: true })
  expect(
    await resultsOf(
      ended,
      range(100).map(at => `n${at}`),
    ),
  ).toEqual(range(100).map(old))
  expect(await ended.task('n7').info()).toMatchObject({
    input: 7,
    key: 'k1',
    history: [{ workerId: 'writer' }],
  })
  expect(await resultsOf(ended, ['large', 'fromInbox'])).toEqual(['x'.repeat(270_000), today(0)])
  await backlog.resume()
  expect(
    await resultsOf(
      backlog,
      range(600).map(at => `n${at}`),
    ),
  ).toEqual(range(600).map(today))
  expect(await backlog.task('large').result()).toBe('i'.repeat(270_000))

  for (const queue of [cluster.queue('paged'), cluster.queue('logged')]) {
    const attempt = number => ({
      error: { message: `${number} is odd` },
      logs: [{ text: 'a line by the release' }],
    })
    expect((await queue.task('dead').info()).history).toMatchObject([
      attempt(1),
      attempt(1),
      { action: 'retry', by: expect.stringContaining('writer') },
      attempt(3),
      attempt(3),
    ])
    const infos = await Promise.all(['changed', 'p3', 'p19'].map(id => queue.task(id).info()))
    expect(infos.map(({ priority }) => priority)).toEqual([100, 3, 19])
    await queue.task('dead').retry()
    expect(await queue.runAllNow({})).toBe(22)
    for (const id of ['loops', 'waits']) await queue.task(id).send('go', 'now')
    expect(await resultsOf(queue, ['dead', 'changed', 'p19', 'retriesStep', 'loops', 'waits'])).toEqual([
      ...[3, 1, 19, 1].map(today),
      [2, 'now'],
      ['the release', 'now'],
    ])
  }
  expect((await cluster.queues.list()).map(each => each.name)).toEqual([
    'backlog',
    'ended',
    'filler',
    'logged',
    'paged',
  ])
  expect((await cluster.status()).damage ?? []).toEqual([])
})

test('incomplete backup of 701fe70 - is found out, although it notes no gap', async () => {
  expect(await checkBackup(join(dataOf('701fe70'), 'incomplete.backup'))).toMatchObject({
    lacks: '11 objects of the store and 1 large value, with at least 585 tasks',
  })
})
