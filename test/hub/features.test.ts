// @module-tag ci

import { AsyncLocalStorage } from 'node:async_hooks'
import { eventually } from '@conclave/testing'
import {
  CallFailedError,
  JobInputError,
  JobNotFoundError,
  Lock,
  NoTaskNodeError,
  ScheduleNotFoundError,
  ServiceRegistry,
  UsageError,
  ZooKeeper,
} from 'conclave'
import { expect, test } from 'vitest'
import { all, hubScene } from './support/scene.ts'

const LARGE = 'ü'.repeat(700_000)

test('hub - queues are read and changed while no worker runs, and then a handler runs them', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('mails')
  const [kept, cancelled] = [await queue.add('send', 'a', { id: 'first' }), await queue.add('send', 'b')]
  expect(await cancelled.cancel()).toBe(true)
  expect(await queue.count({ state: 'waiting' })).toBe(1)
  expect(await queue.task('first').info()).toMatchObject({ state: 'waiting', input: 'a' })

  const send = (to, { step, log }) => (log('sending'), step('post', () => `${to}!`))
  await (await scene.connect()).queue('mails').work({ send }, { port: 1, host: '192.0.2.1' })
  expect(await kept.result()).toBe('a!')
  expect(await all(kept.events())).toMatchObject([{ type: 'log', text: 'sending' }])
  expect((await (await queue.add('send', LARGE)).result()) === `${LARGE}!`).toBe(true)
  expect(scene.proxy.connections).toBe(2)
  expect(scene.log.filter(({ level }) => level === 'error')).toEqual([])
})

test("hub - a handler's async context does not reach the next task", async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('q')
  const user = new AsyncLocalStorage()
  const tasks = await queue.addMany(Array.from({ length: 50 }, (_, input) => ({ task: 'run', input })))
  await queue.work((n, { step }) => {
    const seen = user.getStore() ?? null
    return user.run(n, () => step('look', () => seen))
  })
  expect(new Set(await Promise.all(tasks.map(task => task.result())))).toEqual(new Set([null]))
})

test('hub - a node without a port runs jobs, maps, calls and partitions', { tags: ['quick'] }, async () => {
  await using scene = await hubScene()
  const tokens: bigint[] = []
  const node = await scene.join({
    partitions: { count: 2, run: (_, { fencingToken }) => tokens.push(fencingToken) },
  })
  const cluster = await scene.connect()
  const job = await cluster.submit('twice', new Set([1n, LARGE]), { encoding: 'rich' })
  const [small, large] = await all(job.results({ ordered: true }))
  expect([small!.value, large!.value === LARGE + LARGE]).toEqual([2n, true])
  expect(await (await cluster.job(job.id)).record()).toMatchObject({ state: 'finished', taskCount: 2 })
  await job.remove()
  await expect(cluster.job(job.id)).rejects.toThrow(JobNotFoundError)
  await expect(cluster.submit('twice', [1, undefined])).rejects.toThrow(JobInputError)
  await expect(cluster.submit('twice', [1], { attempts: 0 })).rejects.toThrow(UsageError)
  expect(await all((await cluster.submit('talk', ['hello'])).events())).toMatchObject([{ text: 'hello' }])
  expect(await (await cluster.queue('q').add('mapTwice', [1, 2])).result()).toEqual([2, 4])

  expect([await cluster.call('twice', 2), await node.cluster.call('twice', 3, { durable: true })]).toEqual([
    4, 6,
  ])
  const failure = await cluster.call('fail').catch(error => error)
  expect(failure).toBeInstanceOf(CallFailedError)
  expect(failure.error).toMatchObject({ name: 'RangeError', message: 'out of paper' })
  await expect(cluster.call('missing')).rejects.toThrow(NoTaskNodeError)
  await eventually(() => tokens.length === 2)
  await expect(scene.join({ nodeId: node.id })).rejects.toThrow('is in this cluster already')

  await using observer = await cluster.observe()
  await new Promise(resolve => observer.on('report', report => report.nodeId === node.id && resolve(report)))
  expect(await cluster.status()).toMatchObject({
    leader: { nodeId: 'hub' },
    workers: [{ nodeId: node.id, port: 0 }],
  })
  await node.close()
  await eventually(() => observer.status.workers.length === 0)
})

test('hub - runs schedules', { tags: ['quick'] }, async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  await expect(cluster.schedule('tick', 'now and then', 'tick')).rejects.toThrow(UsageError)
  await cluster.schedule('tick', '* * * * * *', 'tick', { n: 1 }, { queue: 'ticks' })
  await eventually(async () => (await cluster.queue('ticks').count()) > 0)
  await cluster.schedules.pause('tick')
  expect(await cluster.schedules.list()).toMatchObject([{ name: 'tick', isPaused: true, input: { n: 1 } }])
  const { taskId } = await cluster.schedules.runNow('tick')
  const { tasks } = await cluster.queues.tasks({ state: ['waiting', 'succeeded'] })
  expect(tasks.map(({ id }) => id)).toContain(taskId)
  await cluster.schedules.remove('tick')
  await expect(cluster.schedules.resume('tick')).rejects.toThrow(ScheduleNotFoundError)
})

test.each([{}, { maxStallMs: 60_000 }])('hub - serves recipes to a client with %o', async options => {
  await using scene = await hubScene()
  await using zk = await ZooKeeper.connect(scene.url, options)
  const other = (await scene.connect()).zk
  const lease = await new Lock(zk, '/locks/a').acquire()
  const next = new Lock(other, '/locks/a').acquire()
  await lease.release()
  expect((await next).fencingToken).toBeGreaterThan(lease.fencingToken)
  await new ServiceRegistry(zk, '/services').register({ serviceName: 'web', address: 'web-1', port: 80 })
  expect(await new ServiceRegistry(other, '/services').list('web')).toMatchObject([{ port: 80 }])
})

test('hub - names its cluster to an application that wants another', async () => {
  await using scene = await hubScene({ cluster: 'shop' })
  await expect(scene.connect()).rejects.toThrow(
    "there is no cluster 'default': this hub serves the cluster 'shop'",
  )
  expect((await (await scene.connect({ cluster: 'shop' })).status()).cluster).toBe('shop')
})

test('hub - answers probes on the port of applications, and nothing else', async () => {
  await using scene = await hubScene()
  const statusOf = async path => (await fetch(`http://${scene.proxy.connectString}${path}`)).status
  await eventually(async () => (await statusOf('/readyz')) === 200)
  expect(await Promise.all(['/', '/livez', '/metrics'].map(statusOf))).toEqual([200, 200, 404])
})
