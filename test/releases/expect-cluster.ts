import { findDamage } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { Config, connectCluster } from 'conclave'
import { expect } from 'vitest'
import * as flows from './data/flows.mjs'
import { urlOf } from './data/hub-access.mjs'

const old = input => ({ input, by: 'the release' })
export const today = input => ({ input, by: 'today' })
export const resultsOf = (queue, ids) => Promise.all(ids.map(id => queue.task(id).result()))
export const connectAs = (name: string, addresses: readonly string[]) =>
  connectCluster({ connect: urlOf(name, addresses), outageMs: 150_000 })

export async function expectConfiguration(addresses: readonly string[]): Promise<void> {
  await using app = await connectAs('app', addresses)
  const config = new Config(app.zk, 'limits')
  expect(await config.history()).toMatchObject([2, 1].map(max => ({ value: { max }, author: 'ann' })))
}

/** Checks the secrets, tasks, schedules and the job that `writing-hubs.mjs` has left, and finishes the work. */
export async function expectCluster(addresses: readonly string[]): Promise<void> {
  await using cluster = await connectAs('operator', addresses)
  await using app = await connectAs('app', addresses)
  await using shop = await connectAs('shop', addresses)
  await expect(connectAs('setup', addresses)).rejects.toThrow('secret')
  await expect(shop.queue('paused').add('halts', 0)).rejects.toMatchObject({ code: 'FORBIDDEN' })

  const [queue, paused] = [cluster.queue('tasks'), cluster.queue('paused')]
  const infos = await Promise.all(
    ['succeeded', 'dead', 'delayed', 'flow', 'behindFlow', 'sleeps', 'lost'].map(id => queue.task(id).info()),
  )
  const failure = { error: { message: '1 is odd' }, logs: [{ text: 'a line by the release' }] }
  const atMostOnce = { state: 'waiting', options: { attempts: 1, maxLosses: 1 } }
  expect(infos).toMatchObject([
    { state: 'succeeded', key: 'acme' },
    { state: 'dead', attempts: 2, history: [failure, failure] },
    { state: 'delayed' },
    { state: 'parked', orderKey: 'held' },
    { state: 'waiting', orderKey: 'held' },
    { state: 'parked' },
    atMostOnce,
  ])
  expect(await paused.task('once').info()).toMatchObject(atMostOnce)
  expect(await paused.task('waiting').info()).toMatchObject({ priority: 5, key: 'acme' })
  expect((await paused.stats()).settings).toMatchObject({ isPaused: true, concurrency: 2, keyConcurrency: 1 })
  expect(await shop.queue('tasks').add('halts', 9, { id: 'succeeded' })).toMatchObject({ isDuplicate: true })
  expect(await cluster.schedules.list()).toMatchObject([
    { name: 'job', input: 8 },
    { name: 'queued', input: 7, queue: 'tasks', timeZone: 'Europe/Berlin' },
  ])

  for (const name of ['tasks', 'paused']) await app.queue(name).work({ ...flows })
  await paused.resume()
  await queue.task('dead').retry()
  await queue.task('delayed').runNow()
  await queue.task('flow').send('go', 'now')
  expect(await resultsOf(queue, ['succeeded', 'dead', 'delayed', 'flow', 'behindFlow', 'lost'])).toEqual([
    old(0),
    today(1),
    today(1),
    ['the release', 'now'],
    today(2),
    today({ hangs: 5 }),
  ])
  expect(await resultsOf(paused, ['waiting', 'once'])).toEqual([today(3), today(4)])
  expect((await paused.task('large').result()) === 'i'.repeat(270_000)).toBe(true)
  const values: unknown[] = []
  for await (const { value } of (await cluster.job('half')).results({ ordered: true })) values.push(value)
  expect(values).toEqual([old(0), today({ hangs: 1 })])
  await eventually(async () => (await cluster.store.get()).state === 'open', { what: 'an open store' })
  expect(await findDamage(cluster.zk, 'default')).toEqual([])
}
