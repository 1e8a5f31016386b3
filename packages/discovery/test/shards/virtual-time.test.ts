import type { ZooKeeper } from '@conclave/client'
import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { ServiceRequest } from '../../src/provider/service-request.ts'
import { NESTED_WAIT_MS } from '../../src/service/nested-call.ts'
import { TermRoute } from '../../src/service/term-route.ts'
import { REBALANCE_DELAY_MS, SETTLE_MS } from '../../src/shards/assignment-machine.ts'
import { lockOf, shardPathsOf } from '../../src/shards/shard-records.ts'
import { HUNG_LOAD_MS, SLOW_LOAD_MS } from '../../src/shards/shard-slot.ts'
import { start } from './virtual-shards.ts'

test('shards - a request waits for a load within its limit, and a slower load is a problem until it ends', async () => {
  const { clock, replica, outages } = await start(1)
  const { shards } = await replica(() => sleep(clock, SLOW_LOAD_MS + 2_000))
  let answer: unknown
  shards.asOwner('key', () => {}).catch(error => (answer = error.message))
  await clock.advance(SLOW_LOAD_MS - 200)
  expect([answer, await outages()]).toEqual([undefined, []])
  await clock.advance(400)
  expect(answer).toContain('cannot load that shard')
  expect(await outages()).toMatchObject([{ shards: [0], failures: [{ error: { name: 'TimeoutError' } }] }])
  await clock.advance(2_000)
  expect([await shards.asOwner('key', ({ shard }) => shard), await outages()]).toEqual([0, []])
})

test('shards - a load that hangs beyond its lease does not block the next load', async () => {
  const { clock, replica } = await start(1)
  let loads = 0
  const { process, shards } = await replica(() => (++loads === 1 ? new Promise(() => {}) : 'loaded'))
  expect(loads).toBe(1)
  process.freeze()
  await clock.advance(20_000)
  process.thaw()
  await clock.advance(5_000)
  expect(await shards.asOwner('key', ({ state }) => state)).toBe('loaded')
})

test('shards - a new replica gets shards once it has settled, and settles anew in its next session', async () => {
  const { clock, replica, shares } = await start(4)
  await replica()
  await clock.advance(SETTLE_MS)
  const { process } = await replica()
  await clock.advance(SETTLE_MS - 200)
  expect(await shares()).toEqual([4, 0])
  await clock.advance(REBALANCE_DELAY_MS + 400)
  expect(await shares()).toEqual([2, 2])
  process.freeze()
  await clock.advance(20_000)
  process.thaw()
  await clock.advance(SETTLE_MS - 200)
  expect(await shares()).toEqual([4, 0])
  await clock.advance(5_000)
  expect(await shares()).toEqual([2, 2])
})

test.each([
  ['throws', () => Promise.reject(new Error('bad')), 1_000],
  ['hangs', () => new Promise(() => {}), HUNG_LOAD_MS + 1_000],
])('shards - a shard returns from a replica whose load %s', async (_, load, waitMs) => {
  const { clock, replica, shares, outages } = await start(2)
  await replica()
  let loads = 0
  await replica(() => (loads++, load()))
  await clock.advance(REBALANCE_DELAY_MS + waitMs)
  expect([loads > 0, await shares(), await outages()]).toEqual([true, [2, 0], []])
})

test('shards - a load that is as slow as the earlier loads does not hang', async () => {
  const { clock, replica, shares } = await start(2)
  let loads = 0
  const load = () => (loads++, sleep(clock, HUNG_LOAD_MS + 5_000))
  await replica(load)
  await clock.advance(2 * HUNG_LOAD_MS)
  await replica(load)
  await clock.advance(3 * HUNG_LOAD_MS)
  expect([loads, await shares()]).toEqual([3, [1, 1]])
})

/** Waits for the owner of a shard that never gets one. */
function callVacant(zk: ZooKeeper, shard: number): Promise<unknown> {
  const texts = { serviceName: 'shop', title: 'its owner', holder: '', whenVacant: '', whenDeclined: '' }
  const route = new TermRoute(zk, { path: lockOf(shardPathsOf('shop'), shard), ...texts })
  return route.fetch(new ServiceRequest({ clock: zk.platform.clock, fetch }, '/', {}))
}

test.each([
  ['the same shard', 0, 0],
  ['another shard', 1, NESTED_WAIT_MS],
])('shards - a nested call to %s does not hold up a move', async (_, shard, waitMs) => {
  const { clock, replica } = await start(1)
  const [a, b] = [await replica(), await replica()]
  const errors: unknown[] = []
  a.shards.asOwner('key', () => callVacant(a.zk, shard)).catch(error => errors.push(error))
  await a.shards.asOwner('key', () => void callVacant(a.zk, shard).catch(error => errors.push(error)))
  await clock.advance(5_000)
  expect(errors).toEqual([])
  a.stop()
  await clock.advance(waitMs + 100)
  expect(errors).toMatchObject([{ code: 'SERVICE_UNAVAILABLE', outcome: 'not-applied', retryable: true }])
  expect(await b.shards.asOwner('key', () => 'moved')).toBe('moved')
  await expect(a.shards.asOwner('key', () => {})).rejects.toThrow('is not the owner of shard 0 of shop')
})
