// @module-tag release-0-1-0
// @module-tag release-0-2-0
// @module-tag release-0-3-0
// @module-tag release-0-4-0

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { findDamage } from '@conclave/cluster'
import { eventually, inMemoryServer, temporaryFolder, TestProcess } from '@conclave/testing'
import * as today from 'conclave'
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'

const TASKS = fileURLToPath(new URL('./rolling-tasks.mjs', import.meta.url))
const TODAY = fileURLToPath(new URL('../..', import.meta.url))
const UNENCRYPTED = 'release 0.1.0, which cannot join because its links are not encrypted'

let first
let second
let third
/** The library of 3a6d54c. */
let old
let server
let folder
let processes

const libraryOf = checkout => import(pathToFileURL(join(checkout, 'packages/conclave/dist/index.js')).href)

beforeAll(async () => {
  first = await builtRelease('a387db4')
  second = await builtRelease('3a6d54c')
  third = await builtRelease('a778c4c')
  old = await libraryOf(second)
})

beforeEach(async () => {
  server = await inMemoryServer()
  folder = temporaryFolder()
  processes = []
})

afterEach(async () => {
  await Promise.all(processes.map(each => each.kill()))
  await server.close()
  await folder.remove()
})

/** Runs the command line of a checkout. */
function conclave(checkout, ...args) {
  const bin = join(checkout, 'packages/conclave/bin/conclave.js')
  const started = new TestProcess(process.execPath, [bin, ...args, '--connect', server.connectString])
  processes.push(started)
  return started
}

/** Resolves when the node is a candidate. */
async function startNode(checkout, nodeId, cluster, ...flags) {
  const values = checkout === first ? [] : ['--values-folder', folder.path]
  const node = conclave(
    checkout,
    'join',
    '--tasks',
    TASKS,
    '--slots',
    '2',
    '--id',
    nodeId,
    '--verbose',
    ...values,
    ...flags,
  )
  await eventually(async () => {
    if (!node.isRunning) return true
    return (await cluster.status()).candidates.includes(nodeId)
  })
  expect(node.isRunning, node.stderr).toBe(true)
  return node
}

async function resultsOf(job) {
  const results = []
  for await (const result of job.results({ ordered: true })) results.push(result)
  return results
}

const leaderOf = cluster => eventually(async () => (await cluster.status()).leader?.nodeId)

/** Waits until each worker has run tasks of both submitters. Also tries calls, large values and each other's jobs. */
async function expectCooperation(submitters, workerIds) {
  for (const [i, cluster] of submitters.entries()) {
    const other = submitters[1 - i]
    const seen = new Set()
    await eventually(async () => {
      const inputs = Array.from({ length: 24 }, (_, number) => number)
      const { id } = await cluster.submit('square', inputs, { priority: 1 })
      const results = await resultsOf(await other.job(id))
      if (results.some(({ value, index }) => value !== index * index)) seen.add('a wrong result')
      for (const { workerId } of results) seen.add(workerId)
      return workerIds.every(workerId => seen.has(workerId))
    })
    expect(seen).not.toContain('a wrong result')
    expect(await cluster.call('square', 7)).toBe(49)
    expect(await cluster.call('square', 8, { durable: true })).toBe(64)
    const large = 'x'.repeat(1_000_000)
    const [{ value }] = await resultsOf(
      await other.job((await cluster.submit('echo', [large], { priority: 1 })).id),
    )
    expect(value === large).toBe(true)
  }
}

for (const { name, order } of [
  { name: 'the leader last', order: ['c', 'b', 'a'] },
  { name: 'the leader first', order: ['a', 'b', 'c'] },
])
  test(`cluster of 3a6d54c - works while its nodes are replaced, ${name}`, async () => {
    const connect = server.connectString
    await using oldSubmitter = await old.connectCluster({ connect })
    await using submitter = await today.connectCluster({ connect })
    const submitters = [oldSubmitter, submitter]
    const nodes = new Map()
    for (const id of ['a', 'b', 'c']) nodes.set(`old-${id}`, await startNode(second, `old-${id}`, submitter))
    await oldSubmitter.schedule('old', '* * * * * *', 'square', 2, { priority: 2 })
    await submitter.schedule('new', '* * * * * *', 'square', 3, { priority: 2 })
    // At this rate, the jobs outlast the upgrade on a quiet machine. With one attempt, any lost task would fail.
    const inputs = Array.from({ length: 600 }, (_, number) => number)
    const options = { attempts: 1, rateLimit: { max: 2, durationMs: 100 } }
    const jobs = await Promise.all(submitters.map(cluster => cluster.submit('square', inputs, options)))
    const readings = Promise.all(jobs.map(resultsOf))
    readings.catch(() => {})

    const pairs = new Set()
    const check = async () => {
      const leaderId = await leaderOf(submitter)
      const workerIds = [...nodes.keys()].filter(id => id !== leaderId)
      await expectCooperation(submitters, workerIds)
      for (const id of workerIds) pairs.add(`${leaderId.slice(0, 3)} leads ${id.slice(0, 3)}`)
    }
    const replace = async (id, checkout, nextId) => {
      expect(await nodes.get(id).terminate(60_000)).toMatchObject({ code: 0 })
      nodes.delete(id)
      nodes.set(nextId, await startNode(checkout, nextId, submitter))
      await check()
    }
    await check()
    for (const id of order) await replace(`old-${id}`, TODAY, `new-${id}`)
    // One node goes back to the old release.
    await replace(`new-${order[1]}`, second, 'old-again')
    expect(pairs).toEqual(new Set(['new leads new', 'new leads old', 'old leads new', 'old leads old']))

    for (const results of await readings)
      expect(results.map(({ value }) => value)).toEqual(inputs.map(n => n * n))
    for (const cluster of submitters) {
      const runs = (await cluster.schedules.list()).map(({ lastJobId }) => lastJobId)
      const values = await Promise.all(
        runs.map(async id => (await resultsOf(await cluster.job(id)))[0].value),
      )
      expect(values).toEqual([9, 4])
    }
  })

for (const commit of ['a778c4c', '701fe708'])
  test(`cluster of ${commit} - runs jobs, queues, flows and schedules while its nodes are replaced`, async () => {
    const release = await builtRelease(commit)
    const connect = server.connectString
    await using oldSubmitter = await (await libraryOf(release)).connectCluster({ connect })
    await using submitter = await today.connectCluster({ connect })
    const submitters = [oldSubmitter, submitter]
    const nodes = new Map()
    for (const id of ['old-a', 'old-b']) nodes.set(id, await startNode(release, id, submitter))
    for (const [i, cluster] of submitters.entries())
      await cluster.schedule(`schedule-${i}`, '* * * * * *', 'square', i, { queue: 'scheduled' })

    const flows = []
    const leaders = []
    const check = async () => {
      const leaderId = await leaderOf(submitter)
      leaders.push(leaderId)
      await expectCooperation(
        submitters,
        [...nodes.keys()].filter(id => id !== leaderId),
      )
      for (const [i, cluster] of submitters.entries()) {
        const queue = cluster.queue('upgrade')
        const flow = await queue.add('flow', flows.length)
        flows.push(flow.id)
        await eventually(async () => (await flow.info()).steps.length === 3)
        // Together, these make each leader fold its log.
        for (const length of [250_000, 250_000, 300_000]) {
          const { id } = await queue.add('echo', 'x'.repeat(length))
          expect((await submitters[1 - i].task(id).result()).length).toBe(length)
        }
      }
    }
    await check()
    for (const [id, checkout, nextId] of [
      ['old-b', TODAY, 'new-b'],
      ['old-a', release, 'old-again'],
      ['new-b', TODAY, 'new-a'],
    ]) {
      expect(await nodes.get(id).terminate(60_000)).toMatchObject({ code: 0 })
      nodes.delete(id)
      nodes.set(nextId, await startNode(checkout, nextId, submitter))
      await check()
    }
    expect(leaders).toEqual(['old-a', 'old-a', 'new-b', 'old-again'])
    await nodes.get('old-again').terminate(60_000)

    for (const [number, id] of flows.entries()) {
      const task = submitters[(number + 1) % 2].task(id)
      await task.send('go', 'on')
      expect(await task.result()).toEqual([number, number * number, 'on'])
    }
    for (const cluster of submitters) {
      const runs = (await cluster.schedules.list()).map(({ lastTaskId }) => cluster.task(lastTaskId).result())
      expect(await Promise.all(runs)).toEqual([0, 1])
    }
    expect(await findDamage(submitter.zk, 'default')).toEqual([])
  })

test('histories - stop no leader of a778c4c, and go on under the next leader', async () => {
  const connect = server.connectString
  await using oldCluster = await (await libraryOf(third)).connectCluster({ connect })
  await using cluster = await today.connectCluster({ connect })
  const queue = cluster.queue('upgrade')
  const replace = async (node, checkout, nodeId) => {
    await node.terminate(60_000)
    return startNode(checkout, nodeId, cluster)
  }
  let node = await startNode(TODAY, 'new-a', cluster)
  await queue.configure({ keepDetails: true })
  const task = await queue.add('fails', null, { attempts: 2, key: 'k' })
  await task.result().catch(() => {})
  const dead = { state: 'dead', attempts: 2, error: { message: 'failure 2' } }
  expect(await oldCluster.task(task.id).info()).toMatchObject(dead)

  node = await replace(node, third, 'old')
  expect(await task.info()).toMatchObject({ ...dead, history: [{ attempt: 2, error: dead.error }] })
  await expect(queue.list({ key: 'k' })).rejects.toThrow('the leader is too old')
  await expect(queue.events().next()).rejects.toThrow('the leader is too old')
  expect(await queue.list({ state: 'dead' })).toMatchObject({ tasks: [dead] })

  await replace(node, TODAY, 'new-b')
  await oldCluster.task(task.id).retry()
  await task.result().catch(() => {})
  const attempts = [1, 2].map(attempt => ({ attempt, workerId: 'new-b', logs: [{ text: 'trying' }] }))
  expect((await task.info()).history.slice(-3)).toMatchObject([
    { action: 'retry', by: 'unknown' },
    ...attempts,
  ])
  expect(await findDamage(cluster.zk, 'default')).toEqual([])
})

test('store - stays unused beside a node of 0.3.0, and returns all before such a node leads again', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  await cluster.store.set(join(folder.path, 'store'))
  const objects = async () => (await cluster.store.get()).objects
  const queue = cluster.queue('upgrade')
  const node = await startNode(TODAY, 'new', cluster)
  const oldNode = await startNode(third, 'old', cluster)
  await queue.pause()
  const large = 'x'.repeat(300_000)
  const early = await queue.add('echo', large)
  const inputs = Array.from({ length: 180 }, () => randomBytes(150_000).toString('base64'))
  const tasks = await queue.addMany(inputs.map(input => ({ task: 'echo', input })))
  expect(await objects()).toEqual({ pages: 0, values: 0 })

  await oldNode.terminate(60_000)
  await eventually(async () => (await objects()).pages > 0, { what: 'a page in the store' })
  const late = await queue.add('echo', large)
  expect((await objects()).values).toBeGreaterThan(0)
  await cluster.store.off()
  await eventually(async () => (await cluster.store.get()).state === 'none', { what: 'an empty store' })
  await node.terminate(60_000)

  await startNode(third, 'old-again', cluster)
  await queue.resume()
  const results = await Promise.all([early, ...tasks, late].map(task => task.result()))
  expect(results.join() === [large, ...inputs, large].join()).toBe(true)
})

test('own ids and changes - are refused or held back under a leader of 0.3.0, and never ignored', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  const queue = cluster.queue('upgrade')
  const early = await queue.add('echo', 1, { id: 'early' })
  const oldNode = await startNode(third, 'old', cluster)
  await queue.stats()
  const delayed = await queue.add('echo', 2, { delayMs: 86_400_000 })
  await expect(queue.add('echo', 3, { id: 'refused' })).rejects.toThrow('upgrade')
  await expect(delayed.runNow()).rejects.toThrow('upgrade')
  await expect(queue.empty()).rejects.toThrow('upgrade')
  expect(await queue.stats()).toMatchObject({ added: 1 })
  await oldNode.terminate(60_000)
  await startNode(TODAY, 'new', cluster)
  expect(await delayed.runNow()).toBe(true)
  expect(await Promise.all([early, queue.task('early'), delayed].map(task => task.result()))).toEqual([
    1, 1, 2,
  ])
})

test('queued tasks - never go to a node of 3a6d54c, and wait while such a node leads', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  const queue = cluster.queue('upgrade', { defaults: { attempts: 1, orderKey: 'one' } })
  const untilLeads = nodeId => eventually(async () => (await leaderOf(cluster)) === nodeId, { what: nodeId })
  const nodes = {}
  nodes['old-a'] = await startNode(second, 'old-a', cluster)
  // This node will be killed as the leader, and must not take a task with it.
  nodes['new-a'] = await startNode(TODAY, 'new-a', cluster, '--no-work-while-leading')
  nodes['old-b'] = await startNode(second, 'old-b', cluster)

  const early = await queue.add('whereAfter', 0)
  await expect(queue.stats({ timeoutMs: 500 })).rejects.toThrow('upgrade the leader')
  await nodes['old-a'].terminate()
  // The only other worker knows the task, and is too old for queues.
  expect(await early.result()).toBe('new-a')

  // An old leader takes over while a new worker runs a task, and others wait in the log.
  await startNode(TODAY, 'new-b', cluster)
  await eventually(
    async () => (await (await cluster.queue('probe').add('whereAfter', 0)).result()) === 'new-b',
  )
  const tasks = await queue.addMany([3_000, 0].map(input => ({ task: 'whereAfter', input })))
  await eventually(async () => (await tasks[0].info()).state === 'running')
  await nodes['new-a'].kill()
  await untilLeads('old-b')
  tasks.push(await queue.add('whereAfter', 0))
  expect(await resultsOf(await cluster.submit('square', [3]))).toMatchObject([{ value: 9 }])
  await nodes['old-b'].terminate()
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual(['new-b', 'new-b', 'new-b'])
  expect(await queue.stats()).toMatchObject({ added: 4, succeeded: 4, retried: 0 })
})

test('rich values - make processes of 3a6d54c fail, and are never misread', async () => {
  const connect = server.connectString
  await using oldSubmitter = await old.connectCluster({ connect })
  await using submitter = await today.connectCluster({ connect })
  const rich = { encoding: 'rich' }
  const value = new Map([['a', 1n]])
  const oldNode = await startNode(second, 'old', submitter)
  await submitter.schedule('rich', '* * * * * *', 'echo', value, rich)
  await expect(resultsOf(await submitter.submit('echo', [value], rich))).rejects.toThrow('is not valid JSON')
  await expect(submitter.call('echo', value, rich)).rejects.toThrow('is not valid JSON')
  await eventually(() => oldNode.stderr.includes('a schedule cannot run now'))
  expect((await submitter.schedules.list())[0].lastJobId).toBeUndefined()
  await oldNode.terminate()

  await startNode(TODAY, 'new', submitter)
  const job = await submitter.submit('echo', [value], rich)
  expect(await resultsOf(job)).toMatchObject([{ value }])
  await expect(resultsOf(await oldSubmitter.job(job.id))).rejects.toMatchObject({ code: 'CORRUPT_SEGMENT' })
})

test('queues - wait while a node of 3a6d54c leads, which misreads no schedule and removes no value', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  const oldNode = await startNode(second, 'old', cluster)
  await startNode(TODAY, 'new', cluster)
  await cluster.schedule('queued', '* * * * * *', 'square', 3, { queue: 'q' })
  const large = 'x'.repeat(1_000_000)
  const task = await cluster.queue('q').add('echo', large)
  expect(await cluster.call('square', 8, { durable: true })).toBe(64)
  await eventually(() => oldNode.stderr.includes('a schedule cannot run now'))
  expect((await cluster.status()).jobs).toEqual([])
  // A node sweeps the folder of its host when it starts.
  await startNode(second, 'old-worker', cluster)
  await oldNode.terminate()

  expect((await task.result()) === large).toBe(true)
  const taskId = await eventually(async () => (await cluster.schedules.list())[0].lastTaskId)
  expect(await cluster.task(taskId).result()).toBe(9)
})

test('node of a387db4 in an upgraded cluster - is named in the log and the status, and does not lead', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  const leader = await startNode(TODAY, 'leader', cluster)
  await leaderOf(cluster)
  await startNode(first, 'ancient', cluster)
  await eventually(() => leader.stderr.includes(UNENCRYPTED), { what: "the leader's log" })
  const status = conclave(TODAY, 'status')
  await status.ended
  expect(status.stdout).toContain(UNENCRYPTED)

  await startNode(TODAY, 'successor', cluster)
  await leader.terminate()
  expect(await leaderOf(cluster)).toBe('successor')
  expect(await resultsOf(await cluster.submit('square', [3]))).toMatchObject([
    { value: 9, workerId: 'successor' },
  ])
})

test('cluster that nodes of a387db4 still run - a new node says that it waits, and takes over later', async () => {
  await using cluster = await today.connectCluster({ connect: server.connectString })
  const ancient = await startNode(first, 'ancient', cluster)
  const node = await startNode(TODAY, 'new', cluster)
  await eventually(() => node.stderr.includes('this node waits until node ancient has left'))
  expect(node.stderr).toContain(UNENCRYPTED)
  const status = conclave(TODAY, 'status')
  await status.ended
  expect(status.stdout + status.stderr).toContain(UNENCRYPTED)

  const job = await cluster.submit('square', [3])
  await ancient.terminate()
  expect(await resultsOf(job)).toMatchObject([{ value: 9, workerId: 'new' }])
})
