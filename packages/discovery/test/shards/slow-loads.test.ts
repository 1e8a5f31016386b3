// @module-tag ci

import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { SETTLE_MS } from '../../src/shards/assignment-machine.ts'
import { LOAD_WINDOW, OVERDUE_MS, STALL_MS } from '../../src/shards/load-queue-machine.ts'
import { RECOVERY_INTERVALS } from '../../src/shards/shard-member.ts'
import { HUNG_LOAD_MS, SLOW_LOAD_MS } from '../../src/shards/shard-slot.ts'
import { never, poolOf, start } from './virtual-shards.ts'

/** Three balanced replicas. Each has a pool, which its loads and its check share. A load takes 0.5 to 1 s. */
async function pooled(count: number, size: number, maxConcurrentLoads?: number) {
  const scene = await start(count)
  const seen = { loads: 0, longestPingMs: 0 }
  const { clock } = scene
  const add = () => {
    const query = poolOf(clock, size)
    const check = async () => {
      const startMs = clock.nowMs()
      await query(0)
      seen.longestPingMs = Math.max(seen.longestPingMs, clock.nowMs() - startMs)
    }
    return scene.replica(() => query(500 + ((seen.loads++ * 137) % 500)), {
      health: { check, intervalMs: 1_000 },
      maxConcurrentLoads,
    })
  }
  const replicas = [await add(), await add(), await add()]
  await scene.pass(20_000 + (count * 1_000) / size)
  expect(Math.max(...(await scene.shares()))).toBe(Math.ceil(count / 3))
  Object.assign(seen, { loads: 0, longestPingMs: 0 })
  return { ...scene, seen, replicas }
}

test('slow loads - the shards of a departed replica load once, and leave room in the pool for the check', async () => {
  const { replicas, seen, pass, shares, outages } = await pooled(256, 10)
  const [moved] = await shares()
  replicas[0]!.stop()
  await pass(10_000)
  expect([seen.loads, await shares(), await outages()]).toEqual([moved, [128, 128], []])
  expect(seen.longestPingMs).toBeLessThan(2_000)
})

/** Requests ask for all 128 shards of a replica that leaves. The other replica has got its own shards eight at a time. */
async function takeOver(poolSize: number) {
  const { replica, clock, pass, keyOf } = await start(256)
  const query = poolOf(clock, poolSize)
  const leaving = await replica()
  const { shards } = await replica(() => query(4_000))
  await pass(70_000)
  leaving.stop()
  await pass(100)
  const seen = { served: 0, longestPingMs: 0 }
  const ask = (key: string): Promise<unknown> =>
    shards.asOwner(key, () => seen.served++).catch(() => sleep(clock, 100).then(() => ask(key)))
  for (let shard = 0; shard < 256; shard++) void ask(keyOf(shard))
  const passWithPings = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      const startMs = clock.nowMs()
      void query(0).then(() => (seen.longestPingMs = Math.max(seen.longestPingMs, clock.nowMs() - startMs)))
      await pass(1_000)
    }
  }
  return { seen, passWithPings }
}

test('slow loads - loads of 4 s that share nothing serve all requests within 13 s', async () => {
  const { seen, passWithPings } = await takeOver(Infinity)
  await passWithPings(13)
  expect(seen.served).toBe(256)
})

test('slow loads - loads of 4 s that requests wait for do not flood their pool', async () => {
  const { seen, passWithPings } = await takeOver(10)
  await passWithPings(60)
  expect(seen.served).toBe(256)
  expect(seen.longestPingMs).toBeLessThan(8_000)
})

test.each([undefined, Infinity])(
  'slow loads - a check that they make fail moves no shard (limit %s)',
  async limit => {
    const { replicas, seen, pass, shares, replica } = await pooled(120, 1, limit)
    await replica()
    replicas[0]!.stop()
    replicas[1]!.stop()
    await pass(70_000)
    expect(seen.longestPingMs).toBeGreaterThan(2_000)
    expect([seen.loads, await shares()]).toEqual([20, [60, 60]])
  },
)

test.each([
  ['finished', () => {}, 0],
  ['hung', never, STALL_MS],
])(
  'slow loads - a replica that stays unready after its loads have %s loses its shards',
  async (_, load, busyMs) => {
    const { replica, pass, shares } = await start(2)
    await replica()
    let isHealthy = true
    const health = { check: () => isHealthy, intervalMs: 500 }
    await replica(() => ((isHealthy = false), load()), { health })
    while (isHealthy) await pass(10)
    await pass(busyMs + RECOVERY_INTERVALS * health.intervalMs - 100)
    expect((await shares())[0]).toBe(1)
    await pass(200)
    expect(await shares()).toEqual([2, 0])
  },
)

test.each([
  [undefined, LOAD_WINDOW],
  [2, 2],
])(
  'slow loads - rebalancing pauses only a few shards at a time (limit %s)',
  async (maxConcurrentLoads, most) => {
    const { replica, clock, pass, shares } = await start(64)
    const serving = new Set<number>()
    await replica(({ shard, signal }) => {
      serving.add(shard)
      signal.addEventListener('abort', () => serving.delete(shard))
    })
    await pass(SETTLE_MS)
    let paused = 0
    await replica(
      async ({ shard }) => {
        await sleep(clock, 700)
        paused = Math.max(paused, 64 - serving.size)
        serving.add(shard)
      },
      { maxConcurrentLoads },
    )
    await pass(SETTLE_MS + 20_000)
    expect([paused, serving.size, await shares()]).toEqual([most, 64, [32, 32]])
  },
)

test('slow loads - a shard that a request waits for loads first', async () => {
  const { replica, clock, pass, keyOf } = await start(64)
  const order: number[] = []
  const { shards } = await replica(({ shard }) => (order.push(shard), sleep(clock, 500)))
  const answers = Promise.all([60, 40].map(shard => shards.asOwner(keyOf(shard), owned => owned.shard)))
  await pass(1_000)
  expect([order.slice(LOAD_WINDOW, LOAD_WINDOW + 2), await answers]).toEqual([
    [60, 40],
    [60, 40],
  ])
})

test('slow loads - loads that hang block no other', async () => {
  const { replica, pass, keyOf } = await start(64)
  const loaded = new Set<number>()
  const { shards } = await replica(({ shard }) => (shard < 40 ? never() : loaded.add(shard)))
  void shards.asOwner(keyOf(63), () => {})
  await pass(OVERDUE_MS.min)
  expect(loaded).toContain(63)
  await pass(2 * OVERDUE_MS.min)
  expect(loaded.size).toBe(24)
})

test('slow loads - a chain of loads that wait for each other finishes', async () => {
  const { replica, clock, pass, keyOf, warnings } = await start(256)
  let loaded = 0
  const { shards } = await replica(async ({ shard }) => {
    await sleep(clock, 200)
    if (shard < 255) await shards.asOwner(keyOf(shard + 1), () => {})
    loaded++
  })
  await pass(SLOW_LOAD_MS - 1_000)
  expect([loaded, warnings]).toEqual([256, []])
})

test('slow loads - time in the queue makes no load slow, and a request waits in it only for a limited time', async () => {
  const { replica, clock, pass, keyOf, outages } = await start(3)
  let running = 0
  const load = async () => {
    expect(++running).toBe(1)
    await sleep(clock, SLOW_LOAD_MS - 1_000)
    running--
  }
  const { shards } = await replica(load, { maxConcurrentLoads: 1 })
  const answers = Promise.all(
    [1, 2].map(shard => shards.asOwner(keyOf(shard), () => shard).catch(({ code }) => code)),
  )
  await pass(2.5 * SLOW_LOAD_MS)
  expect([await answers, await outages()]).toEqual([[1, 'NOT_LEADER'], []])
})

test('slow loads - under a limit, a load frees its room once it hangs', async () => {
  const { replica, pass } = await start(3)
  let loads = 0
  await replica(() => ++loads === 2 && never(), { maxConcurrentLoads: 1 })
  await pass(HUNG_LOAD_MS - 200)
  expect(loads).toBe(2)
  await pass(400)
  expect(loads).toBe(3)
})

test('slow loads - an early move abandons a hung load once it is slow', async () => {
  const { replica, pass } = await start(1)
  let loads = 0
  const first = await replica(never, { drainTimeoutMs: 60_000 })
  await replica(() => loads++)
  first.stop()
  await pass(SLOW_LOAD_MS - 400)
  expect(loads).toBe(0)
  await pass(500)
  expect(loads).toBe(1)
})
