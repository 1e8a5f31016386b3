import {
  CREATOR_ALL_ACL,
  ThrottledError,
  UnimplementedError,
  UnreadableReplyError,
  ZooKeeper,
} from '@conclave/client'
import type { Random } from '@conclave/core'
import { NodeCache, TreeCache } from '@conclave/recipes'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

/** The paths and data of all znodes below `/t`, read from the server. */
async function readTree(zk: ZooKeeper): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>()
  for await (const { path } of zk.walk('/t')) found.set(path, String((await zk.getData(path)).data))
  return found
}

/** What a cache has, and what its events add up to. Each event must fit the earlier ones. */
class Follower {
  readonly cache: TreeCache
  readonly told = new Map<string, string>()

  constructor(zk: ZooKeeper) {
    this.cache = new TreeCache(zk, '/t')
    this.cache.on('added', ({ path, data }) => {
      expect(this.told.has(path)).toBe(false)
      this.told.set(path, String(data))
    })
    this.cache.on('changed', ({ path, data }) => {
      expect(this.told.has(path)).toBe(true)
      this.told.set(path, String(data))
    })
    this.cache.on('removed', ({ path }) => expect(this.told.delete(path)).toBe(true))
  }

  get current(): ReadonlyMap<string, string> {
    return new Map([...this.cache.current].map(([path, { data }]) => [path, String(data)]))
  }
}

/** Makes the client behave as with a server before 3.6. */
function hidePersistentWatches(zk: ZooKeeper): void {
  zk.watch = () => Promise.reject(new UnimplementedError())
}

const NAMES = ['a', 'b', 'c']

/** Creates, changes or deletes a random znode. */
async function changeSomething(zk: ZooKeeper, random: Random, value: number): Promise<void> {
  const name = (): string => NAMES[Math.floor(random.float() * NAMES.length)]!
  const path = `/t${`/${name()}`.repeat(1 + Math.floor(random.float() * 3))}`
  const action = random.float()
  if (action < 0.3) return zk.deleteRecursive(path)
  await zk.ensurePath(path)
  await zk.setData(path, String(value))
}

describe.each(['recursive watch', 'one-shot watches'])('tree cache with %s', kind => {
  test.each(Array.from({ length: 8 }, (_, seed) => seed))(
    'faults - in the end the copy equals the tree, and the events add up to it (seed %d)',
    { tags: ['ci'] },
    async seed => {
      await using simulated = await SimulatedServer.start({ seed })
      const { clock, connectString } = simulated
      const random = seededRandom(seed)
      const writer = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
      await changeSomething(writer, random, 0)
      const process = simulated.process()
      const options = { platform: process.platform, sessionTimeoutMs: 4_000 }
      const zk = await ZooKeeper.connect(connectString, options)
      if (kind === 'one-shot watches') hidePersistentWatches(zk)
      const follower = new Follower(zk)
      await follower.cache.start()
      await disturb(simulated, [process], {
        random,
        steps: 40,
        onStep: step => changeSomething(writer, random, step),
      })
      await clock.advance(30_000)
      const tree = await readTree(writer)
      expect(follower.current).toEqual(tree)
      expect(follower.told).toEqual(tree)
      const closing = Promise.all([follower.cache, zk, writer].map(each => each.close()))
      await clock.advance(5_000)
      await closing
    },
  )
})

describe('tree cache', () => {
  let simulated: SimulatedServer
  let process: SimulatedProcess
  /** The client of the cache. */
  let zk: ZooKeeper
  /** Another process's client. */
  let other: ZooKeeper

  const readsOf = (operation: string): number => zk.metrics.operations[operation]?.answered ?? 0

  beforeEach(async () => {
    simulated = await SimulatedServer.start()
    process = simulated.process()
    const { connectString } = simulated
    zk = await ZooKeeper.connect(connectString, { platform: process.platform, sessionTimeoutMs: 4_000 })
    other = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
    for (const path of ['/t/a/b', '/t/c']) await other.ensurePath(path)
  })

  afterEach(async () => {
    process.heal()
    const closing = Promise.all([zk, other].map(each => each.close()))
    await simulated.clock.advance(10_000)
    await closing
    await simulated.close()
    expect(simulated.clock.timers).toBe(0)
  })

  test.each([
    [0, ['/t']],
    [1, ['/t', '/t/a', '/t/c', '/t/d']],
    [2, ['/t', '/t/a', '/t/a/b', '/t/c', '/t/d', '/t/d/e']],
  ])('depth %d - deeper znodes are neither read nor reported', async (maxDepth, expected) => {
    await using cache = new TreeCache(zk, '/t', { maxDepth })
    await cache.start()
    await other.ensurePath('/t/d/e/f')
    await simulated.clock.advance(100)
    expect([...cache.current.keys()].sort()).toEqual(expected)
    expect([...cache.childrenOf('/t')].sort()).toEqual(maxDepth === 0 ? [] : ['a', 'c', 'd'])
  })

  test('many children - a new one costs one read, and not another list', async () => {
    await using cache = new TreeCache(zk, '/t')
    await cache.start()
    const lists = readsOf('getChildren')
    for (let i = 0; i < 20; i++) await other.create(`/t/n${i}`)
    await simulated.clock.advance(100)
    expect(cache.current.size).toBe(24)
    expect(readsOf('getChildren')).toBe(lists)
  })

  test.each(['the session lives on', 'the session is lost'])(
    'reconnect - only what has changed is read (%s)',
    async session => {
      for (let i = 0; i < 50; i++) await other.create(`/t/a/n${i}`)
      await using cache = new TreeCache(zk, '/t')
      await cache.start()
      const countReads = (): number => readsOf('getData') + readsOf('getChildren') + readsOf('exists')
      const reads = countReads()
      process.cut()
      process.hold()
      await other.setData('/t/a/n7', 'new')
      await other.delete('/t/a/n8')
      await other.create('/t/c/d')
      await simulated.clock.advance(session === 'the session is lost' ? 10_000 : 1_000)
      process.heal()
      await simulated.clock.advance(10_000)
      expect(String(cache.current.get('/t/a/n7')?.data)).toBe('new')
      expect([cache.current.has('/t/a/n8'), cache.current.has('/t/c/d')]).toEqual([false, true])
      expect(countReads() - reads).toBeLessThan(10)
    },
  )

  test('hidden - the start rejects if the root may not be read; a hidden descendant is left out', async () => {
    const auth = [{ scheme: 'digest', auth: 'ann:secret' }]
    const { platform } = simulated.process()
    const ann = await ZooKeeper.connect(simulated.connectString, { auth, acl: CREATOR_ALL_ACL, platform })
    await ann.create('/t/hidden')
    await expect(new TreeCache(zk, '/t/hidden').start()).rejects.toMatchObject({ code: 'NO_AUTH' })
    await using cache = new TreeCache(zk, '/t')
    await cache.start()
    expect([...cache.current.keys()].sort()).toEqual(['/t', '/t/a', '/t/a/b', '/t/c'])
    await ann.close()
  })

  test('refused for a while - the cache does not flood the server, and continues', async () => {
    const { getData } = zk
    let asked = 0
    zk.getData = () => {
      asked++
      return Promise.reject(new ThrottledError())
    }
    const cache = new TreeCache(zk, '/t')
    const starting = cache.start()
    await simulated.clock.advance(0)
    expect(asked).toBe(1)
    zk.getData = getData
    await simulated.clock.advance(1_000)
    await starting
    expect(cache.current.size).toBe(4)
    await cache.close()
  })

  test('unreadable - the cache leaves out what it can never read, and does not ask again before the next change', async () => {
    await using cache = new TreeCache(zk, '/t')
    await cache.start()
    const { getData } = zk
    let asked = 0
    zk.getData = () => {
      asked++
      return Promise.reject(new UnreadableReplyError())
    }
    await zk.setData('/t/c', 'large')
    await simulated.clock.advance(60_000)
    expect([asked, cache.current.has('/t/c')]).toEqual([1, false])
    zk.getData = getData
    await zk.setData('/t/c', 'small')
    await simulated.clock.advance(0)
    expect(String(cache.current.get('/t/c')?.data)).toBe('small')
  })

  test('an event that arrives with the watch - the copy is complete all the same', async () => {
    await other.ensurePath('/t/a/b')
    const watch = zk.watch.bind(zk)
    zk.watch = async (path, options) => {
      const set = await watch(path, options)
      // This event needs no read. The server answers in order, so it arrives before the reply to `sync`.
      await other.setData('/t/a/b', 'new')
      await zk.sync()
      return set
    }
    await using cache = new TreeCache(zk, '/t', { maxDepth: 1 })
    await cache.start()
    expect([...cache.current.keys()]).toEqual(['/t', '/t/a', '/t/c'])
  })

  test('ended start - it rejects at its deadline, when the cache is closed, and with a closed client', async () => {
    process.hold('in')
    const late = new TreeCache(zk, '/t').start({ timeoutMs: 100 })
    const closed = new TreeCache(zk, '/t')
    const ends = Promise.allSettled([late, closed.start()])
    await closed.close()
    await simulated.clock.advance(200)
    expect(await ends).toMatchObject([{ reason: { code: 'TIMEOUT' } }, { reason: { code: 'CLOSED' } }])
    process.heal()
    await simulated.clock.advance(1_000)
    await expect(zk.checkWatches('/t', 'any')).rejects.toMatchObject({ code: 'NO_WATCHER' })
    await zk.close()
    await expect(new TreeCache(zk, '/t').start()).rejects.toMatchObject({ code: 'CLIENT_CLOSED' })
  })

  test('node cache - it follows a znode that comes, changes, goes and returns', async () => {
    await using cache = new NodeCache(zk, '/n')
    const events: string[] = []
    for (const name of ['added', 'changed', 'removed'] as const) {
      cache.on(name, ({ data }) => events.push(`${name} ${String(data)}`))
    }
    await cache.start()
    expect(cache.current).toBeUndefined()
    const steps = [
      () => other.create('/n', '1'),
      () => other.setData('/n', '2'),
      () => other.delete('/n'),
      () => other.create('/n', '3'),
    ]
    for (const step of steps) {
      await step()
      await simulated.clock.advance(10)
    }
    expect(events).toEqual(['added 1', 'changed 2', 'removed 2', 'added 3'])
    expect(String(cache.current?.data)).toBe('3')
  })
})
