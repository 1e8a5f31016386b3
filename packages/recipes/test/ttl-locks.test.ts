import { OPEN_ACL, ZooKeeper } from '@conclave/client'
import { deferred, sleep, type Clock } from '@conclave/core'
import {
  blockTtlLocks,
  lockGraph,
  placeStandIn,
  raiseFencingTokens,
  TtlLocks,
  unblockTtlLocks,
} from '@conclave/recipes'
import { SimulatedServer, type RequestHooks } from '@conclave/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { noting } from './support/simulation.ts'

const ann = { owner: 'ann', ttlMs: 5_000 }
const bob = { owner: 'bob', ttlMs: 5_000 }
const eve = { owner: 'eve', ttlMs: 5_000 }

let simulated: SimulatedServer
let zk: ZooKeeper
let locks: TtlLocks
const clients: ZooKeeper[] = []

async function connect(hooks: RequestHooks = {}, skewMs = 0) {
  const { platform } = simulated.process(hooks)
  const clock: Clock = {
    nowMs: () => platform.clock.nowMs(),
    wallMs: () => platform.clock.wallMs() + skewMs,
    setTimer: (...args) => platform.clock.setTimer(...args),
  }
  const client = await ZooKeeper.connect(simulated.connectString, { platform: { ...platform, clock } })
  clients.push(client)
  return { zk: client, locks: new TtlLocks(client, '/shop') }
}

/** A call has more round trips than one step of the clock lets finish. */
async function pass(ms = 0): Promise<void> {
  for (let round = 0; round < 5; round++) await simulated.clock.advance(0)
  if (ms === 0) return
  const stepMs = Math.min(ms, 500)
  await simulated.clock.advance(stepMs)
  await pass(ms - stepMs)
}

const stored = async (): Promise<readonly string[]> => (await zk.getChildren('/shop')).children
const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error)

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  ;({ zk, locks } = await connect())
})

afterEach(async () => {
  await Promise.all(clients.splice(0).map(each => each.close()))
  await simulated.close()
})

test.each([-3_600_000, 3_600_000])(
  'TtlLocks - the servers decide the expiry, if a clock is off by %i ms',
  async skewMs => {
    const first = await connect({}, skewMs)
    const other = (await connect({}, -skewMs)).locks
    const grant = await first.locks.acquire(['a', 'b'], ann)
    expect(grant.expiresAtMs).toBe(simulated.clock.wallMs() + 5_000)
    await first.zk.close()
    await pass(4_999)
    expect(await other.tryAcquire('a', bob)).toBeNull()
    await pass(1)
    expect([await other.extend('a', ann), await other.release('b', ann)]).toEqual([null, false])
    expect((await other.tryAcquire('a', bob))!.fencingToken).toBeGreaterThan(grant.fencingToken)
  },
)

test('TtlLocks - only the owner renews and releases, and a call takes all names or none', async () => {
  const floor = await raiseFencingTokens(zk)
  const { fencingToken } = await locks.acquire(['a', 'b', 'a'], ann)
  expect(fencingToken).toBeGreaterThan(floor)
  expect(await locks.tryAcquire(['c', 'b'], bob)).toBeNull()
  expect([await locks.extend('a', bob), await locks.release('a', bob)]).toEqual([null, false])
  expect(await locks.extend(['a', 'c'], ann)).toBeNull()
  expect(await locks.tryAcquire('a', { ...ann, reentrant: false })).toBeNull()
  expect(await locks.acquire('a', { ...ann, ttlMs: Infinity })).toEqual({
    fencingToken,
    expiresAtMs: Infinity,
  })
  await pass(5_000)
  await locks.acquire('c', bob)
  expect(await locks.releaseAll(ann)).toBe(1)
  expect(await stored()).toEqual(['c.ttl-lock'])
})

test('TtlLocks - waiters enter in order, and a hand-over disturbs only the next two', async () => {
  await locks.acquire('a', ann)
  const entered: string[] = []
  const active = new Set<string>()
  for (const owner of '012345') {
    const waiter = await connect({
      onRequest: ({ operation }) => (operation === 'ping' || active.add(owner), 'pass'),
    })
    void noting(entered, owner, waiter.locks.acquire('a', { owner, ttlMs: 1_000 }))
    await pass()
  }
  active.clear()
  await locks.release('a', ann)
  expect(await locks.tryAcquire('a', ann)).toBeNull()
  await pass(999)
  expect([entered, [...active]]).toEqual([['0'], ['0', '1']])
  active.clear()
  await pass(1)
  expect([...active]).toEqual(['1', '2'])
  await pass(4_000)
  expect(entered.join('')).toBe('012345')
})

test('TtlLocks - a waiter for two names blocks no free name, survives its session, and does not starve', async () => {
  await locks.acquire('a', ann)
  const other = await connect()
  const waiting = other.locks.acquire(['b', 'a'], bob)
  await pass()
  simulated.server.expireSession(other.zk.session.sessionId)
  await pass(3_000)
  await locks.acquire('b', eve)
  await locks.release('a', ann)
  await pass()
  expect(await locks.tryAcquire('a', ann)).toBeNull()
  await locks.extend('b', { ...eve, ttlMs: 10 })
  await pass(10)
  await waiting
})

test('TtlLocks - locks that expire are no deadlock, and a wait that ends leaves no waiter', async () => {
  const { expiresAtMs } = await locks.acquire('a', ann)
  await locks.acquire('b', { ...bob, ttlMs: Infinity })
  const stop = new AbortController()
  const waits = [
    locks.acquire('a', { ...bob, timeoutMs: 100 }),
    locks.acquire('b', { ...ann, signal: stop.signal }),
  ].map(failureOf)
  await pass()
  expect((await lockGraph(zk, '/shop/a.ttl-lock')).locks).toMatchObject([
    { holders: [{ owner: 'ann', expiresAtMs }], waiters: [{ owner: 'bob' }] },
  ])
  expect((await lockGraph(zk)).cycles).toEqual([])
  await locks.extend('a', { ...ann, ttlMs: Infinity })
  expect((await lockGraph(zk)).cycles).toHaveLength(1)
  stop.abort()
  await pass(100)
  expect(await Promise.all(waits)).toMatchObject([
    { code: 'TIMEOUT', outcome: 'not-applied' },
    { code: 'ABORTED' },
  ])
  expect(await zk.getEphemerals()).toEqual([])
})

test('TtlLocks - a lost reply changes no result, and an abandoned grant is given back', async () => {
  await zk.create('/shop')
  let onCut: (() => void) | undefined
  const other = await connect({
    onReply({ operation }) {
      if (operation !== 'multi' || onCut === undefined) return 'pass'
      onCut()
      onCut = undefined
      return 'cut'
    },
  })
  const cut = async (call: Promise<unknown>, action = () => {}): Promise<unknown> => {
    onCut = action
    return (await Promise.all([failureOf(call), pass(2_000)]))[0]
  }
  const options = { ...ann, ttlMs: Infinity, reentrant: false }
  expect(await cut(other.locks.tryAcquire('a', options))).toHaveProperty('fencingToken')
  expect(await cut(other.locks.release('a', ann))).toBe(true)
  const stop = new AbortController()
  expect(
    await cut(other.locks.acquire('a', { ...options, signal: stop.signal }), () => stop.abort()),
  ).toMatchObject({ code: 'ABORTED', outcome: 'unknown' })
  expect(await stored()).toEqual([])
})

test.each(['release', 'extend', 'tryAcquire'] as const)(
  'TtlLocks - a paused %s leaves the next holder alone',
  async method => {
    await locks.acquire('a', ann)
    const paused = await connect()
    const resumed = deferred()
    const multi = paused.zk.multi.bind(paused.zk)
    vi.spyOn(paused.zk, 'multi').mockImplementationOnce(ops => resumed.promise.then(() => multi(ops)))
    const late = paused.locks[method]('a', ann)
    await pass(5_000)
    const grant = await locks.acquire('a', bob)
    resumed.resolve()
    expect(await late).toBeFalsy()
    expect(await locks.extend('a', bob)).toEqual(grant)
  },
)

test.each([-3_600_000, 3_600_000])(
  'TtlLocks - a restore blocks each lock for the asked or the saved time to live, if a clock is off by %i ms',
  async skewMs => {
    const other = (await connect({}, skewMs)).locks
    await locks.acquire('own', ann)
    await blockTtlLocks(zk)
    const data = Buffer.from(JSON.stringify({ owner: 'ann', ttlMs: 8_000 }))
    await placeStandIn(zk, '/shop/saved.ttl-lock', { data, acl: OPEN_ACL, ageMs: 0 })
    const isFree = async (name: string, ttlMs: number) =>
      (await other.tryAcquire(name, { ...bob, ttlMs })) !== null
    expect(await locks.tryAcquire('own', ann)).not.toBeNull()
    expect(await locks.tryAcquire(['own', 'new'], ann)).toBeNull()
    expect(await locks.extend('new', ann)).toBeNull()
    await pass(4_999)
    expect(await isFree('new', 5_000)).toBe(false)
    await pass(1)
    expect([await isFree('longer', 5_001), await isFree('new', 5_000)]).toEqual([false, true])
    await pass(2_999)
    expect(await isFree('saved', 5_000)).toBe(false)
    await pass(1)
    expect([await isFree('saved', 8_001), await isFree('saved', 5_000)]).toEqual([false, true])
    // A second restore begins the block again.
    await blockTtlLocks(zk)
    expect(await isFree('again', 5_000)).toBe(false)
    expect((await stored()).filter(name => !/^(own|new|saved)\./.test(name))).toEqual([])
  },
)

test('TtlLocks - a blocked waiter says why once, delays no shorter lock, and enters in time or when unblocked', async () => {
  const logged: string[] = []
  await zk.create('/jail')
  await using jailed = await ZooKeeper.connect(`${simulated.connectString}/jail`, {
    platform: simulated.process().platform,
    logger: { log: (level, message) => void (level === 'warn' && logged.push(message)) },
  })
  const blocked = new TtlLocks(jailed, '/shop')
  await blockTtlLocks(zk)
  const entered: string[] = []
  void blocked.acquire('a', { ...ann, ttlMs: Infinity }).then(() => entered.push('ann'))
  void blocked.acquire('a', { ...bob, ttlMs: 70_000 }).then(() => entered.push('bob'))
  for (const name of ['b', 'c']) expect(await blocked.tryAcquire(name, eve)).toBeNull()
  await pass(69_999)
  expect(entered).toEqual([])
  await pass(1)
  expect(entered).toEqual(['bob'])
  expect(logged).toEqual(Array(3).fill(expect.stringContaining('before a restore')))

  await blocked.release('a', bob)
  const data = Buffer.from(JSON.stringify({ owner: 'eve', ttlMs: null }))
  await placeStandIn(zk, '/jail/shop/a.ttl-lock', { data, acl: OPEN_ACL, ageMs: 0 })
  await blocked.acquire('b', { ...eve, owner: 'restored:by name only' })
  expect(await unblockTtlLocks(zk)).toEqual({ released: 1, hidden: [] })
  await pass()
  expect([entered, logged.length]).toEqual([['bob', 'ann'], 3])
})

test('TtlLocks - expired locks do not pile up', { tags: ['ci'] }, async () => {
  await locks.acquire('kept', { ...ann, ttlMs: 60_000 })
  for (let count = 0; count < 200; count++) {
    await locks.acquire(`order-${count}`, { ...bob, ttlMs: 1 })
    await pass(1)
  }
  expect((await stored()).length).toBeLessThan(100)
  expect(await locks.release('kept', ann)).toBe(true)
})

test('withLock - extends while the function runs, and releases after a result or an error', async () => {
  const running = locks.withLock('a', ({ signal }) => sleep(simulated.clock, 20_000, signal).then(() => 7), {
    ttlMs: 3_000,
  })
  await pass(19_999)
  expect(await locks.tryAcquire('a', bob)).toBeNull()
  await pass(1)
  expect(await running).toBe(7)
  await expect(locks.withLock('a', () => Promise.reject(new Error('own')), ann)).rejects.toThrow('own')
  expect(await stored()).toEqual([])
})

test.each(['unproven', 'deleted', 'closed'])(
  'withLock - stops the function before the expiry: %s',
  async reason => {
    let isCut = false
    const other = await connect({ onRequest: () => (isCut ? 'cut' : 'pass') })
    let stopping: AbortSignal | undefined
    const failure = failureOf(
      other.locks.withLock('a', ({ signal }) => sleep(simulated.clock, 60_000, (stopping = signal)), ann),
    )
    await pass()
    isCut = reason === 'unproven'
    if (reason === 'deleted') await locks.release('a', ann)
    if (reason === 'closed') await other.zk.close()
    await pass(4_500)
    expect(stopping?.aborted).toBe(true)
    isCut = false
    await pass(20_000)
    expect(await failure).toMatchObject({ code: 'LEASE_ENDED', reason })
    expect(await stored()).toEqual([])
  },
)

test('TtlLocks - any text is a name, up to the limits', { tags: ['ci'] }, async () => {
  const odd = ['.', '..', 'a/b', 'a%2Fb', '\0', '🔒', 'x'.repeat(1_000)]
  const names = Array.from({ length: 1_000 }, (_, index) => odd[index] ?? String(index))
  await locks.acquire(names, ann)
  expect(await locks.releaseAll(ann)).toBe(1_000)
  for (const wrong of [[], '', '\ud800', 'x'.repeat(1_001), [...names, 'more'], 17])
    await expect(locks.acquire(wrong as never, ann)).rejects.toMatchObject({ code: 'USAGE' })
  for (const wrong of [{ ttlMs: 0 }, { ttlMs: NaN }, { ttlMs: '5' }, { owner: undefined }, { timeout: 5 }])
    await expect(locks.acquire('a', { ...ann, ...wrong } as never)).rejects.toMatchObject({ code: 'USAGE' })
  expect(() => new TtlLocks(zk, '')).toThrow('must begin')
})
