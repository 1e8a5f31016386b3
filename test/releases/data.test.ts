// @module-tag ci

import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { connectCluster, cron, ServiceRegistry, ZooKeeper } from 'conclave'
import { CREATOR_ALL_ACL } from 'conclave/client'
import {
  Barrier,
  Config,
  Counter,
  LeaderElection,
  Lock,
  Partitioner,
  readSchedule,
  Schedule,
  Semaphore,
  SharedValue,
} from 'conclave/recipes'
import { describe, expect, test } from 'vitest'
import { AUTH } from './data/writing.mjs'
import { open, recordedSince } from './open-data.ts'

const old = input => ({ input, by: 'the release' })
const today = input => ({ input, by: 'today' })
const HALF_DONE = [old(0), old(1), today({ hangs: 2 }), today({ hangs: 3 })]

/** Waits for the end of a job. Returns the value, the error or the word `cancelled` for each task. */
async function endsOf(cluster, jobId) {
  const ends = []
  for await (const outcome of (await cluster.job(jobId)).outcomes({ ordered: true })) {
    ends.push(outcome.status === 'succeeded' ? outcome.value : (outcome.error ?? outcome.status))
  }
  return ends
}

async function statesOf(cluster) {
  return Object.fromEntries((await cluster.status()).jobs.map(({ id, state }) => [id, state]))
}

const textOf = async (zk, path) => String((await zk.getData(path)).data)

describe.concurrent.each(recordedSince('0.1.0'))('data of %s', release => {
  test('znodes - keep their data, kinds, access lists and counters', async () => {
    await using data = await open(release)
    const { zk } = data
    expect(await zk.getData('/plain')).toMatchObject({
      data: Buffer.from('Grüße, 世界'),
      stat: { version: 1 },
    })
    expect((await zk.getChildren('/plain')).children.toSorted()).toEqual([
      'bytes',
      'empty',
      'item-0000000004',
      'null',
    ])
    const values = await Promise.all(['null', 'empty', 'bytes'].map(name => zk.getData(`/plain/${name}`)))
    expect(values.map(({ data }) => data)).toEqual([null, Buffer.alloc(0), Buffer.from([0, 255, 10])])
    expect((await zk.create('/plain/item-', null, { mode: 'persistentSequential' })).path).toBe(
      '/plain/item-0000000005',
    )
    expect(await textOf(zk, '/zookeeper/quota/plain/zookeeper_limits')).toBe('count=100,bytes=-1')
    for (const path of ['/container/child', '/lasting']) expect(await zk.exists(path), path).not.toBeNull()
    await expect(zk.getData('/private')).rejects.toMatchObject({ code: 'NO_AUTH' })
    await using owner = await ZooKeeper.connect(data.connect, { auth: AUTH })
    expect(await textOf(owner, '/private')).toBe('mine')
    await eventually(async () => (await zk.exists('/ephemeral')) === null, {
      what: 'the end of the old session',
    })
  })

  test('jobs in every state - are listed, keep their results, and finish', async () => {
    await using data = await open(release)
    const ids = JSON.parse(await textOf(data.zk, '/job-ids'))
    await using cluster = await connectCluster({ connect: data.connect, cluster: 'stopped' })
    const over = {
      [ids.finished]: 'finished',
      [ids.empty]: 'finished',
      [ids.withFailures]: 'finished',
      [ids.cancelled]: 'cancelled',
    }
    expect(await statesOf(cluster)).toEqual({
      ...over,
      [ids.unstarted]: 'submitted',
      [ids.cancelling]: 'cancelling',
      [ids.halfRemoved]: 'removing',
      [ids.halfSubmitted]: 'uploading',
    })
    const withFailures = await cluster.job(ids.withFailures)
    expect(await withFailures.record()).toMatchObject({ attempts: 2, end: { succeeded: 2, failed: 1 } })
    const error = { name: 'RangeError', message: '1 is odd', stack: 'at picky' }
    expect(await endsOf(cluster, ids.withFailures)).toEqual([old(0), error, old(2)])
    expect(await endsOf(cluster, ids.finished)).toEqual([1, 'Grüße\n', null, { list: [true] }])
    expect(await endsOf(cluster, ids.empty)).toEqual([])
    expect(await endsOf(cluster, ids.cancelled)).toEqual([old(0), 'cancelled'])

    await using _node = await data.join('stopped')
    expect(await endsOf(cluster, ids.unstarted)).toEqual([today(0), today(1)])
    expect(await endsOf(cluster, ids.cancelling)).toEqual(['cancelled'])
    await withFailures.retry()
    expect(await endsOf(cluster, ids.withFailures)).toEqual([old(0), today(1), old(2)])
    // The leader removes the incomplete jobs.
    await eventually(async () => (await cluster.status()).jobs.length === 6)
    expect(await statesOf(cluster)).toEqual({
      ...over,
      [ids.unstarted]: 'finished',
      [ids.cancelling]: 'cancelled',
    })
  })

  test('half-done job of a node that died - finishes, and keeps its results', async () => {
    await using data = await open(release)
    await using node = await data.join('running')
    const [{ id }] = (await node.cluster.status()).jobs
    expect(await endsOf(node.cluster, id)).toEqual(HALF_DONE)
  })

  test('cluster with auth - opens for its owner, and then for nobody else', async () => {
    await using data = await open(release)
    const stranger = { auth: [{ scheme: 'digest', auth: 'stranger:guess' }] }
    await expect(data.join('secured', stranger)).rejects.toThrow('belongs to other identities')
    await expect(data.join('running', { auth: AUTH })).rejects.toThrow('was created without auth or sasl')
    const nodes = await Promise.all([1, 2].map(() => data.join('secured', { auth: AUTH })))
    await using first = nodes[0]
    await using _second = nodes[1]
    const [{ id }] = (await first.cluster.status()).jobs
    expect(await endsOf(first.cluster, id)).toEqual(HALF_DONE)
    for await (const { path } of first.zk.walk('/conclave/secured')) {
      await expect(data.zk.getData(path), path).rejects.toMatchObject({ code: 'NO_AUTH' })
    }
    await expect(data.join('secured')).rejects.toThrow('belongs to other identities')
  })
})

describe.concurrent('cluster of a387db4 with auth', () => {
  const ROOT = '/conclave/secured'

  test('secret - is replaced, because everybody could have swapped it', async () => {
    await using data = await open('a387db4')
    await using owner = await ZooKeeper.connect(data.connect, { auth: AUTH })
    const before = await owner.getData(`${ROOT}/secret`)
    await using _node = await data.join('secured', { auth: AUTH })
    expect((await owner.getData(`${ROOT}/secret`)).data).not.toEqual(before.data)
  })

  test("stranger's znode - stops the migration, which continues once the znode is gone", async () => {
    await using data = await open('a387db4')
    await using stranger = await ZooKeeper.connect(data.connect, {
      auth: [{ scheme: 'digest', auth: 'a:b' }],
    })
    await stranger.create(`${ROOT}/planted`, null, { acl: CREATOR_ALL_ACL })
    await expect(data.join('secured', { auth: AUTH })).rejects.toThrow(
      `${ROOT}/planted belongs to other identities`,
    )
    await stranger.delete(`${ROOT}/planted`)
    await using _node = await data.join('secured', { auth: AUTH })
    await expect(stranger.getChildren(ROOT)).rejects.toMatchObject({ code: 'NO_AUTH' })
  })
})

describe.concurrent('additions of 3a6d54c', () => {
  test('jobs, large values, schedules, fleet and partitions - continue', { tags: ['quick'] }, async () => {
    await using data = await open('3a6d54c')
    await using cluster = await connectCluster({ connect: data.connect, cluster: 'features' })
    expect(await cluster.status()).toMatchObject({
      target: { min: 2, max: 4 },
      drained: [{ name: 'retired' }],
    })
    expect(await statesOf(cluster)).toMatchObject({
      summarized: 'paused',
      abandoned: 'failed',
      retried: 'submitted',
    })
    expect(await (await cluster.job('options')).record()).toMatchObject({
      attempts: 5,
      backoff: { delayMs: 10, maxDelayMs: 20 },
      timeoutMs: 600_000,
      priority: -1,
      rateLimit: { max: 10, durationMs: 100 },
      needs: ['gpu'],
    })
    const [missed, often] = await cluster.schedules.list()
    expect(missed).toMatchObject({
      name: 'missed',
      timeZone: 'Europe/Berlin',
      input: 7,
      options: { attempts: 2 },
    })
    expect(often).toMatchObject({ name: 'often', isPaused: true })
    expect(await endsOf(cluster, often.lastJobId)).toEqual([{ n: 1 }])
    await expect(endsOf(cluster, 'abandoned')).rejects.toMatchObject({ code: 'JOB_FAILED' })

    const owned = new Set()
    const partitions = { count: 2, run: partition => void owned.add(partition) }
    await using _node = await data.join('features', { labels: ['gpu'], partitions })
    expect(await endsOf(cluster, 'large')).toEqual(['x'.repeat(925_000)])
    expect(await endsOf(cluster, 'static')).toEqual([0])
    expect(await endsOf(cluster, 'retried')).toEqual([old(0), today(1)])
    expect(await endsOf(cluster, 'options')).toEqual([today(0)])
    await (await cluster.job('summarized')).resume()
    const lengths = (await endsOf(cluster, 'summarized')).map(value => value.length ?? value)
    expect(lengths).toEqual([...Array(80).fill(250_000), today({ hangs: 80 })])
    const jobId = await eventually(async () => (await cluster.schedules.list())[0].lastJobId)
    expect(await endsOf(cluster, jobId)).toEqual([today(7)])
    await eventually(() => owned.size === 2)
  })

  test('configuration - keeps its value, its history and its local copy', async () => {
    await using data = await open('3a6d54c')
    const config = new Config(data.zk, 'limits')
    expect(await config.get()).toMatchObject({ value: { max: 2 }, author: 'ann' })
    expect((await config.history()).map(({ value }) => value)).toEqual([{ max: 2 }, undefined, { max: 1 }])
    expect((await config.rollback()).value).toEqual({ max: 1 })
    // Without a valid value on the servers, a watch falls back on the copy.
    await data.zk.deleteRecursive('/config-history')
    await data.zk.setData('/config/limits', 'no JSON')
    await using watch = await config.watch({ localCopy: join(data.folder, 'limits.json') })
    expect(watch.current.value).toEqual({ max: 2 })
  })

  test('recipes and services - continue where they were', async () => {
    await using data = await open('3a6d54c')
    const { zk } = data
    expect(await new Counter(zk, '/recipes/counter').add()).toBe(42n)
    expect(await new Counter(zk, '/recipes/kazoo-counter', { format: 'kazoo' }).add()).toBe(42n)
    expect(String((await new SharedValue(zk, '/recipes/value').get()).data)).toBe('red')
    await expect(new Barrier(zk, '/recipes/barrier').wait({ timeoutMs: 50 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    const lastToken = BigInt(await textOf(zk, '/recipes/last-token'))
    const leases = await Promise.all([
      new Lock(zk, '/recipes/lock').acquire(),
      new LeaderElection(zk, '/recipes/election').campaign(),
      new Semaphore(zk, '/recipes/semaphore', { permits: 1 }).acquire(),
    ])
    for (const { fencingToken } of leases) expect(fencingToken).toBeGreaterThan(lastToken)

    const interrupted = await readSchedule(zk, '/recipes/schedule')
    expect(interrupted).toMatchObject({ state: 'running', attempt: 1 })
    const runs = []
    const run = ({ time, attempt }) => void runs.push([time.toISOString(), attempt])
    await using schedule = new Schedule(zk, '/recipes/schedule', {
      times: cron('* * * * * *'),
      attempts: 2,
      run,
    })
    schedule.start()
    expect(await eventually(() => runs[0])).toEqual([interrupted.time, 2])

    const owned = new Set()
    const work = ({ partition }) => void owned.add(partition)
    await using partitioner = new Partitioner(zk, '/recipes/partitions', {
      partitions: 2,
      member: 'new',
      work,
    })
    await partitioner.start()
    await eventually(() => owned.size === 2)

    const services = await new ServiceRegistry(zk, '/services').list('web')
    expect(services).toMatchObject([
      { id: 'fixed', address: '192.0.2.1', tags: ['v1'], status: 'outOfService' },
    ])
  })
})
