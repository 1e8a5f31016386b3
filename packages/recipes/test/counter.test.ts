import { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { Counter, SharedValue } from '@conclave/recipes'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

test.each(Array.from({ length: 12 }, (_, seed) => seed))(
  'counter with faults - each increment counts once, or says that nobody knows (seed %d)',
  { tags: ['ci'] },
  async seed => {
    await using simulated = await SimulatedServer.start({ seed })
    const { clock, connectString } = simulated
    const random = seededRandom(seed)
    const processes: SimulatedProcess[] = []
    const clients: ZooKeeper[] = []
    const counts = { confirmed: 0, unknown: 0 }
    const adding: Promise<void>[] = []
    for (let i = 0; i < 3; i++) {
      const process = simulated.process()
      const options = { platform: process.platform, sessionTimeoutMs: 4_000 }
      const zk = await ZooKeeper.connect(connectString, options)
      processes.push(process)
      clients.push(zk)
      // Two counters of one session share the proof of their writes.
      for (const counter of [new Counter(zk, '/count'), new Counter(zk, '/count')]) {
        const add = async (): Promise<void> => {
          for (let j = 0; j < 20; j++) {
            await counter.add().then(
              () => counts.confirmed++,
              (error: { outcome?: string }) => {
                expect(error.outcome).toBe('unknown')
                counts.unknown++
              },
            )
          }
        }
        adding.push(add(), add())
      }
    }
    await disturb(simulated, processes, { random, steps: 40 })
    await clock.advance(60_000)
    await Promise.all(adding)
    const value = Number(await new Counter(clients[0]!, '/count').get())
    expect(counts.confirmed + counts.unknown).toBe(240)
    expect(value).toBeGreaterThanOrEqual(counts.confirmed)
    expect(value).toBeLessThanOrEqual(counts.confirmed + counts.unknown)
    expect(counts.unknown).toBeLessThan(20)
    const closing = Promise.all(clients.map(zk => zk.close()))
    await clock.advance(5_000)
    await closing
  },
)

describe('counter and shared value', () => {
  let simulated: SimulatedServer
  let process: SimulatedProcess
  let zk: ZooKeeper
  /** Another process's client. */
  let other: ZooKeeper

  beforeEach(async () => {
    simulated = await SimulatedServer.start()
    process = simulated.process()
    const { connectString } = simulated
    zk = await ZooKeeper.connect(connectString, { platform: process.platform, sessionTimeoutMs: 4_000 })
    other = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
  })

  afterEach(async () => {
    process.heal()
    const closing = Promise.all([zk, other].map(each => each.close()))
    await simulated.clock.advance(10_000)
    await closing
    await simulated.close()
    expect(simulated.clock.timers).toBe(0)
  })

  test('lost reply - the change is found, although another client has written since', async () => {
    const counter = new Counter(zk, '/n')
    await counter.add()
    process.hold('in')
    const adding = counter.add(10)
    await simulated.clock.advance(100)
    await new Counter(other, '/n').add(100)
    // The client gives the silent connection up, but the session lives on.
    await simulated.clock.advance(3_000)
    process.heal()
    await simulated.clock.advance(2_000)
    expect(await adding).toBe(11n)
    expect(await counter.get()).toBe(111n)
  })

  test('lost reply and session - the change rejects as unknown only if another client has written since', async () => {
    const counter = new Counter(zk, '/n')
    await counter.add()
    const loseSession = async (): Promise<void> => {
      process.cut()
      process.hold()
      await simulated.clock.advance(10_000)
      process.heal()
      await simulated.clock.advance(10_000)
    }
    process.hold('in')
    const unknown = counter.add(10).catch((error: unknown) => error)
    await simulated.clock.advance(100)
    await loseSession()
    expect(await unknown).toMatchObject({ outcome: 'unknown' })
    process.hold('out')
    const adding = counter.add(100)
    await simulated.clock.advance(100)
    await loseSession()
    expect(await adding).toBe(111n)
  })

  test('many changes at once - they share few writes, and each gets its own value', async () => {
    const counter = new Counter(zk, '/a/n')
    const values = await Promise.all(Array.from({ length: 1_000 }, () => counter.add(2)))
    expect(values).toEqual(Array.from({ length: 1_000 }, (_, i) => BigInt(2 * i + 2)))
    expect(zk.metrics.operations['multi']!.answered).toBeLessThan(5)
  })

  test('compare and set - it never decides by an old value', async () => {
    const [mine, theirs] = [new Counter(zk, '/n'), new Counter(other, '/n')]
    /** After a conflict, a counter waits for a moment. */
    const inTime = async <T>(change: Promise<T>): Promise<T> =>
      (await Promise.all([change, simulated.clock.advance(1_000)]))[0]
    await mine.set(1)
    await inTime(theirs.set(2))
    expect(await inTime(mine.compareAndSet(1, 5))).toBe(false)
    await inTime(theirs.set(1))
    expect(await inTime(mine.compareAndSet(1, 5))).toBe(true)
    expect(await theirs.get()).toBe(5n)
  })

  test('deleted and created again - the number of the new znode counts', async () => {
    const counter = new Counter(zk, '/n')
    await counter.add(1)
    await other.deleteRecursive('/n')
    await new Counter(other, '/n').add(10)
    const adding = counter.add(1)
    await simulated.clock.advance(1_000)
    expect(await adding).toBe(11n)
  })

  test('limits - 64 bits, and no change beyond them', async () => {
    const counter = new Counter(zk, '/n')
    await counter.set(2n ** 63n - 1n)
    const results = await Promise.allSettled([counter.add(1), counter.add(-1), counter.add(0.5)])
    expect(results).toMatchObject([
      { reason: { code: 'USAGE' } },
      { value: 2n ** 63n - 2n },
      { reason: { code: 'USAGE' } },
    ])
  })

  test('formats - those of Apache Curator and kazoo, and an error for anything else', async () => {
    await new Counter(zk, '/curator').add(-2)
    expect((await zk.getData('/curator')).data?.toString('hex')).toBe('fffffffffffffffe')
    await zk.create('/kazoo', '41')
    expect(await new Counter(zk, '/kazoo', { format: 'kazoo' }).add()).toBe(42n)
    expect(String((await zk.getData('/kazoo')).data)).toBe('42')
    await expect(new Counter(zk, '/kazoo').add()).rejects.toMatchObject({ code: 'USAGE' })
  })

  test('giving up - the error says whether the change may have counted', async () => {
    const counter = new Counter(zk, '/n')
    process.hold('out')
    const waiting = counter.add(1, { timeoutMs: 100 }).catch((error: unknown) => error)
    await simulated.clock.advance(200)
    expect(await waiting).toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
    process.heal()
    await simulated.clock.advance(1_000)
    await counter.add(2)
    process.hold('in')
    const writing = counter.add(4, { timeoutMs: 100 }).catch((error: unknown) => error)
    await simulated.clock.advance(200)
    expect(await writing).toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
    process.heal()
    await simulated.clock.advance(1_000)
    expect(await counter.get()).toBe(6n)
  })

  test('shared value - no update is lost, and an observer sees the newest value', async () => {
    const [mine, theirs] = [new SharedValue(zk, '/v'), new SharedValue(other, '/v')]
    const aborter = new AbortController()
    const seen: (string | null)[] = []
    const observing = (async () => {
      for await (const { data } of theirs.observe({ signal: aborter.signal }))
        seen.push(data?.toString() ?? null)
    })()
    await simulated.clock.advance(10)
    const append = (data: Buffer | null): string => `${data?.toString() ?? ''}x`
    const updating = Promise.all([mine, theirs, mine, theirs].map(value => value.update(append)))
    await simulated.clock.advance(5_000)
    await updating
    const before = await mine.get()
    expect(String(before.data)).toBe('xxxx')
    expect(await theirs.compareAndSet(before, 'y')).toBe(true)
    expect(await mine.compareAndSet(before, 'z')).toBe(false)
    await simulated.clock.advance(10)
    expect([seen[0], seen.at(-1)]).toEqual([null, 'y'])
    aborter.abort()
    await observing
  })

  test('closed client - every call rejects', async () => {
    await zk.close()
    const value = new SharedValue(zk, '/v')
    const results = await Promise.allSettled([new Counter(zk, '/n').add(), value.get(), value.set('x')])
    expect(results.map(result => 'reason' in result && codeOf(result.reason))).toEqual(
      Array.from({ length: 3 }, () => 'CLIENT_CLOSED'),
    )
  })
})
