// @module-tag release-0-3-0
// @module-tag release-0-4-0

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { findDamage } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { mixedCluster, TODAY } from './mixed-cluster.ts'

const HEAD = '/conclave/default/queues/head'
const DAY_MS = 86_400_000

let third
let fourth

beforeAll(async () => {
  third = await builtRelease('a778c4c')
  fourth = await builtRelease('701fe708')
})

const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at)
const resultsOf = tasks => Promise.all(tasks.map(task => task.result()))
const addPriorities = (queue, priorities) =>
  Promise.all(priorities.map(priority => queue.add('echo', priority, { priority })))
const untilState = (task, state) =>
  eventually(async () => (await task.info()).state === state, { what: state })
const untilFirstFormat = ({ zk }) =>
  eventually(async () => String((await zk.getData(HEAD)).data).includes('"format":1'), { what: 'version 1' })

/** Puts outcomes and waiting tasks into the store. Returns a function that checks them all. */
async function fillStore(cluster) {
  const queue = cluster.queue('stored')
  const inputs = range(0, 200).map(() => randomBytes(150_000).toString('base64'))
  const add = some => queue.addMany(some.map(input => ({ task: 'echo', input })))
  const ended = await add(inputs.slice(0, 24))
  await resultsOf(ended)
  await queue.pause()
  const waiting = await add(inputs.slice(24))
  await using observer = await cluster.observe()
  let stored
  observer.on('report', report => (stored = report.stored ?? stored))
  await eventually(() => stored?.tasks > 0 && stored.outcomes > 0, {
    what: 'tasks and outcomes in the store',
  })
  return async () => {
    await queue.resume()
    const results = await resultsOf([...ended, ...waiting].map(({ id }) => cluster.task(id)))
    expect(results.join() === inputs.join()).toBe(true)
  }
}

test('node of 0.3.0 - can lead after any number of priorities, also if it was restarting; newer features are refused', async () => {
  await using scene = await mixedCluster()
  await using oldCluster = await scene.connectWith(third)
  const oldQueue = oldCluster.queue('old')
  const queue = scene.cluster.queue('new', { defaults: { needs: ['new'] } })
  const leader = await scene.join(TODAY, 'new', '--labels', 'new')
  const oldNode = await scene.join(third, 'old')
  await oldQueue.pause()
  await oldQueue.stats()
  const tasks = await addPriorities(oldQueue, range(0, 20))

  const refusal = 'while node old runs Conclave 0.3.0; upgrade all nodes first'
  await queue.stats()
  const [named, plain] = [queue.add('echo', 1, { id: 'a' }), queue.add('echo', 2, { delayMs: DAY_MS })]
  await expect(named).rejects.toThrow(`own ids cannot be used ${refusal}`)
  const delayed = await plain
  for (const task of ['loops', 'retriesStep'])
    await expect((await queue.add(task, false)).result()).rejects.toThrow(refusal)
  for (const call of [
    () => delayed.runNow(),
    () => delayed.remove(),
    () => queue.removeAll({}),
    () => delayed.change({ priority: 1 }),
    () => queue.runAllNow({}),
    () => queue.retryAll({}, { spreadMs: 1_000 }),
    () => queue.remove(),
  ])
    await expect(call()).rejects.toThrow(refusal)

  await oldNode.terminate(60_000)
  tasks.push(...(await addPriorities(oldQueue, range(20, 40))))
  await leader.terminate(60_000)
  await scene.join(third, 'old-again')
  await oldQueue.resume()
  expect(await resultsOf(tasks)).toEqual(range(0, 40))
  expect(await queue.stats()).toMatchObject({ added: 3, delayed: 1, dead: 2 })
})

test('node of 0.3.0 that joins later - makes the leader rewrite the queues, and empty the store of them', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  await cluster.store.set(join(scene.folder, 'store'))
  const leader = await scene.join(TODAY, 'new')
  const queue = cluster.queue('q')
  await queue.pause()
  const tasks = await addPriorities(queue, range(0, 20))
  const expectStored = await fillStore(cluster)

  await scene.join(third, 'old')
  await untilFirstFormat(cluster)
  await leader.terminate(60_000)
  await queue.resume()
  expect(await resultsOf(tasks)).toEqual(range(0, 20))
  await expectStored()
})

test('conclave downgrade 0.3.0 - undoes version 2 of 0.4.0, and names what must end first', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  const [queue, flows] = [cluster.queue('q'), cluster.queue('flows')]
  let node = await scene.join(fourth, 'fourth')
  const ended = await flows.add('echo', 'ended', { id: 'ended' })
  await ended.result()
  await queue.configure({ isPaused: true, concurrency: 1 })
  const tasks = [
    await queue.add('echo', 'wrong', { id: 'named' }),
    ...(await addPriorities(queue, range(1, 30))),
  ]
  await tasks[0].change({ input: 0 })
  const [loop, retrying] = [await flows.add('loops', false), await flows.add('retriesStep', null)]
  for (const task of [loop, retrying]) await untilState(task, 'parked')
  await node.terminate(60_000)
  node = await scene.join(third, 'helpless')
  await expect(queue.stats({ timeoutMs: 500 })).rejects.toThrow('node helpless leads with Conclave 0.3.0')
  await expect(queue.add('echo', 0, { id: 'inbox' })).rejects.toThrow('while node helpless runs')
  await node.terminate(60_000)

  node = await scene.join(TODAY, 'new')
  const blocked = await scene.run('downgrade', '0.3.0')
  expect(blocked.code).toBe(1)
  for (const { text } of [blocked, await scene.run('status')]) {
    expect(text).toContain(`(${loop.id}) have restarted`)
    expect(text).toContain(`(${retrying.id}) have a step between its own attempts`)
  }
  await expect(tasks[0].change({ input: 0 })).rejects.toThrow('conclave downgrade --cancel')
  expect(await scene.run('downgrade', '--cancel')).toMatchObject({ code: 0 })
  expect(await tasks[0].change({ input: 0 })).toBe(true)
  await Promise.all([loop.send('go', 'on'), retrying.cancel(), loop.result()])
  expect(await scene.run('downgrade', '0.3.0')).toEqual({
    code: 0,
    text: 'Cluster default is ready for nodes of 0.3.0.\n',
  })
  await node.terminate(60_000)

  node = await scene.join(third, 'old')
  await using oldCluster = await scene.connectWith(third)
  await oldCluster.queue('q').resume()
  const all = [ended, loop, ...tasks].map(({ id }) => oldCluster.task(id))
  expect(await resultsOf(all)).toEqual(['ended', 'on', ...range(0, 30)])
  const endTimes = await Promise.all(tasks.map(async task => (await task.info()).endedAtMs))
  expect(endTimes).toEqual(endTimes.toSorted((a, b) => b - a))
  await node.terminate(60_000)

  await scene.join(TODAY, 'new-again')
  expect(await queue.stats()).toMatchObject({ added: 30, succeeded: 30 })
  expect(await flows.add('echo', 0, { id: 'ended' })).toMatchObject({ isDuplicate: true })
  expect(await findDamage(cluster.zk, 'default')).toEqual([])
})

test('0.4.0 - goes on with the store, own ids, jobs and backups of today, and hands them back', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  await cluster.store.set(join(scene.folder, 'store'))
  let node = await scene.join(TODAY, 'new')
  const large = 'x'.repeat(300_000)
  const queue = cluster.queue('q')
  const loop = await queue.add('loops', false, { id: 'loop' })
  await untilState(loop, 'parked')
  await queue.add('echo', large, { id: 'large', delayMs: DAY_MS })
  const job = await cluster.submit('echo', [large])
  const expectStored = await fillStore(cluster)
  const file = join(scene.folder, 'backup')
  await cluster.backup(file)
  expect(await scene.run('downgrade', '0.3.0')).toEqual({
    code: 1,
    text: expect.stringContaining('store off'),
  })
  for (const release of ['0.5.0', '0.4.0'])
    expect(await scene.run('downgrade', release)).toMatchObject({ code: 0 })
  await node.terminate(60_000)

  await using oldCluster = await scene.connectWith(fourth)
  const expectAll = async () => {
    const named = ['loop', 'large'].map(id => oldCluster.queue('q').task(id))
    await Promise.all([named[0].send('go', 'on'), named[1].runNow()])
    expect((await resultsOf(named)).join() === `on,${large}`).toBe(true)
    const values = []
    for await (const { value } of (await oldCluster.job(job.id)).results()) values.push(value)
    expect(values.join() === large).toBe(true)
    await expectStored()
  }
  node = await scene.join(fourth, 'old')
  await expectAll()
  await (await oldCluster.job(job.id)).remove()
  await node.terminate(60_000)
  node = await scene.join(TODAY, 'new-again')
  await expectStored()
  await node.terminate(60_000)
  await oldCluster.restore(file, { force: true })
  await scene.join(TODAY, 'restored')
  await oldCluster.queue('q').stats()
  await expectAll()
  expect(await findDamage(cluster.zk, 'default')).toEqual([])
})

test('node of 0.4.0 - replays removals, new periods, and cancellations in the store', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  await cluster.store.set(join(scene.folder, 'store'))
  const leader = await scene.join(TODAY, 'new')
  const queue = cluster.queue('q')
  const inputOf = at => String(at).padEnd(200_000)
  const taskOf = at => ({ task: 'echo', input: inputOf(at), id: `r${at}`, delayMs: DAY_MS })
  await queue.addMany(range(0, 200).map(taskOf))
  await eventually(async () => (await queue.stats()).stored?.tasks > 150, { what: 'tasks in the store' })
  await queue.configure({ retentionMs: DAY_MS, maxOutcomes: 100 })
  await (await queue.add('echo', 1, { id: 'brief', retentionMs: 0 })).result()
  await queue.task('r50').cancel()
  await queue.task('r51').remove()

  await scene.join(fourth, 'old')
  await leader.kill()
  expect(await queue.stats()).toMatchObject({ delayed: 198, cancelled: 2 })
  expect(await queue.task('r50').info()).toMatchObject({ state: 'cancelled' })
  await expect(queue.task('r52').remove()).rejects.toThrow('too old')
  await expect(queue.removeAll({})).rejects.toThrow('too old')
  for (const id of ['r51', 'brief']) expect(await (await queue.add('echo', id, { id })).result()).toBe(id)
  expect(await queue.runAllNow({})).toBe(198)
  expect((await queue.task('r52').result()) === inputOf(52)).toBe(true)
})
