// @module-tag ci

import { deferred } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { test } from './both-transports.ts'
import { never, serviceScene, textOf } from './service-scene.ts'

/** Replicas without an agent. The first leads, and the others wait in their order. */
async function replicas(ids: string, { intervalMs = 50, ...leadOptions }: Record<string, unknown> = {}) {
  const scene = await serviceScene()
  const caller = await scene.connect()
  const failing = new Set<string>()
  const terms: string[] = []
  const checks: string[] = []
  const election = new LeaderElection(caller.zk, '/elections/shop')
  const byId: Record<string, Awaited<ReturnType<typeof scene.instance>> & { stop(): Promise<void> }> = {}
  const line = async (): Promise<string> => {
    const observed = election.observeCandidates()
    const { value } = await observed.next()
    await observed.return!()
    const shown = value.map(({ data }) => {
      const { port, unready } = JSON.parse(String(data))
      return (
        Object.keys(byId).find(id => byId[id]!.registration.instance.port === port) + (unready ? '?' : '')
      )
    })
    return shown.join(' ')
  }
  for (const id of ids) {
    const check = (): boolean => checks.push(id) > 0 && !failing.has(id)
    const instance = await scene.instance(id, ({ shop }) => shop.asLeader(() => id), {
      health: { check, intervalMs },
    })
    const stop = new AbortController()
    const leading = instance.shop.lead(() => terms.push(id), {
      signal: stop.signal,
      ...leadOptions,
    })
    byId[id] = { ...instance, stop: () => (stop.abort(), leading) }
    await eventually(async () => (await line()).endsWith(id))
  }
  await eventually(() => terms.length === 1)
  const afterChecks = async (count: number): Promise<void> => {
    checks.length = 0
    await eventually(() => ids.split('').every(id => checks.filter(each => each === id).length >= count))
  }
  const untilLine = (expected: string) => eventually(async () => expect(await line()).toBe(expected))
  return { scene, shop: caller.service('shop'), byId, failing, terms, afterChecks, untilLine }
}

test('preferReady - an unready leader hands over once, to a ready candidate, and no call fails', async () => {
  const { shop, byId, failing, terms, afterChecks, untilLine } = await replicas('abc')
  await byId['b']!.registration.setStatus('outOfService')
  const callUntilMoved = async (): Promise<void> => {
    for (let answer = 'a'; answer !== 'c'; expect(answer).toMatch(/^[ac]$/))
      answer = await textOf(shop.fetchLeader('/', { method: 'POST' }))
  }
  const calls = Array.from({ length: 4 }, callUntilMoved)
  failing.add('a')
  await Promise.all(calls)
  await untilLine('c b a?')
  failing.clear()
  await untilLine('c b a')
  await afterChecks(3)
  expect(terms).toEqual(['a', 'c'])
})

test('preferReady - the lead stays through a shared outage and its recovery', async () => {
  const { byId, failing, terms, afterChecks } = await replicas('abc', { intervalMs: 300 })
  // The candidates fail first, and stay listed for two more checks.
  failing.add('b').add('c')
  await afterChecks(1)
  failing.add('a')
  await eventually(() => !byId['a']!.registration.health.isHealthy)
  failing.clear()
  await afterChecks(4)
  expect(terms).toEqual(['a'])
})

test('preferReady - an unready winner passes the lead on before its work runs, or else leads as a fallback', async () => {
  const { shop, byId, failing, terms, untilLine } = await replicas('abc')
  failing.add('b').add('c')
  await eventually(() => !byId['b']!.registration.health.isHealthy)
  failing.delete('c')
  await untilLine('a b? c')
  await eventually(() => byId['c']!.registration.health.isHealthy)
  await eventually(async () => expect(await shop.fetchAll('/')).toHaveLength(2))
  await byId['a']!.stop()
  await untilLine('c b?')
  await eventually(() => terms.length === 2)
  await byId['c']!.stop()
  expect(await textOf(shop.fetchLeader('/'))).toBe('b')
  expect(terms).toEqual(['a', 'c', 'b'])
})

test('preferReady - a leader finishes its admitted requests before it hands over', async () => {
  const { byId, failing, terms, afterChecks } = await replicas('ab')
  const { shop } = byId['a']!
  const finish = deferred()
  const admitted = shop.asLeader(leadership => finish.promise.then(() => leadership.isHeld()))
  failing.add('a')
  await eventually(() => expect(shop.asLeader(() => {})).rejects.toMatchObject({ code: 'NOT_LEADER' }))
  await afterChecks(2)
  expect(terms).toEqual(['a'])
  finish.resolve()
  expect(await admitted).toBe(true)
  await eventually(() => expect(terms).toEqual(['a', 'b']))
})

test('preferReady - a request that never ends delays the handover only for drainTimeoutMs', async () => {
  const { byId, failing, terms } = await replicas('ab', { drainTimeoutMs: 20 })
  void byId['a']!.shop.asLeader(never)
  failing.add('a')
  await eventually(() => terms.length === 2)
  failing.clear()
  failing.add('b')
  await eventually(() => expect(terms).toEqual(['a', 'b', 'a']))
})

test('preferReady - a leader that closes during its drain leaves the election', async () => {
  const { byId, failing, terms, untilLine } = await replicas('ab')
  const { shop, cluster } = byId['a']!
  const finish = deferred()
  void shop.asLeader(() => finish.promise)
  failing.add('a')
  await eventually(() => expect(shop.asLeader(() => {})).rejects.toMatchObject({ code: 'NOT_LEADER' }))
  const closing = cluster.close()
  finish.resolve()
  await closing
  await untilLine('b')
  await eventually(() => expect(terms).toEqual(['a', 'b']))
})

test('preferReady - can be off, and a failing work still rejects', async () => {
  const { scene, failing, terms, afterChecks } = await replicas('ab', { preferReady: false })
  failing.add('a')
  await afterChecks(6)
  expect(terms).toEqual(['a'])
  const { cluster, http } = await scene.instance('c')
  const other = cluster.service('other')
  await other.register(http, { noticeMs: 0 })
  await expect(other.lead(undefined, { preferReady: 'yes' })).rejects.toThrow('preferReady must be')
  await expect(other.shards(1, () => {}).serve({ preferReachable: 'yes' })).rejects.toThrow(
    'preferReachable must be',
  )
  await expect(other.lead(() => Promise.reject(new Error('no database')))).rejects.toThrow('no database')
})
