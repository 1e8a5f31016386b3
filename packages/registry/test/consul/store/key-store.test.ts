import { ZooKeeper } from '@conclave/client'
import { ConclaveError, silentLogger, sleep } from '@conclave/core'
import { disturb, seededRandom, SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'
import { KeyStore } from '../../../src/consul/store/key-store.ts'
import { put, settings } from './commands.ts'

const TTL_MS = 10_000

async function simulate(seed = 1) {
  const simulated = await SimulatedServer.start({ seed })
  const { clock, connectString } = simulated
  const started: { zk: ZooKeeper; store: KeyStore }[] = []
  return {
    simulated,
    clock,
    async serve() {
      const process = simulated.process()
      const zk = await ZooKeeper.connect(connectString, {
        platform: process.platform,
        sessionTimeoutMs: 6_000,
      })
      const store = new KeyStore(zk, '/store', silentLogger)
      started.push({ zk, store })
      await store.start()
      return { process, zk, store }
    },
    /** Lets time pass until the promise has settled. */
    async until<T>(promise: Promise<T>): Promise<T> {
      let isSettled = false
      promise.finally(() => (isSettled = true)).catch(() => {})
      while (!isSettled) await clock.advance(20)
      return promise
    },
    async [Symbol.asyncDispose]() {
      const closing = Promise.all(started.flatMap(({ zk, store }) => [store.close(), zk.close()]))
      await clock.advance(10_000)
      await closing
      await simulated.close()
    },
  }
}

test.each([1, 2, 3, 4, 5, 6])(
  'key store with faults - a key never has two holders, and no session expires early (seed %d)',
  { tags: ['ci'] },
  async seed => {
    await using world = await simulate(seed)
    const { clock } = world
    const random = seededRandom(seed)
    const servers = [await world.serve(), await world.serve(), await world.serve()]
    const any = () => servers[Math.floor(random.float() * servers.length)]!.store
    const orUnknown = <T>(call: Promise<T>) =>
      call.catch((error: unknown) => {
        if (!(error instanceof ConclaveError) || error.code === 'INVARIANT_BROKEN') throw error
        return 'unknown' as const
      })
    /** The time until which each holder may count on its lock. */
    const holders = new Map<string, number>()
    let acquisitions = 0
    let isOver = false

    const contend = async (id: string): Promise<void> => {
      const pause = () => sleep(clock, random.float() * 1_500)
      let safeUntilMs = clock.nowMs() + 2 * TTL_MS
      const behavior = random.float() < 0.5 ? 'release' : 'delete'
      const session = settings(id, { ttlMs: TTL_MS, behavior })
      if ((await orUnknown(any().write({ type: 'open', session }))) === 'unknown') return
      while (!isOver && random.float() < 0.93) {
        const sentAtMs = clock.nowMs()
        const renewed = await orUnknown(any().renew(id))
        if (renewed === undefined) return expect(clock.nowMs()).toBeGreaterThanOrEqual(safeUntilMs)
        if (renewed !== 'unknown') safeUntilMs = sentAtMs + 2 * TTL_MS
        const verdict = await orUnknown(any().write(put('lock', id, { type: 'acquire', session: id })))
        if (verdict !== 'unknown' && verdict.type === 'done' && clock.nowMs() < safeUntilMs) {
          expect([...holders].filter(([other, untilMs]) => other !== id && untilMs > clock.nowMs())).toEqual(
            [],
          )
          holders.set(id, safeUntilMs)
          acquisitions++
          await pause()
          // A client that dies keeps its lock until its session expires.
          if (random.float() < 0.1) return
          holders.delete(id)
          // A release that may still be on its way must not meet the next acquisition.
          if ((await orUnknown(any().write(put('lock', '', { type: 'release', session: id })))) === 'unknown')
            break
        }
        await pause()
      }
      await orUnknown(any().write({ type: 'end', id }))
    }
    const clients = ['a', 'b', 'c', 'd'].map(async name => {
      for (let n = 0; !isOver; n++) await contend(`${name}${n}`).then(() => sleep(clock, 100))
    })
    const all = Promise.all(clients)
    all.catch(() => {})

    const onStep = () => servers.forEach(({ store }) => store.state.validate())
    await disturb(
      world.simulated,
      servers.map(({ process }) => process),
      { random, steps: 40, onStep },
    )
    await clock.advance(30_000)
    isOver = true
    await clock.advance(45_000)
    await all
    expect(acquisitions).toBeGreaterThan(3)
    for (const { store } of [...servers, await world.serve()]) {
      expect(store.state.sessions.size).toBe(0)
      expect(store.state.entries).toEqual(servers[0]!.store.state.entries)
    }
  },
)

test('key store - a session expires after twice its time to live, also if its process has died', async () => {
  await using world = await simulate()
  const [first, second] = [await world.serve(), await world.serve()]
  await first.store.write({ type: 'open', session: settings('s', { ttlMs: TTL_MS }) })
  await first.store.write(put('lock', '', { type: 'acquire', session: 's' }))
  await world.clock.advance(15_000)
  await first.store.renew('s')
  first.process.freeze()
  await world.clock.advance(2 * TTL_MS - 1)
  expect(second.store.state.entries.get('lock')?.session).toBe('s')
  await world.clock.advance(1_500)
  expect(second.store.state.entries.get('lock')).toMatchObject({ session: undefined })
  expect(await second.store.renew('s')).toBeUndefined()
  first.process.thaw()
})

test.each(['hold', 'freeze'] as const)(
  'key store - an outage does not count for a session (%s)',
  async fault => {
    await using world = await simulate()
    const { process, store } = await world.serve()
    await store.write({ type: 'open', session: settings('s', { ttlMs: TTL_MS }) })
    await world.clock.advance(5_000)
    process[fault]()
    await world.clock.advance(120_000)
    process.thaw()
    process.heal()
    await world.clock.advance(14_000)
    expect(await world.until(store.renew('s'))).toMatchObject({ id: 's' })
  },
)

test('key store - a write without a connection fails, and does not happen later', async () => {
  await using world = await simulate()
  const { process, store } = await world.serve()
  process.hold()
  await world.clock.advance(5_000)
  await expect(world.until(store.write(put('k', 'v')))).rejects.toMatchObject({ outcome: 'not-applied' })
  process.heal()
  await world.clock.advance(10_000)
  await store.catchUp('linearizable', 1_000)
  expect(store.state.entries.size).toBe(0)
})

test(
  'key store - a process that has missed dropped records loads the state again',
  { tags: ['ci'] },
  async () => {
    await using world = await simulate()
    const [writer, late] = [await world.serve(), await world.serve()]
    await writer.store.write(put('gone', 'v'))
    await late.store.catchUp('fresh', 1_000)
    late.process.freeze()
    await writer.store.write({ type: 'delete', key: 'gone' })
    for (let n = 0; n < 300; n++) await writer.store.write(put('k', String(n)))
    late.process.thaw()
    await world.until(late.store.catchUp('fresh', 1_000))
    expect([...late.store.state.entries.keys()]).toEqual(['k'])
    expect(late.store.state.entries).toEqual(writer.store.state.entries)
    expect((await writer.zk.getChildren('/store/log')).children.length).toBeLessThan(140)
  },
)

test('key store - a process that is far behind never shows half of a transaction', async () => {
  await using world = await simulate()
  const [writer, late] = [await world.serve(), await world.serve()]
  const sizes: number[] = []
  late.store.events.on('applied', () => sizes.push(late.store.state.entries.size))
  late.process.freeze()
  for (const prefix of ['a', 'b', 'c']) {
    const operations = Array.from({ length: 100 }, (_, n) => put(`${prefix}${n}`, 'v'))
    await writer.store.write({ type: 'transaction', operations })
  }
  late.process.thaw()
  await world.until(late.store.catchUp('fresh', 1_000))
  expect(sizes).toEqual([100, 200, 300])
})

test('key store - a process that writes without a pause lets a slower process write', async () => {
  await using world = await simulate()
  const [busy, slow] = [await world.serve(), await world.serve()]
  busy.process.delay(1)
  slow.process.delay(2)
  let isOver = false
  const writing = (async () => {
    for (let n = 0; !isOver; n++) await busy.store.write(put('busy', String(n)))
  })()
  await world.clock.advance(20)
  expect(await world.until(slow.store.write(put('slow', 'v')))).toEqual({ type: 'done' })
  isOver = true
  await world.until(writing)
})

test('key store - damaged znodes fail clearly, and the store begins anew when they are deleted', async () => {
  await using world = await simulate()
  const { zk, store } = await world.serve()
  await store.write(put('old', 'v'))
  await zk.delete(`/store/head/${store.state.index}`)
  await expect(store.write(put('k', 'v'))).rejects.toMatchObject({ code: 'CORRUPT_STORE' })
  await zk.deleteRecursive('/store')
  await world.clock.advance(2_000)
  await world.until(store.write(put('new', 'v')))
  expect([...store.state.entries.keys()]).toEqual(['new'])
})

test('key store - an expiry that a renewal has overtaken ends nothing', async () => {
  await using world = await simulate()
  const [expiring, renewing] = [await world.serve(), await world.serve()]
  await renewing.store.write({ type: 'open', session: settings('s', { ttlMs: TTL_MS }) })
  await world.clock.advance(2 * TTL_MS - 1)
  await renewing.store.renew('s')
  expect(await expiring.store.write({ type: 'end', id: 's', renewals: 0 })).toEqual({ type: 'refused' })
  expect(await expiring.store.renew('s')).toMatchObject({ id: 's' })
})
